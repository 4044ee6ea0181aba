/**
 * Classifies how a node's address responds to a dial. This distinguishes a process that has exited,
 * a frozen process, and an unreachable host.
 */
import type { AddressState, PeerFacts } from './node-facts.ts'

const ERROR_PATTERNS: readonly (readonly [AddressState, RegExp])[] = [
  ['silent', /accepted, and not answered|sent no status in time/],
  ['refused', /ECONNREFUSED|ECONNRESET|socket hang up/],
  ['unanswered', /nothing answers at that address|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|EHOSTDOWN/],
]

/**
 * Returns the address state that a dial error indicates, or undefined if the error is inconclusive.
 */
export function addressStateIn(error: string): AddressState | undefined {
  return ERROR_PATTERNS.find(([, sign]) => sign.test(error))?.[0]
}

/** Returns the state of a peer's address, as the reporting node last observed it. */
export function addressStateOf({ address, dial, linked }: PeerFacts): AddressState | undefined {
  const dialed = linked || dial === null ? undefined : addressStateIn(dial.last_error)
  return dialed ?? address
}
