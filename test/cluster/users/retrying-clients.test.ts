/** Each kind of client gets back by itself to what a failing hook has refused for now. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { type Client, type ClientOptions, connect, connectCluster } from '../../../src/index.ts'
import { connect as connectLite } from '../../../src/lite.ts'
import { connected } from '../../node/web/web-world.ts'
import { type Answer, startRooms } from './rooms-world.ts'
import { until } from './users-world.ts'

describe.each<[string, (options: ClientOptions) => Promise<unknown>]>([
  ['connect', connect],
  ['mpreg/lite', connectLite],
  ['connectCluster', ({ url, ...options }) => connectCluster({ seeds: url, ...options } as never)],
])('a client of %s', (name, start) => {
  async function inRoom(seconds = 86_400) {
    const site = await startRooms()
    const client = (await start(site.tokens(seconds))) as Client
    onTestFinished(() => client.close())
    const heard: unknown[] = []
    const lost: string[] = []
    const subscription = await client.subscribe(
      'room',
      ({ payload }) => void (payload !== 'probe' && heard.push(payload)),
      { onLost: ({ message }) => lost.push(message) },
    )
    return { ...site, client, heard, lost, subscription }
  }

  it.each<Answer>(['throws', 'hangs'])(
    'gets back into its room, with the messages of the gap, after canSubscribe %s',
    async (failure) => {
      const { cut, heard, isHeard, lost, node, passUntil, rooms, timesAsked } = await inRoom()
      rooms.set('room', failure)
      cut()
      await passUntil(() => timesAsked('room') >= 3)
      expect(isHeard('room')).toBe(false)
      node.publish('room', 'missed')
      rooms.delete('room')
      await passUntil(() => heard.length > 0)
      expect([heard, lost]).toEqual([['missed'], []])
    },
  )

  it('gets back in after authenticate has thrown', async () => {
    const { cut, isHeard, logins, lost, passUntil } = await inRoom()
    logins.answer = 'throws'
    cut()
    await passUntil(() => logins.count >= 3)
    logins.answer = 'yes'
    await passUntil(() => isHeard('room'))
    expect(lost).toEqual([])
  })

  it('asks less and less often, and stops at a no', async () => {
    const { cut, lost, passUntil, rooms, time, timesAsked } = await inRoom()
    rooms.set('room', 'throws')
    cut()
    const startMs = time.clock.monotonic()
    await passUntil(() => timesAsked('room') >= 7)
    expect(time.clock.monotonic() - startMs).toBeGreaterThan(15_000)
    rooms.set('room', 'no')
    await passUntil(() => lost.length > 0)
    expect(lost).toEqual([expect.stringContaining('may not subscribe')])
  })

  it('stops asking when the application unsubscribes', async () => {
    const { cut, during, passUntil, rooms, subscription, time, timesAsked } = await inRoom()
    rooms.set('room', 'throws')
    cut()
    await passUntil(() => timesAsked('room') >= 3)
    await during(subscription.unsubscribe())
    rooms.delete('room')
    const [before, endMs] = [timesAsked('room'), time.clock.monotonic() + 40_000]
    await passUntil(() => time.clock.monotonic() >= endMs, 500)
    expect(timesAsked('room')).toBe(before)
  })

  it('returns by itself to a room that the node has closed for lack of an answer', async () => {
    const { heard, isHeard, lost, node, passUntil, rooms } = await inRoom(600)
    rooms.set('room', 'throws')
    await passUntil(() => !isHeard('room'), 2_000)
    node.publish('room', 'missed')
    rooms.delete('room')
    await passUntil(() => heard.length > 0)
    expect([heard, lost]).toEqual([['missed'], []])
  })

  it.skipIf(name === 'mpreg/lite')('restores its presence and its watch', async () => {
    const { client, cut, node, passUntil, rooms, timesAsked } = await inRoom()
    const watch = await client.watchPresence('lobby', () => {})
    await client.subscribe('lobby', () => {}, { presence: 'ada' })
    rooms.set('lobby', 'throws')
    cut()
    await passUntil(() => timesAsked('lobby') >= 6)
    node.subscribe('lobby', () => {}, { presence: 'host' })
    rooms.delete('lobby')
    await passUntil(() => watch.members.length === 2)
    expect(watch.members.map(({ data }) => data).sort()).toEqual(['ada', 'host'])
  })
})

describe('a renewal of the token', () => {
  it.each<[Answer, number]>([
    ['throws', 503],
    ['hangs', 503],
    ['no', 401],
  ])('at which authenticate %s ends the login at its expiry, with %i', async (failure, status) => {
    const { isHeard, logins, node, passUntil, time, tokens } = await startRooms()
    const causes: unknown[] = []
    const heard: unknown[] = []
    const expiresAt = time.clock.wall() + 60
    const client = await connected({
      ...tokens(60),
      onState: (state, cause) => state === 'disconnected' && causes.push(cause),
    })
    await client.subscribe('news', ({ payload }) => void heard.push(payload))
    logins.answer = failure
    await passUntil(() => !isHeard('news'), 500)
    expect(time.clock.wall() - expiresAt).toBeCloseTo(0, -0.5)
    node.publish('news', 'missed')
    await until(() => causes.length > 0)
    expect(causes[0]).toMatchObject({ status })
    logins.answer = 'yes'
    await passUntil(() => heard.includes('missed'))
  })
})
