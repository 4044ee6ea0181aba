/**
 * Resolves conflicts between values that were agreed concurrently. Vector clocks show which value
 * supersedes which (see base/vector-clock.ts). All nodes compute the same result from the same
 * values, regardless of the order in which the values arrived.
 */
import {
  type CausalOrder,
  compareClocks,
  isObject,
  type VectorClock,
} from '../../core/base/index.ts'
import { canonicalJson } from '../../core/wire/index.ts'

export const CONFLICT_POLICIES = [
  'last_write_wins',
  'first_write_wins',
  'merge_values',
  'vector_clock_dominance',
  'consensus_required',
] as const
export type ConflictPolicy = (typeof CONFLICT_POLICIES)[number]

/**
 * The value types that `merge_values` distinguishes. Sets are combined by union, counters are
 * added, and maps are merged by key. For all other types, the last write wins.
 */
export const STATE_TYPES = [
  'simple_value',
  'set_state',
  'counter_state',
  'map_state',
  'sequence_state',
] as const
export type StateType = (typeof STATE_TYPES)[number]

export interface StateValue {
  readonly value: unknown
  readonly clock: VectorClock
  /** The node that proposed the value. */
  readonly nodeId: string
  /** When the value was proposed, in Unix seconds. */
  readonly timestamp: number
}

export interface ConflictRule {
  /** How to resolve a conflict. Defaults to `last_write_wins`. */
  readonly policy?: ConflictPolicy | undefined
  /** The type of the values, for `merge_values`. Defaults to `simple_value`. */
  readonly type?: StateType | undefined
  /**
   * A custom resolver that takes precedence over the policy. If it throws, the policy is used. It
   * must return the same result for the same values on every node.
   */
  readonly resolve?: ((values: readonly StateValue[]) => unknown) | undefined
}

/**
 * Compares two values by their vector clocks. `concurrent` means that they conflict.
 * @internal
 */
export function causalOrder(one: StateValue, other: StateValue): CausalOrder {
  return compareClocks(clockOf(one), clockOf(other))
}

/**
 * Returns a value's vector clock. A value with an empty clock is treated as superseding only
 * earlier values from its own node.
 */
export function clockOf({ clock, nodeId, timestamp }: StateValue): VectorClock {
  for (const _ in clock) return clock
  return { [nodeId]: Math.max(1, Math.floor(timestamp * 1000)) }
}

/**
 * Adds a value to a list of concurrent values, dropping those that it supersedes. Returns the same
 * list object if the new value is itself superseded.
 */
export function withValue(values: readonly StateValue[], added: StateValue): readonly StateValue[] {
  const kept: StateValue[] = []
  for (const value of values) {
    const order = causalOrder(added, value)
    if (order === 'before' || (order === 'equal' && byTimestamp(added, value) <= 0)) return values
    if (order === 'concurrent') kept.push(value)
  }
  return [...kept, added].sort(byTimestamp)
}

export interface Settled {
  readonly value: unknown
  /** The winning value, or undefined if the result was computed from several values. */
  readonly winner: StateValue | undefined
}

/**
 * Resolves conflicting values into one.
 * @param values At least one value.
 * @param failed Receives the error if the rule's `resolve` throws.
 */
export function settle(
  values: readonly StateValue[],
  rule: ConflictRule = {},
  failed: (error: unknown) => void = () => {},
): Settled {
  const ordered = [...values].sort(byTimestamp)
  const last = ordered.at(-1) as StateValue
  if (ordered.length === 1) return won(last)
  if (rule.resolve !== undefined) {
    try {
      return { value: rule.resolve(ordered), winner: undefined }
    } catch (error) {
      failed(error)
    }
  }
  switch (rule.policy) {
    case 'first_write_wins':
      return won(ordered[0] as StateValue)
    case 'merge_values':
      return merged(ordered, rule.type) ?? won(last)
    case 'vector_clock_dominance':
      return won(
        ordered
          .filter((one) => !ordered.some((other) => causalOrder(one, other) === 'before'))
          .at(-1) ?? last,
      )
    default:
      return won(last)
  }
}

function won(winner: StateValue): Settled {
  return { value: winner.value, winner }
}

/**
 * Merges values by type. Returns undefined if they are not of that type, or if the type cannot be
 * merged.
 */
function merged(
  ordered: readonly StateValue[],
  type: StateType = 'simple_value',
): Settled | undefined {
  const values = ordered.map(({ value }) => value)
  if (type === 'set_state' && values.every((value) => Array.isArray(value))) {
    const members = new Map(values.flat().map((member) => [canonicalJson(member), member]))
    return { value: [...members.values()], winner: undefined }
  }
  if (type === 'counter_state' && values.every((value) => typeof value === 'number')) {
    return { value: values.reduce((sum, value) => sum + value, 0), winner: undefined }
  }
  if (type === 'map_state' && values.every(isObject)) {
    return {
      value: Object.fromEntries(values.flatMap((value) => Object.entries(value))),
      winner: undefined,
    }
  }
  return undefined
}

/** Orders values by timestamp. On a tie, the value with the greater node id counts as later. */
function byTimestamp(a: StateValue, b: StateValue): number {
  return a.timestamp - b.timestamp || Number(a.nodeId > b.nodeId) - Number(a.nodeId < b.nodeId)
}
