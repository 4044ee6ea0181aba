import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  CONFLICT_POLICIES,
  type ConflictRule,
  causalOrder,
  STATE_TYPES,
  type StateType,
  type StateValue,
  settle,
  withValue,
} from './conflicts.ts'

const value = (
  nodeId: string,
  timestamp: number,
  given: unknown,
  clock: StateValue['clock'] = { [nodeId]: 1 },
): StateValue => ({
  ...{ nodeId, timestamp, clock, value: given },
})
const settled = (values: readonly StateValue[], rule?: ConflictRule) => settle(values, rule).value

describe('two values for a key', () => {
  it('conflict when they are concurrent', () => {
    const [first, second] = [value('a', 1, 1), value('b', 2, 2)]
    expect(causalOrder(first, second)).toBe('concurrent')
    expect(withValue([first], second)).toEqual([first, second])
  })

  it('do not conflict when one causally follows the other, and the later one wins in any arrival order', () => {
    const first = value('a', 5, 'old')
    const second = value('b', 1, 'new', { a: 1, b: 1 })
    expect(withValue([first], second)).toEqual([second])
    expect(withValue([second], first)).toEqual([second])
  })

  it('without clocks are ordered if one node wrote both, and conflict otherwise', () => {
    const [first, second] = [value('a', 1, 1, {}), value('a', 2, 2, {})]
    expect(withValue([first], second)).toEqual([second])
    expect(causalOrder(first, value('b', 2, 2, {}))).toBe('concurrent')
  })
})

describe('conflicting values', () => {
  it('resolve to the last write, unless a rule says otherwise', () => {
    const values = [value('b', 7, 'late'), value('a', 3, 'early')]
    expect(settled(values)).toBe('late')
    expect(settled(values, { policy: 'first_write_wins' })).toBe('early')
    expect(settled(values, { policy: 'consensus_required' })).toBe('late')
  })

  it('with equal timestamps resolve to the value of the node with the greater id', () =>
    expect(settled([value('b', 1, 'b'), value('a', 1, 'a')])).toBe('b'))

  it('are combined by union for sets, by addition for counters, and by merging for maps', () => {
    const merge = (type: StateType, ...given: unknown[]) =>
      settled(
        given.map((one, index) => value(`n${index}`, index, one)),
        { policy: 'merge_values', type },
      )
    expect(merge('set_state', ['x', { y: 1 }], [{ y: 1 }, 'z'])).toEqual(['x', { y: 1 }, 'z'])
    expect(merge('counter_state', 3, 4)).toBe(7)
    expect(merge('map_state', { a: 1, b: 1 }, { b: 2 })).toEqual({ a: 1, b: 2 })
    expect(merge('sequence_state', [1], [2])).toEqual([2])
    expect(merge('counter_state', 3, 'four')).toBe('four')
  })

  it("are passed to the application's rule first, and fall back to its policy if the rule throws", () => {
    const values = [value('a', 1, 2), value('b', 2, 5)]
    const errors: unknown[] = []
    const greatest = (all: readonly StateValue[]) =>
      Math.max(...all.map((one) => one.value as number))
    expect(settled(values, { resolve: greatest })).toBe(5)
    const failing: ConflictRule = {
      policy: 'first_write_wins',
      resolve() {
        throw new Error('no')
      },
    }
    expect(settle(values, failing, (error) => errors.push(error)).value).toBe(2)
    expect(errors).toEqual([new Error('no')])
  })

  it('that another value supersedes are dropped by vector clock dominance, however late they were written', () => {
    const values = [value('a', 9, 'seen'), value('b', 1, 'has seen it', { a: 1, b: 1 })]
    expect(settled(values, { policy: 'vector_clock_dominance' })).toBe('has seen it')
  })
})

describe('all nodes', () => {
  const clock = fc.dictionary(fc.constantFrom('a', 'b', 'c'), fc.integer({ min: 1, max: 3 }))
  const written = fc.record({
    nodeId: fc.constantFrom('a', 'b', 'c'),
    timestamp: fc.nat(5),
    clock,
    value: fc.nat(9),
  })

  it('resolve the same values to the same result, in whatever order they arrived', async () => {
    const rule = fc.record({
      policy: fc.constantFrom(...CONFLICT_POLICIES),
      type: fc.constantFrom(...STATE_TYPES),
    })
    await fc.assert(
      fc.property(
        fc.uniqueArray(written, { minLength: 1, maxLength: 6, selector: keyOf }),
        fc.nat(),
        rule,
        (values, turn, given) => {
          const at = turn % values.length
          const others = [...values.slice(at), ...values.slice(0, at)].reverse()
          const add = (all: readonly StateValue[], one: StateValue) => withValue(all, one)
          const [here, there] = [values, others].map((all) =>
            all.reduce(add, [] as readonly StateValue[]),
          ) as [StateValue[], StateValue[]]
          expect(settled(there, given)).toEqual(settled(here, given))
        },
      ),
    )
  })
})

/** A node writes one value at a time, so node id and timestamp identify a value. */
const keyOf = ({ nodeId, timestamp }: StateValue): string => `${nodeId} ${timestamp}`
