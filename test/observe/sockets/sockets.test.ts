import { createSocket } from 'node:dgram'
import dns from 'node:dns'
import { once } from 'node:events'
import { get } from 'node:http'
import { connect, type LookupFunction, Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect as connectTls, TLSSocket } from 'node:tls'
import { createTransport } from 'nodemailer'
import { Client } from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectClient, createNode } from '../../../src/index.ts'
import { measureDriver } from '../../../src/observe/recording/drivers/driver-classes.ts'
import { Expectations } from '../../../src/observe/recording/sockets/expectations.ts'
import { collectRows } from '../../support/observed-table.ts'
import { smtpSink } from '../monitoring/smtp-sink.ts'
import { answer, ask, certificate, host, ignore, measuringNode, startPeer } from './peers.ts'

vi.setConfig({ testTimeout: 60_000 })

const MAIL = { from: 'secret@a.test', to: 'secret@b.test', text: 'secret' }
const TRUSTING = { rejectUnauthorized: false }
const never = () => new Promise<never>(ignore)
const until = (isTrue: () => unknown) => vi.waitUntil(isTrue, { timeout: 50_000, interval: 1 })

async function connected(to: { host: string; port: number }): Promise<Socket> {
  const socket = connect(to).on('error', ignore)
  await once(socket, 'connect')
  return socket
}

describe('an outgoing socket', () => {
  it('is the first problem when its greeting takes 12 s', async () => {
    const { fabric, node, pause, views, waitsAfter } = await measuringNode()
    let greetingMs = 0
    let busy = 0
    const { name, to } = await startPeer(async (socket) => {
      answer(socket)
      busy--
      await pause(greetingMs + 500)
      busy++
      socket.write('220')
    })
    await fabric.settle(node.declareQueue('mails'))
    async function send() {
      busy += 2
      const socket = connect(to, () => busy--)
      await once(socket, 'data')
      for (let command = 0; command < 5; command++) await ask(socket)
      socket.end('quit')
      busy--
    }
    node.consume('mails', send, { concurrency: 5 })
    fabric.env(0).timers.every(1_000, () => void node.send('mails', 1))
    async function live(seconds: number) {
      for (let step = 0; step < seconds * 2; step++) {
        await fabric.advance(500)
        await until(() => busy === 0)
      }
    }
    await live(90)
    expect(fabric.problems(0)).toEqual([])
    greetingMs = 12_000
    await live(70)
    const [first] = fabric.problems(0)
    expect(first?.summary).toContain(name)
    expect(JSON.stringify(first?.consequences)).toContain(`time is in requests to ${name}`)
    const reader = { changes: false, payloads: false, profiles: false }
    const found = await fabric.settle(views.investigate({ name: 'mails' }, reader))
    expect(found.waits?.links.at(-1)?.waits_for).toBe(`the greeting of ${name}`)
    expect(await waitsAfter(0)).toContain(`mails: the greeting of ${name}`)
  })

  it.each([
    ['TCP', {}],
    ['TLS', { secure: true }],
    ['STARTTLS', { disabledCommands: [] }],
  ])('of a pool of nodemailer over %s is charged to the work that sends', async (kind, options) => {
    const { rows, run, waitsAfter } = await measuringNode()
    const held: (() => void)[] = []
    const onRcptTo = (_: unknown, __: unknown, done: () => void) => held.push(done)
    await using sink = await smtpSink({
      ...certificate(),
      ...options,
      onRcptTo,
      closeTimeout: 1,
    } as object)
    const { port } = sink
    const pool = createTransport({
      host,
      port,
      pool: true,
      maxConnections: 1,
      secure: kind === 'TLS',
      tls: TRUSTING,
    })
    using _ = { [Symbol.dispose]: () => pool.close() }
    for (const name of ['invite', 'remind']) {
      await until(() => pool.isIdle())
      const sent = run(name, () => pool.sendMail(MAIL))
      await until(() => held.length)
      // The commands are pipelined, and this lets the answer to the first one arrive.
      await nextTurn().then(nextTurn)
      expect(await waitsAfter(3_000)).toEqual([`${name}: an answer from ${host}:${port}`])
      held.pop()?.()
      await sent
    }
    expect(sink.mails.map(({ isEncrypted }) => isEncrypted)).toEqual(Array(2).fill(kind !== 'TCP'))
    expect(rows().map(({ caller, failures, total }) => [caller, failures, total?.sum_ms])).toEqual([
      ['call:invite', undefined, expect.closeTo(3_000, -2)],
      ['call:remind', undefined, expect.closeTo(3_000, -2)],
    ])
    expect(JSON.stringify(rows())).not.toContain('secret')
  })

  it.each(['TCP', 'TLS'])('is found if it was opened with %s before the node', async (kind) => {
    const secured = (socket: Socket) => new TLSSocket(socket, { isServer: true, ...certificate() })
    const { name, to } = await startPeer((one) => answer(kind === 'TLS' ? secured(one) : one))
    const socket = kind === 'TLS' ? connectTls({ ...to, ...TRUSTING }) : connect(to)
    await ask(socket.on('error', ignore))
    const { rows, run, stop } = await measuringNode()
    await run('find', () => ask(socket))
    expect(rows()).toMatchObject([{ name, caller: 'call:find', count: 1 }])
    stop()
    expect([socket.write, socket.emit]).toEqual([Socket.prototype.write, Socket.prototype.emit])
  })

  it('is measured with onread, and not within node.measure', async () => {
    const { meters, rows, run } = await measuringNode()
    const { name, to } = await startPeer(answer)
    const callback = () => socket.emit('answer')
    const socket: Socket = connect({ ...to, onread: { buffer: Buffer.alloc(9), callback } })
    await once(socket, 'connect')
    const find = () => ask(socket, '?', 'answer')
    await run('find', () => meters.measure('documents', find).then(find))
    expect(rows()).toMatchObject([
      { name: 'documents', count: 1 },
      { name, count: 1 },
    ])
  })

  it('names a hanging lookup, handshake and greeting at the first contact', async () => {
    const { run, waitsAfter } = await measuringNode()
    const { name, to } = await startPeer()
    const greeted = async (socket: Socket) => {
      onTestFinished(() => void socket.destroy())
      await once(socket, 'data')
    }
    let open = 0
    void run('a', () => greeted(connect({ ...to, host: 'mail.test', lookup: ignore })))
    void run('b', () => greeted(connectTls(to).on('connect', () => open++)))
    void run('c', () => greeted(connect(to, () => open++)))
    await until(() => open === 2)
    expect((await waitsAfter(2_000)).sort()).toEqual([
      `a: the name lookup of mail.test:${to.port}`,
      `b: a new connection to ${name}`,
      `c: the greeting of ${name}`,
    ])
  })

  it('names the code of each failure', async () => {
    const { rows, run } = await measuringNode()
    const { server, to } = await startPeer(answer)
    const lookup: LookupFunction = (_, __, done) =>
      done(Object.assign(new Error('secret'), { code: 'ENOTFOUND' }), '')
    const pooled = await connected(to)
    await run('lookup', () => once(connect({ ...to, host: 'mail.test', lookup }), 'data'))
    await run('reset', () => ask(connect(to), 'reset'))
    await run('closed', () => ask(pooled).then(() => ask(pooled, 'quit', 'end')))
    await run('timeout', () => {
      const socket = connect({ ...to, timeout: 1 }).on('data', ignore)
      return once(
        socket.on('timeout', () => socket.destroy()),
        'close',
      )
    })
    server.close()
    await run('refused', () => connected(to))
    await connected(to).catch(ignore)
    const codes = rows().map((row) => [
      row.caller,
      /E[A-Z]{4,}|Timeout|without an answer/.exec(JSON.stringify(row))?.[0],
    ])
    expect(codes).toEqual([
      ['call:lookup', 'ENOTFOUND'],
      ['call:reset', 'ECONNRESET'],
      ['call:closed', 'without an answer'],
      ['call:timeout', 'Timeout'],
      ['call:refused', 'ECONNREFUSED'],
      [undefined, 'ECONNREFUSED'],
    ])
    expect(JSON.stringify(rows())).not.toContain('secret')
  })

  it('is no longer waited for once the work has given up', async () => {
    const { pause, rows, run, waitsAfter } = await measuringNode()
    const socket = await connected((await startPeer(answer)).to)
    await run('find', () => ask(socket))
    void run(
      'find',
      () => socket.write('lost') && pause(3_000).then(() => Promise.reject(new Error('late'))),
    )
    expect(await waitsAfter(2_000)).toHaveLength(1)
    expect(await waitsAfter(2_000)).toEqual([])
    expect(JSON.stringify(rows())).toContain('abandoned')
  })
})

describe('no wait and no failure is recorded for', () => {
  it('logs, publications, heartbeats and polls', async () => {
    const { fabric, rows, run, waitsAfter } = await measuringNode()
    const logs = (await connected((await startPeer(answer)).to)).on('data', ignore)
    const broker = (await connected((await startPeer(answer)).to)).on('data', ignore)
    await run('request', () => ask(broker))
    await run('publish', () => broker.write('event'))
    await ask(broker)
    broker.write('poll')
    void run('publish', () => logs.write('line') && broker.write('event') && never())
    expect(await waitsAfter(20_000)).toEqual([])
    await ask(broker)
    await ask(logs, 'reset').catch(ignore)
    await fabric.advance(1_000)
    expect(rows()).toMatchObject([{ caller: 'call:request', count: 1 }])
  })

  it('a publication that the answer to a heartbeat follows', async () => {
    const { fabric, rows, run } = await measuringNode()
    const broker = await connected((await startPeer(answer)).to)
    void run('publish', () => broker.write('event') && never())
    await fabric.advance(5_000)
    await ask(broker)
    expect(rows()).toEqual([])
  })

  it('a publication that the answer to other work follows', async () => {
    const { fabric, rows, run } = await measuringNode()
    const { sockets, to } = await startPeer(answer)
    const broker = await connected(to)
    await run('find', () => ask(broker))
    const found = run('find', () => ask(broker, 'slow'))
    await fabric.advance(100)
    void run('publish', () => broker.write('event') && never())
    await fabric.advance(100)
    sockets[0]?.write('answer')
    await found
    expect(rows()).toMatchObject([{ caller: 'call:find', count: 2 }])
  })

  it('a publication within node.measure that a delivery follows', async () => {
    const { fabric, meters, rows, run } = await measuringNode()
    const { sockets, to } = await startPeer(answer)
    const broker = await connected(to)
    await ask(broker)
    void run('publish', () => meters.measure('broker', () => broker.write('event')).then(never))
    await fabric.advance(500)
    sockets[0]?.write('delivery')
    await once(broker, 'data')
    expect(rows()).toMatchObject([{ name: 'broker' }])
  })

  it('a publication of failed work that a delivery follows', async () => {
    const { rows, run } = await measuringNode()
    const { sockets, to } = await startPeer(answer)
    const broker = await connected(to)
    await ask(broker)
    await run('publish', () => broker.write('event') && Promise.reject(new Error('invalid')))
    sockets[0]?.write('delivery')
    await once(broker, 'data')
    expect(rows()).toEqual([])
  })

  it('work that has asked in two writes, and has passed the socket on', async () => {
    const { fabric, rows, run } = await measuringNode()
    const pooled = await connected((await startPeer(answer)).to)
    await new Promise((stored) =>
      run('store', () => pooled.write('header') && ask(pooled).then(stored).then(never)),
    )
    await fabric.advance(500)
    await run('find', () => ask(pooled))
    expect(rows()).toMatchObject([{ caller: 'call:store', count: 1 }, { caller: 'call:find' }])
  })

  it('an upload whose source closes early', async () => {
    const { rows, run } = await measuringNode()
    const socket = await connected((await startPeer(answer)).to)
    await run('upload', async () => {
      await ask(socket)
      socket.write('part')
      await pipeline(new PassThrough().destroy(), socket)
    })
    expect(rows().map(({ failures }) => failures)).toEqual([undefined])
  })

  it('a publication that follows a request', async () => {
    const { run, waitsAfter } = await measuringNode()
    const { name, to } = await startPeer(answer)
    const broker = await connected(to)
    const publish = () => ask(broker).then(() => broker.write('event'))
    await run('order', publish)
    await new Promise((published) => run('order', () => publish().then(published).then(never)))
    expect(await waitsAfter(5_000)).toEqual([])

    // The same bytes count as a wait if they take the place of the request.
    const other = await connected(to)
    await new Promise((written) => run('order', () => other.write('event', written) && never()))
    expect(await waitsAfter(5_000)).toEqual([`order: an answer from ${name}`])
  })

  it.each<[string, (socket: Socket) => unknown]>([
    ['end', (socket) => socket.end('bye')],
    ['a write and end', (socket) => socket.write('reset') && socket.end()],
    ['a write and destroy', (socket) => socket.write('bye') && socket.destroy()],
    ['the peer', (socket) => socket.write('quit')],
  ])('a last write, if %s closes the socket', async (_, close) => {
    const { rows, run, waitsAfter } = await measuringNode()
    const { to } = await startPeer(answer)
    const closed = Promise.withResolvers()
    void run('send', async () => {
      const socket = (await connected(to)).on('close', closed.resolve)
      await ask(socket)
      close(socket)
      await never()
    })
    await closed.promise
    expect(await waitsAfter(5_000)).toEqual([])
    expect(rows()).toMatchObject([{ count: 1 }])
    expect(JSON.stringify(rows())).not.toMatch(/failures|abandoned/)
  })

  it('the long poll with which a driver monitors its server, as that of MongoDB does', async () => {
    const { pause, rows, run, waitsAfter } = await measuringNode()
    const { name, sockets, to } = await startPeer(answer)
    let stage = ''
    void run('export', async () => {
      const monitor = await connected(to)
      await ask(monitor)
      monitor.write('poll')
      const pooled = await connected(to)
      await ask(pooled)
      stage = 'asked'
      await ask(pooled, 'slow')
      stage = 'answered'
      await pause(8_000)
      for (const socket of [monitor, pooled]) socket.destroy()
    })
    await until(() => stage === 'asked')
    expect(await waitsAfter(2_000)).toEqual([`export: an answer from ${name}`])
    sockets[1]?.write('rows')
    await until(() => stage === 'answered')
    expect([await waitsAfter(5_000), await waitsAfter(5_000)]).toEqual([[], []])
    expect(rows()).toMatchObject([{ total: { sum_ms: expect.closeTo(2_000, -2) } }])
    expect(JSON.stringify(rows())).not.toContain('abandoned')
  })

  it('a subscription that outlives the work that has opened it', async () => {
    const { rows, run, waitsAfter } = await measuringNode()
    const { to } = await startPeer(answer)
    await run('subscribe', async () => {
      const socket = await connected(to)
      await ask(socket)
      socket.on('data', ignore).write('subscribe')
    })
    expect(await waitsAfter(20_000)).toEqual([])
    expect(rows()).toMatchObject([{ count: 1 }])
  })
})

describe.each([true, false])('on the socket of a consumer (acknowledging: %s)', (acknowledges) => {
  it.each([300, 1_000, 2_500])('only requests count, with work every %i ms', async (everyMs) => {
    const { fabric, pause, rows, run } = await measuringNode()
    const { sockets, to } = await startPeer((socket) => socket.resume())
    const broker = await connected(to)
    await until(() => sockets.length)
    broker.on('data', (data) => broker.emit(String(data)))
    broker.on('delivery', () => acknowledges && broker.write('ack'))
    async function push(text: string) {
      sockets[0]?.write(text)
      await once(broker, text).then(nextTurn)
    }
    async function publishAmongDeliveries(gapMs: number) {
      for (let ms = 0; ms < 15_000; ms += 100) {
        if (ms % everyMs === 0) void run('publish', () => broker.write('event') && pause(980))
        await fabric.advance(50)
        if (ms % gapMs === 0) await push('delivery')
        await fabric.advance(50)
      }
    }
    const countOf = (name: string) =>
      rows().reduce((sum, { caller, count }) => sum + (caller === `call:${name}` ? count : 0), 0)
    await publishAmongDeliveries(100)
    const whileLearning = countOf('publish')
    await publishAmongDeliveries(700)
    expect(countOf('publish')).toBe(whileLearning)

    for (let time = 0; time < 5; time++) {
      const found = run('find', () => ask(broker, 'find', 'reply'))
      await fabric.advance(200)
      await push('reply')
      await found
      await push('delivery')
    }
    expect(countOf('find')).toBeGreaterThanOrEqual(4)
  })
})

it('sees a shared connection hang, although its callers ask again after a timeout', async () => {
  const { fabric, pause, run, waitsAfter } = await measuringNode()
  const { name, sockets, to } = await startPeer(answer)
  const shared = await connected(to)
  for (let time = 0; time < 50; time++) await run('find', () => ask(shared).then(() => ask(shared)))
  for (let time = 0; time < 8; time++)
    void run('find', async () => {
      shared.write('slow')
      await pause(2_000)
      shared.write('slow')
      await pause(2_000)
      throw new Error('timeout')
    })
  await fabric.advance(1)
  sockets[0]?.write('the last answer')
  await once(shared, 'data').then(nextTurn)
  await fabric.advance(5_000)
  void run('find', () => ask(shared, 'slow'))
  expect(await waitsAfter(2_000)).toEqual([`find: an answer from ${name}`])
})

it('measures the lookups that work makes by itself, without their names', async () => {
  const { rows, run, waitsAfter } = await measuringNode()
  await using server = createSocket('udp4')
  await once(server.bind(0, host), 'listening')
  const resolver = new dns.promises.Resolver({ timeout: 50_000, tries: 1 })
  resolver.setServers([`${host}:${server.address().port}`])
  const [SERVFAIL, NXDOMAIN] = [2, 3]
  for (const code of [NXDOMAIN, SERVFAIL]) {
    const ended = run('check', () => resolver.resolveMx('secret.test'))
    const [query, { port }] = await once(server, 'message')
    expect(await waitsAfter(2_000)).toEqual(['check: an answer from DNS'])
    query.writeUInt16BE(0x8180 + code, 2)
    server.send(query, port, host)
    await ended
  }
  expect(rows()).toMatchObject([{ name: 'DNS', count: 2, failures: 1 }])
  expect(JSON.stringify(rows())).not.toContain('secret')
})

it.each([true, false])(
  'leaves HTTP and MPREG alone, with detect_dependencies = %s',
  async (isOn) => {
    const methods = () => [Socket.prototype.connect, Object(TLSSocket.prototype)._start, dns.lookup]
    const before = methods()
    const handles = (): Socket[] => Object(process)._getActiveHandles()
    const ofEarlierTests = new Set(handles())
    const settings = { host, port: 0, logLevel: 'CRITICAL' } as const
    const other = await createNode({ ...settings, detectDependencies: false })
    onTestFinished(() => other.stop())
    await other.start()
    await using early = await connectClient(other.url)
    const native = new WebSocket(other.url)
    await once(native, 'open')
    const node = await createNode({ ...settings, detectDependencies: isOn })
    onTestFinished(() => node.stop())
    await node.start()
    const rows = collectRows(node)
    const raw = await startPeer(answer)
    const web = await startPeer((socket) =>
      socket.on('data', () => socket.write('HTTP/1.1 204 OK\r\n\r\n')),
    )
    node.register('all', async () => {
      await using late = await connectClient(other.url)
      for (const client of [early, late]) await client.call('echo', 1)
      await once(get(`http://${web.name}`), 'response')
      await fetch(`http://${web.name}`)
      await ask(connect(raw.to))
      return handles()
        .filter((one) => !ofEarlierTests.has(one) && Object.hasOwn(one, '_unrefTimer'))
        .map((one) => one.remotePort)
    })
    expect(await node.call('all')).toEqual(isOn ? [raw.to.port] : [])
    expect(rows('dependency')).toMatchObject(
      isOn
        ? [
            { name: web.name, count: 2 },
            { name: raw.name, count: 1 },
          ]
        : [],
    )
    native.close()
    await node.stop()
    expect(methods()).toEqual(before)
  },
)

it('does not count the tunnel of a client of pg too', async () => {
  const { rows, run } = await measuringNode()
  const tunnel = await connected((await startPeer(answer)).to)
  const client = new Client({ host: 'database.test', stream: () => tunnel })
  measureDriver(client)
  await run('find', () => Promise.race([client.query('SELECT 1'), ask(tunnel)]))
  expect(rows().filter(({ name }) => name.startsWith(host))).toEqual([])
})

it('remembers a limited number of peers', () => {
  const expectations = new Expectations()
  const peers = Array.from({ length: 3_000 }, (_, port) => `peer:${port}`)
  for (const peer of peers) expectations.learn({ peer, topic: 'call:scan', turn: 0 }, 'answer')
  expect(peers.filter((peer) => expectations.isReliedOn(peer))).toHaveLength(1_000)
})
