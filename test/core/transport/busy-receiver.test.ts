/**
 * Tests connections whose messages take the receiver a long time. It handles them over several
 * event loop turns, while the rest of the data that was read waits.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import {
  type Connection,
  createSocketNetwork,
  type Listener,
  type ListenOptions,
} from '../../../src/core/transport/index.ts'
import { CertificateDirectory, mintCertificate } from './mint-certificate.ts'

const env = createRealEnv({ log: silentLog })
const network = createSocketNetwork({ env })
let listener: Listener
afterEach(() => listener.close())

/**
 * @returns A connection to a receiver that spends `busyMs` on each message, and a promise of the
 *   messages that it has received when the connection ends.
 */
async function startReceiver(
  busyMs: number,
  options: Partial<ListenOptions>,
  closesAfter = Number.POSITIVE_INFINITY,
) {
  const messages: string[] = []
  const ended = Promise.withResolvers<readonly string[]>()
  listener = await network.listen(
    { protocol: 'ws', host: '127.0.0.1', port: 0, ...options },
    (connection) => {
      connection.attach({
        message(text) {
          messages.push(text)
          for (const endMs = performance.now() + busyMs; performance.now() < endMs;);
          if (messages.length === closesAfter) connection.close()
        },
        malformed: ended.reject,
        close: () => ended.resolve(messages),
      })
    },
  )
  const sender = await network.dial(listener.url, { kind: options.kind ?? 'client' })
  sender.attach({ message() {}, malformed() {}, close() {} })
  return { sender, ended: ended.promise }
}

function sendMany(sender: Connection, count: number): readonly string[] {
  const texts = Array.from({ length: count }, (_, index) => `${index}`.padEnd(100))
  for (const text of texts) sender.send(text)
  return texts
}

describe.each([
  { protocol: 'ws', kind: 'client' },
  { protocol: 'tcp', kind: 'client' },
  { protocol: 'tcp', kind: 'internal' },
] as const)('a busy receiver over $protocol ($kind)', (place) => {
  it('gets everything that was sent before a graceful close', async () => {
    const { ended, sender } = await startReceiver(0.3, place)
    const sent = sendMany(sender, 200)
    sender.close()
    expect(await ended).toEqual(sent)
  })

  it('gets nothing more once it has closed the connection itself', async () => {
    const { ended, sender } = await startReceiver(0.3, place, 3)
    const sent = sendMany(sender, 50)
    sender.close()
    expect(await ended).toEqual(sent.slice(0, 3))
  })

  it('gets everything that preceded an oversized message', async () => {
    const { ended, sender } = await startReceiver(0.3, {
      ...place,
      limits: { messageBytesMax: 10_000 },
    })
    const sent = sendMany(sender, 50)
    sender.send('x'.repeat(20_000))
    expect(await ended).toEqual(sent)
  })
})

it('a client that sends a lot of work at once is not considered dead', async () => {
  const { ended, sender } = await startReceiver(5, { pingIntervalMs: 100, pongTimeoutMs: 100 }, 300)
  const sent = sendMany(sender, 300)
  expect(await ended).toEqual(sent)
})

it('a busy receiver yields to the event loop between TLS records that were read together', async () => {
  using files = new CertificateDirectory()
  const tls = files.add('server', mintCertificate({ name: 'server' }))
  const first = Promise.withResolvers<number>()
  let nowMs = performance.now()
  let handled = 0
  using _ = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  listener = await network.listen({ protocol: 'wss', host: '127.0.0.1', port: 0, tls }, (to) =>
    to.attach({
      message() {
        nowMs += 1
        if (++handled === 1) setImmediate(() => first.resolve(handled))
      },
      malformed: first.reject,
      close() {},
    }),
  )
  // A proxy holds the records back, and forwards them in one write.
  const onward = connect(listener.port, '127.0.0.1')
  const proxy = createServer((socket) => socket.pipe(onward).pipe(socket))
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const accepted = once(proxy, 'connection')
  const url = `wss://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  const sender = await network.dial(url, { tls: { caFile: tls.certFile } })
  sender.attach({ message() {}, malformed() {}, close() {} })
  const [inward] = await accepted
  proxy.close()
  onTestFinished(() => void inward.destroy())
  onward.cork()
  for (let i = 0; i < 5; i++) {
    sender.send('a')
    await once(inward, 'data')
  }
  onward.uncork()
  expect(await first.promise).toBe(1)
})
