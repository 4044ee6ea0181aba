/**
 * What the cluster has agreed on, by key: the values that no later one has seen, and the proposals
 * that brought them.
 */
import { emptyClock, mergeClocks, type VectorClock } from '../../base/index.ts'
import type { Ballot } from './ballot.ts'
import { clockOf, type StateValue, withValue } from './conflicts.ts'

/** The key that changed longest ago makes room. */
const KEYS_MAX = 1_000

export class AgreedValues {
  /** The values of each key, with the proposals that brought them. */
  readonly #keys = new Map<string, ReadonlyMap<StateValue, Ballot>>()

  /** Takes up the value of a committed proposal. False: a later value is known. */
  add(ballot: Ballot): boolean {
    const { proposed_value: proposed, state_key: key } = ballot.frame
    const value = {
      value: ballot.value,
      clock: proposed.vector_clock,
      nodeId: proposed.node_id,
      timestamp: proposed.timestamp,
    }
    const before = this.of(key)
    const after = withValue(before, value)
    if (after === before) return false
    const known = this.#keys.get(key)
    this.#keys.delete(key)
    this.#keys.set(key, new Map(after.map((one) => [one, known?.get(one) ?? ballot])))
    if (this.#keys.size > KEYS_MAX) this.#keys.delete(this.#keys.keys().next().value as string)
    return true
  }

  of(key: string): readonly StateValue[] {
    return [...(this.#keys.get(key)?.keys() ?? [])]
  }

  /** Has seen all values of a key. */
  clockOf(key: string): VectorClock {
    return this.of(key).reduce((clock, value) => mergeClocks(clock, clockOf(value)), emptyClock)
  }

  /** Proposals that brought the present values, for nodes that come later. */
  *ballots(): Iterable<Ballot> {
    for (const ballots of this.#keys.values()) yield* ballots.values()
  }
}
