import { expect, it } from 'vitest'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { Heartbeats, type Roll } from './heartbeats.ts'

function setUp() {
  const seen = { aloneMs: [] as number[], relayed: [] as unknown[], rescued: [] as unknown[] }
  const state = { nowMs: 0, isRescueFailing: false, silent: ['bob'], unended: [] as string[] }
  const reserved = (async (_, values) => {
    seen.relayed.push(values?.[2])
    return [{ roll: JSON.stringify({ ...state, live: [] } satisfies Roll) }]
  }) as Query
  const query: Query = async (_, values) => {
    seen.rescued.push([state.nowMs, values?.[0]])
    if (state.isRescueFailing) throw new Error('locked')
    return []
  }
  const onOthers = () => seen.aloneMs.push(state.nowMs)
  const init = { owner: 'run', place: 'db', node: () => 'ada', reserved, onOthers, onCutOff() {} }
  const heartbeats = new Heartbeats(query, init)
  async function beatAt(...seconds: number[]) {
    for (const second of seconds) {
      state.nowMs = second * 1000
      await heartbeats.beat()
    }
  }
  return { beatAt, heartbeats, seen, state }
}

it('declares no node dead until three heartbeats after a stall, or a jump of the clock', async () => {
  const { beatAt, seen, state } = setUp()
  state.unended = ['bob']
  await beatAt(100, 103, 106, 109, 129, 132, 135, 50, 53, 56)
  const verdictsMs = [106_000, 109_000, 135_000, 56_000]
  expect(seen.rescued).toEqual(verdictsMs.map((atMs) => [atMs, ['bob']]))
  // Until then, it also goes on notifying the others.
  expect(seen.aloneMs).toEqual(verdictsMs)
})

it('ends the deliveries of a node once for each of its deaths, unless that fails', async () => {
  const { beatAt, seen, state } = setUp()
  state.isRescueFailing = true
  await beatAt(100, 103, 106)
  state.isRescueFailing = false
  await beatAt(109, 112)
  state.silent = []
  await beatAt(115)
  state.silent = ['bob']
  await beatAt(118, 121)
  expect(seen.rescued).toEqual([106_000, 109_000, 118_000].map((atMs) => [atMs, ['bob']]))
})

it('writes the heartbeat of another node once for each time that it asks', async () => {
  const { beatAt, heartbeats, seen } = setUp()
  heartbeats.relay('bob')
  await beatAt(100, 103)
  expect(seen.relayed).toEqual([['bob'], []])
})
