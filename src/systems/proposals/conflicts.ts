/**
 * Values that were agreed without knowledge of each other, and the rules by which they become one.
 * Vector clocks show which value has seen which (see base/vector-clock.ts). What all nodes compute
 * from the same values is the same, in whatever order these came.
 */
import { type CausalOrder, compareClocks, isObject, type VectorClock } from '../../base/index.ts'
import { canonicalJson } from '../../wire/index.ts'

export const CONFLICT_POLICIES = [
  'last_write_wins',
  'first_write_wins',
  'merge_values',
  'vector_clock_dominance',
  'consensus_required',
] as const
export type ConflictPolicy = (typeof CONFLICT_POLICIES)[number]

/**
 * What a value is, for `merge_values`: sets are united, counters added, maps merged by key; of all
 * others the last write wins.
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
  /** The node that proposed it. */
  readonly nodeId: string
  /** Unix seconds. */
  readonly timestamp: number
}

export interface ConflictRule {
  /** Default: `last_write_wins`. */
  readonly policy?: ConflictPolicy | undefined
  /** Default: `simple_value`. */
  readonly type?: StateType | undefined
  /**
   * Comes before the policy, which takes over when it throws. It must return the same for the same
   * values, on every node.
   */
  readonly resolve?: ((values: readonly StateValue[]) => unknown) | undefined
}

/**
 * `concurrent`: the two are in conflict.
 * @internal
 */
export function causalOrder(one: StateValue, other: StateValue): CausalOrder {
  return compareClocks(clockOf(one), clockOf(other))
}

/** A value without a clock has seen earlier values of its own node, and no others. */
export function clockOf({ clock, nodeId, timestamp }: StateValue): VectorClock {
  for (const _ in clock) return clock
  return { [nodeId]: Math.max(1, Math.floor(timestamp * 1000)) }
}

/**
 * Values that no other has seen, with one more. The earlier list itself, if the new value is
 * outdated.
 */
export function withValue(values: readonly StateValue[], added: StateValue): readonly StateValue[] {
  const kept: StateValue[] = []
  for (const value of values) {
    const order = causalOrder(added, value)
    if (order === 'before' || (order === 'equal' && inTime(added, value) <= 0)) return values
    if (order === 'concurrent') kept.push(value)
  }
  return [...kept, added].sort(inTime)
}

export interface Settled {
  readonly value: unknown
  /** The one that won; undefined: the value was made from several. */
  readonly winner: StateValue | undefined
}

/**
 * Makes one value of several.
 * @param values at least one
 * @param failed receives the error of a `resolve` that threw
 */
export function settle(
  values: readonly StateValue[],
  rule: ConflictRule = {},
  failed: (error: unknown) => void = () => {},
): Settled {
  const ordered = [...values].sort(inTime)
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

/** Undefined: the values are not of the type, or the type has no way to merge. */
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

/** Of two written at the same time the one of the greater node id is later. */
function inTime(a: StateValue, b: StateValue): number {
  return a.timestamp - b.timestamp || Number(a.nodeId > b.nodeId) - Number(a.nodeId < b.nodeId)
}
