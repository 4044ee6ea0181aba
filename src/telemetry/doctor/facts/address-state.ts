/**
 * How the address of a node answers a dial, which tells apart a process that has ended, one that is
 * stopped, and a machine that cannot be reached.
 */
import type { AddressState, PeerFacts } from './node-facts.ts'

const SIGNS: readonly (readonly [AddressState, RegExp])[] = [
  ['silent', /accepted, and not answered|sent no status in time/],
  ['refused', /ECONNREFUSED|ECONNRESET|socket hang up/],
  ['unanswered', /nothing answers at that address|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|EHOSTDOWN/],
]

/** Undefined: the error of the dial does not say. */
export function addressStateIn(error: string): AddressState | undefined {
  return SIGNS.find(([, sign]) => sign.test(error))?.[0]
}

/** As one node found it last. */
export function addressStateOf({ address, dial, linked }: PeerFacts): AddressState | undefined {
  const dialed = linked || dial === null ? undefined : addressStateIn(dial.last_error)
  return dialed ?? address
}
