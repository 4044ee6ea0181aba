import { describe, expect, it } from 'vitest'
import {
  fabric,
  LEASE_SECONDS,
  type Member,
  mesh,
  seeded,
} from '../../../../test/support/synced-catalogs.ts'
import type { SyncFrame } from '../../../core/wire/index.ts'

const BEAT_MS = (LEASE_SECONDS / 4) * 1_000

/**
 * Sets up idle nodes. While `isTalking` is true, they send each other an unrelated frame once a
 * second, in random order.
 */
async function atRest() {
  const state = { isTalking: true, isPiggybacked: false, alone: 0, along: 0 }
  const net = fabric(
    () => 5,
    (_from, _to, frame) => {
      const { kind } = (frame.value as SyncFrame).payload
      if (kind === 'have' || kind === 'digest') state[state.isPiggybacked ? 'along' : 'alone']++
      return false
    },
  )
  const random = seeded('talk', () => 0)
  const say = (from: Member, to: Member): void => {
    state.isPiggybacked = true
    from.sync.sendWaiting(to.id)
    state.isPiggybacked = false
  }
  for (let i = 0; i < 12; i++) net.add(`n${i}`)
  mesh(net)
  net.time.timers.every(1_000, () => {
    for (const member of state.isTalking ? net.members : []) {
      const other = random.pick(net.members.filter((one) => one !== member)) as Member
      say(member, other)
      net.time.timers.after(10, () => say(other, member))
    }
  })
  await net.time.advance(2 * BEAT_MS)
  Object.assign(state, { alone: 0, along: 0 })
  const agesMs = (): number[] =>
    net.members.flatMap(({ catalog }) =>
      net.members.map(({ id }) => catalog.beatAgeMs(id) ?? Number.NaN),
    )
  return { net, state, agesMs }
}

describe('heartbeats and digest comparisons', () => {
  it('are piggybacked on other frames, and reach every node', async () => {
    const { agesMs, net, state } = await atRest()
    const seenMs: number[] = []
    for (let second = 0; second < 90; second++) {
      await net.time.advance(1_000)
      seenMs.push(...agesMs())
    }
    // Some nodes miss a heartbeat by chance, and then get the next one.
    expect(Math.max(...seenMs)).toBeLessThan(2.5 * BEAT_MS)
    expect(seenMs.filter((ms) => ms < 1.3 * BEAT_MS).length / seenMs.length).toBeGreaterThan(0.98)
    expect(state.along).toBeGreaterThan(0)
    // The last peers of a pass may get no other frame within the second that a comparison waits in
    // this test.
    expect(state.alone).toBeLessThan(state.along / 2)
  })

  it('are sent separately when there is no other traffic', async () => {
    const { agesMs, net, state } = await atRest()
    state.isTalking = false
    await net.time.advance(4 * BEAT_MS)
    expect(state).toMatchObject({ along: 0 })
    expect(Math.max(...agesMs())).toBeLessThan(2.5 * BEAT_MS)
  })
})
