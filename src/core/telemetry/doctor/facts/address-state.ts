/**
 * Classifies how a node's address responds to a dial. This distinguishes a process that has exited,
 * a frozen process, and an unreachable host.
 */
import type { AddressState, DialFailure, PeerFacts } from './node-facts.ts'

/** Returns undefined if the failure says nothing about the address. */
export function addressStateIn(failure: DialFailure | undefined): AddressState | undefined {
  return (['refused', 'silent', 'unanswered'] as const).find((state) => state === failure?.code)
}

/** Returns the state of a peer's address, as the reporting node last observed it. */
export function addressStateOf({ address, dial, linked }: PeerFacts): AddressState | undefined {
  const dialed = linked || dial === null ? undefined : addressStateIn(dial.failure)
  return dialed ?? address
}
