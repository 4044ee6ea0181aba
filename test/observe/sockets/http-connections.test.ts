import dns from 'node:dns'
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { WAIT_FOR_LOOKUP, WAIT_FOR_SOCKET } from '../../../src/core/wire/index.ts'
import { judgedLevels } from '../../../src/observe/diagnosis/detectors/levels.ts'
import { waitOfHost } from '../../../src/observe/recording/http-connections.ts'
import { measuringNode, startPeer } from './peers.ts'

const CLIENTS = {
  fetch: (url: string) => fetch(url),
  'node:http': (url: string) => once((url.startsWith('https') ? https : http).get(url), 'response'),
}

describe.each(Object.entries(CLIENTS))('a request of %s', (_name, send) => {
  it.each([
    ['http', 'an answer from'],
    ['https', 'a new connection to'],
  ])('over %s waits for its lookup, and then for %s a silent peer', async (scheme, awaited) => {
    const received = Promise.withResolvers<unknown>()
    const { sockets, to } = await startPeer((socket) => socket.on('data', received.resolve))
    const asked = Promise.withResolvers<(error: null, addresses: object[]) => void>()
    const lookup = vi.spyOn(dns, 'lookup')
    lookup.mockImplementation((...args: unknown[]) => asked.resolve(args.at(-1) as never))
    onTestFinished(() => lookup.mockRestore())
    const { meters, run, waitsAfter } = await measuringNode()
    meters.watchProcess()
    onTestFinished(() => meters.close())

    const host = `shipping.test:${to.port}`
    const ended = run('ship', () => send(`${scheme}://${host}/`))
    const resolve = await asked.promise
    await new Promise(setImmediate)
    expect(await waitsAfter(2_000)).toEqual([`ship: the name lookup of ${host}`])
    resolve(null, [{ address: to.host, family: 4 }])
    await received.promise
    expect(await waitsAfter(6_000)).toEqual([`ship: ${awaited} ${host}`])
    for (const socket of sockets) socket.destroy()
    await ended
    await vi.waitUntil(() => waitOfHost(host) === undefined, { timeout: 30_000 })
  })
})

it('does not blame an agent whose sockets all wait for a name lookup', () => {
  const series = { kind: 'dependency', name: 'shipping.test', operation: 'open' } as const
  const rows = Object.entries({ [WAIT_FOR_LOOKUP]: 2, [WAIT_FOR_SOCKET]: 30 }).map(
    ([reason, level]) => ({ ...series, labels: { reason }, cell: { count: 0, level } }),
  )
  expect(judgedLevels(series, rows, { arrivals: undefined, allWaits: rows })).toMatchObject([
    { labels: { reason: WAIT_FOR_LOOKUP }, cell: { amount: 32 } },
  ])
})
