import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import { currentScope, type WorkScope } from '../../../src/core/base/index.ts'
import { ask, ignore, measuringNode, startPeer } from './peers.ts'

vi.setConfig({ testTimeout: 60_000 })

type Next = (socket: Socket) => unknown
const close: Next = (socket) => socket.end()

/** The server echoes, so a request without a newline gets only the first part of a line. */
async function lineClient(isPooled = false) {
  const world = await measuringNode()
  const { name, sockets, to } = await startPeer((one) => one.pipe(one))
  function open(): Socket {
    const opened = connect(to).on('error', ignore)
    return opened.on('data', (data) => String(data).endsWith('\n') && opened.emit('line'))
  }
  const pooled = isPooled ? open() : undefined
  if (pooled) await once(pooled, 'connect')
  let socket: Socket
  let scope: WorkScope | undefined
  return {
    ...world,
    name,
    nestedMs: () => scope?.nested?.unionMs(Number.POSITIVE_INFINITY),
    chargedMs: () => world.rows().reduce((sum, { total }) => sum + (total?.sum_ms ?? 0), 0),
    /** Returns once the work has reacted to the first bytes. */
    async request(text: string, next: Next) {
      await new Promise((received) =>
        world.run('gate', async () => {
          const own = pooled ?? open()
          scope = currentScope()
          socket = own.once('data', received)
          await ask(own, text, 'line')
          await next(own)
        }),
      )
      await nextTurn()
    },
    async sendAfter(ms: number, text: string) {
      await world.fabric.advance(ms)
      sockets.at(-1)?.write(text)
      await once(socket, 'data').then(nextTurn)
    },
  }
}

describe('an answer in parts', () => {
  it.each<[string, boolean, Next]>([
    ['closes its socket', false, close],
    ['ends', true, ignore],
    ['writes again', true, (socket) => ask(socket, '\n')],
  ])('is charged until the part after which the work %s', async (_, isPooled, next) => {
    const { chargedMs, nestedMs, request, sendAfter } = await lineClient(isPooled)
    for (let time = 0; time < 3; time++) {
      const ended = Promise.withResolvers()
      await request('O', async (socket) => ended.resolve(await next(socket)))
      for (let part = 0; part < 29; part++) await sendAfter(50, 'K')
      await sendAfter(50, '\n')
      await ended.promise.then(nextTurn)
      expect(nestedMs()).toBeCloseTo(1_500, -2)
    }
    expect(chargedMs()).toBeCloseTo(4_500, -2)
  })

  it('is charged if the work goes on to another dependency', async () => {
    const { chargedMs, meters, request, sendAfter } = await lineClient(true)
    await request('O', () => meters.measure('other', () => new Promise(ignore)))
    await sendAfter(1_500, '\n')
    expect(chargedMs()).toBeCloseTo(1_500, -2)
  })

  it('is not mistaken for the deliveries to work that does something else', async () => {
    const { chargedMs, pause, request, sendAfter, waitsAfter } = await lineClient()
    await request('subscribe\n', (socket) => pause(3_001).then(() => socket.end()))
    for (let time = 0; time < 6; time++) await sendAfter(500, 'delivery\n')
    expect(await waitsAfter(1_000)).toEqual([])
    expect(chargedMs()).toBeCloseTo(0, -2)
  })
})

describe('the rest of an answer', () => {
  it('is a probable wait of a caller that usually closes its socket at once', async () => {
    const { name, request, sendAfter, waitsAfter } = await lineClient()
    await request('OK\n', close)
    await request('OK', close)
    expect(await waitsAfter(20_000)).toEqual([
      `gate: what is probably the rest of an answer from ${name}`,
    ])
    await sendAfter(0, '\n')
    expect(await waitsAfter(0)).toEqual([])
  })

  it('is no wait of work that has closed its socket, or waits for something else', async () => {
    const { meters, pause, request, waitsAfter } = await lineClient()
    await request('OK\n', (socket) => socket.end() && pause(9_000))
    await request('OK\n', () =>
      pause(2_000).then(() => meters.measure('other', () => pause(9_000))),
    )
    expect(await waitsAfter(5_000)).toEqual(['gate: an answer from other'])
  })

  it('is no wait of a caller that also succeeds after keeping its socket', async () => {
    const { chargedMs, fabric, nestedMs, pause, request, waitsAfter } = await lineClient()
    await request('OK\n', close)
    await request('OK\n', (socket) => pause(2_000).then(() => socket.end()))
    await fabric.advance(3_000)
    expect([chargedMs(), nestedMs()]).toEqual([expect.closeTo(0, -2), expect.closeTo(0, -2)])
    await request('OK\n', () => pause(9_000))
    expect(await waitsAfter(5_000)).toEqual([])
  })
})
