/**
 * The values that the cluster has agreed on, by key. For each key it keeps the values that no later
 * value supersedes, along with the proposals that produced them.
 */
import { emptyClock, mergeClocks, type VectorClock } from '../../core/base/index.ts'
import type { Ballot } from './ballot.ts'
import { clockOf, type StateValue, withValue } from './conflicts.ts'

/** The maximum number of keys. Beyond it, the least recently changed key is evicted. */
const KEYS_MAX = 1_000

export class AgreedValues {
  /** The values of each key, mapped to the proposals that produced them. */
  readonly #keys = new Map<string, ReadonlyMap<StateValue, Ballot>>()

  /** Adds the value of a committed proposal. Returns false if a later value is already known. */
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

  /** Returns a vector clock that includes the clocks of all of a key's values. */
  clockOf(key: string): VectorClock {
    return this.of(key).reduce((clock, value) => mergeClocks(clock, clockOf(value)), emptyClock)
  }

  /** Yields the proposals behind the current values, for sending to nodes that join later. */
  *ballots(): Iterable<Ballot> {
    for (const ballots of this.#keys.values()) yield* ballots.values()
  }
}
