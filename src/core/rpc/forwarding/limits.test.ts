import { describe, expect, it } from 'vitest'
import { headersOf, json } from '../../../../test/support/lone-forwarder.ts'
import { RawJson } from '../../wire/index.ts'
import { CallerNames, callerMemberIn } from './caller-names.ts'
import { isReadable } from './fabric-calls.ts'
import { withOrigin } from './origin-metadata.ts'
import { RecentIds } from './recent-ids.ts'
import { TurnGroups } from './turn-groups.ts'

describe('a group of items', () => {
  /** Returns the sizes of the groups that are sent before the turn ends. */
  function sentEarly(items: readonly (readonly [key: number, characters: number])[]): number[] {
    const sizes: number[] = []
    const groups = new TurnGroups<number, null>({
      isSame: (a, b) => a === b,
      send: (_key, { length }) => sizes.push(length),
    })
    // The first item of a turn is sent alone.
    groups.add(-1, null, 0)
    for (const [key, characters] of items) groups.add(key, null, characters)
    return sizes.slice(1)
  }

  it('is sent as soon as it has 32 items or 32 KiB', () => {
    expect(sentEarly(Array(33).fill([0, 1]))).toEqual([32])
    expect(sentEarly([32_767, 1, 1].map((characters) => [0, characters]))).toEqual([2])
  })

  it('is sent when a seventeenth group would be open', () => {
    const apart = (length: number) => sentEarly(Array.from({ length }, (_, key) => [key, 1]))
    expect([apart(16).length, apart(17).length]).toEqual([0, 16])
  })
})

describe('recent ids', () => {
  it('are dropped half of the capacity at a time', () => {
    const ids = new RecentIds(4)
    const all = ['a', 'b', 'c', 'd', 'e', 'f']
    const kept = all.map((id) => {
      ids.add(id)
      return all.filter((one) => ids.has(one)).join('')
    })
    expect(kept).toEqual(['a', 'ab', 'abc', 'cd', 'cde', 'ef'])
  })

  it('are compared by their first 1,024 characters', () => {
    const ids = new RecentIds(10)
    const start = 'x'.repeat(1_023)
    ids.add(`${start}ab`)
    expect([ids.has(`${start}ac`), ids.has(`${start}bb`)]).toEqual([true, false])
  })
})

describe('the name of a caller', () => {
  it.each([
    [0, false],
    [256, true],
    [257, false],
  ])('with %d characters is accepted: %s', (length, isAccepted) => {
    const caller = ['x'.repeat(length), 'fern']
    expect(callerMemberIn(json({ caller }))).toBe(
      isAccepted ? `,"caller":${JSON.stringify(caller)}` : '',
    )
  })

  it("stays empty for the application of another cluster's node, which is no admin here", () => {
    const names = new CallerNames('moss', {
      asksForCredentials: true,
      namesCallers: true,
      vouches: () => true,
      clusterOf: () => 'fern',
    })
    const headers = headersOf({ source_cluster: 'fern', metadata: json({ caller: [] }) })
    expect(names.callerOf('a', names.believed('a', headers), null)).toMatchObject({
      credential: null,
      viewerCluster: 'fern',
      isAdmin: false,
    })
  })
})

it('an answer is readable only if both its result and its error are JSON', () => {
  const [good, bad] = [json({}), new RawJson('{x}')]
  expect([
    isReadable({ result: good, error: good }),
    isReadable({ result: good, error: bad }),
    isReadable({ result: bad, error: null }),
  ]).toEqual([true, false, false])
})

it('metadata gets no origin if the call has none', () => {
  expect(withOrigin(json({ a: 1 }), undefined).text).toBe('{"a":1}')
})
