import { once } from 'node:events'
import { get } from 'node:https'
import { connect, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls, TLSSocket } from 'node:tls'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { answer, ask, certificate, ignore, measuringNode, startPeer } from './peers.ts'

vi.setConfig({ testTimeout: 60_000 })

describe('opening a connection', () => {
  it.each(['connect', 'data'])('is a part of the request that follows on %s', async (event) => {
    const { rows, run } = await measuringNode()
    const { to } = await startPeer((socket) => {
      if (event === 'data') socket.write('220')
      answer(socket)
    })
    for (const text of ['?', 'reset', 'quit', 'reset'])
      await run('read', async () => {
        const socket = connect(to).on('data', ignore)
        await once(socket, event)
        await ask(socket, text, text === 'quit' ? 'end' : 'data')
        socket.end()
      })
    expect(rows()).toMatchObject([{ count: 4, failures: 3 }])
  })

  it.each<[string, (socket: Socket) => unknown]>([
    ['asks', ask],
    ['closes it', (socket) => socket.end()],
    ['keeps it', ignore],
  ])('counts once, with its time, if the work then %s', async (_, next) => {
    const { fabric, pause, rows, run } = await measuringNode()
    const { to } = await startPeer(answer)
    const ended = run('read', async () => {
      const socket = connect({
        ...{ port: to.port, host: 'mail.test', family: 4 },
        lookup: (_, __, done) => void pause(2_000).then(() => done(null, to.host, 4)),
      })
      await once(socket.on('error', ignore), 'connect')
      await next(socket)
    })
    await fabric.advance(2_010)
    await ended
    await fabric.advance(500)
    expect(rows()).toMatchObject([{ count: 1, total: { sum_ms: expect.closeTo(2_000, -2) } }])
  })

  it('is seen to hang and to be refused, although the caller never gets answers', async () => {
    const { rows, run, waitsAfter } = await measuringNode()
    const { name, server, to } = await startPeer()
    const print = (socket: Socket) => once(socket, 'connect').then(() => socket.write('label'))
    await run('print', () => print(connect(to).on('error', ignore)))
    await new Promise((accepted) =>
      run('print', () =>
        once(
          connectTls(to).on('connect', () => accepted(true)),
          'secureConnect',
        ),
      ),
    )
    expect(await waitsAfter(2_000)).toEqual([`print: a new connection to ${name}`])
    server.close()
    await run('print', () => print(connect(to)))
    expect(rows()).toMatchObject([{ count: 2, failures: 1 }])
  })
})

describe('a refused certificate', () => {
  type Options = ConnectionOptions & { host: string; port: number }
  const identity = certificate()
  const pinned = { ca: identity.cert, checkServerIdentity: () => new Error('secret') }
  const askOnce = (socket: Socket) => ask(socket).then(() => socket.destroy())
  const CLIENTS = {
    TLS: (options: Options) => askOnce(connectTls(options)),
    https: (options: Options) => once(get({ ...options, agent: false }), 'response'),
    fetch: ({ host, port, rejectUnauthorized }: Options) =>
      rejectUnauthorized === false || fetch(`https://${host}:${port}`),
    async STARTTLS(options: Options) {
      const socket = connect(options.port, options.host)
      await ask(socket)
      await askOnce(connectTls({ ...options, socket }))
    },
    async 'TLS without answers'(options: Options) {
      const socket = connectTls(options).on('error', ignore)
      await once(socket, 'secureConnect')
      socket.cork()
      socket.write('label')
    },
  }

  it.each<[keyof typeof CLIENTS, string, ConnectionOptions]>([
    ['TLS', 'SELF_SIGNED', {}],
    ['TLS', 'certificate', pinned],
    ['TLS without answers', 'SELF_SIGNED', {}],
    ['STARTTLS', 'SELF_SIGNED', {}],
    ['https', 'SELF_SIGNED', {}],
    ['fetch', 'SELF_SIGNED', {}],
  ])('explains the failures of work that uses %s (%s)', async (client, error, refusing) => {
    const { fabric, meters, run } = await measuringNode()
    meters.watchProcess()
    onTestFinished(() => meters.close())
    const { name, to } = await startPeer(async (socket) => {
      if (client === 'STARTTLS') await once(socket, 'data').then(() => socket.write('220'))
      const secure = new TLSSocket(socket, { isServer: true, ...identity }).on('error', ignore)
      secure.on('data', () => secure.write('HTTP/1.1 204 OK\r\n\r\n'))
    })
    for (let second = 0; second < 150; second += 3) {
      const trust = second < 90 ? { rejectUnauthorized: false } : refusing
      await run('read', () => CLIENTS[client]({ ...to, ...trust }))
      await fabric.advance(3_000)
    }
    expect(fabric.problems(0).map(({ summary }) => summary)).toEqual([
      expect.stringMatching(`requests to ${name} fail.*${error}`),
    ])
  })
})
