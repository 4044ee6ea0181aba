/**
 * Uses real sockets in generated ways, first without a node and then within a function of one, and
 * prints all that it has seen. It must exit by itself.
 */
import { errorMonitor, once } from 'node:events'
import net from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import tls from 'node:tls'
import { createNode } from '../../../src/index.ts'

const { certificate, scripts } = JSON.parse(process.argv[2])
const host = '127.0.0.1'
const secureContext = tls.createSecureContext(certificate)
const trusting = { rejectUnauthorized: false, secureContext }
const ignore = () => {}
const server = net.createServer({ noDelay: true }).listen(0, host).unref()
await once(server, 'listening')
const to = { host, port: server.address().port, noDelay: true }
let seen = []
process.on('uncaughtException', (error) => seen.push(`uncaught ${error.code ?? error.message}`))

async function until(isTrue) {
  do await nextTurn()
  while (!isTrue())
}

const OPEN = {
  tcp: (options) => net.connect({ ...to, ...options }),
  method: (options) => new net.Socket(options).connect(to.port, host).setNoDelay(),
  lookup(options) {
    const lookup = (_name, _options, done) => setImmediate(done, null, host, 4)
    return net.connect({ ...to, ...options, host: 'peer.test', family: 4, lookup })
  },
  tls: (options) => tls.connect({ ...to, ...trusting, ...options }),
  async starttls() {
    const socket = net.connect(to)
    await once(socket, 'connect')
    return tls.connect({ socket, ...trusting })
  },
}

const STEPS = {
  async write({ far, near }) {
    near.cork()
    seen.push(
      near.write('a'),
      near.write('62', 'hex', () => seen.push('written')),
    )
    near.uncork()
    await until(() => far.bytesRead === near.bytesWritten && near.writableLength === 0)
  },
  async receive({ far, near }) {
    far.write('answer')
    await until(() => near.bytesRead === far.bytesWritten)
  },
  listen: ({ near }) => near.once('data', (data) => seen.push(String(data))),
  read: ({ near }) => seen.push(String(near.read())),
  handle: ({ near }) => near.once('error', () => seen.push('handled')),
  misuse: ({ near }) => near.write(5),
  patch({ near }) {
    const { destroy } = near
    const value = (...args) => seen.push('patched') && destroy.apply(near, args)
    Object.defineProperty(near, 'destroy', { value, configurable: true })
  },
  end: ({ near }) => near.resume().end('bye'),
  destroy: ({ near }) => near.destroy(),
  fail: ({ near }) => near.destroy(new Error('mine')),
  reset: ({ accepted }) => accepted.resetAndDestroy(),
  hangUp: ({ far, near }) => near.resume() && far.end(),
}

function noteState(socket) {
  const listeners = socket
    .eventNames()
    .map((name) => `${String(name)} ${socket.listenerCount(name)}`)
  const { readableFlowing, readableLength } = socket
  seen.push(String([readableFlowing, readableLength, listeners, Object.keys(socket)]))
}

async function play({ ending, hasOnread, open, steps }) {
  seen = []
  const callback = (length) => seen.push(`onread ${length}`)
  const accepting = once(server, 'connection')
  const near = await OPEN[open](hasOnread ? { onread: { buffer: Buffer.alloc(64), callback } } : {})
  for (const event of ['lookup', 'connect', 'secureConnect', 'end', 'close', errorMonitor])
    near.on(event, () => seen.push(String(event)))
  const [accepted] = await accepting
  const far = near.encrypted
    ? new tls.TLSSocket(accepted, { isServer: true, secureContext })
    : accepted
  const sockets = { accepted, far: far.on('error', ignore).resume(), near }
  // The greeting shows that both sides have finished their handshake.
  for (const step of ['receive', ...steps]) {
    try {
      await STEPS[step](sockets)
    } catch (error) {
      seen.push(`thrown ${error.code}`)
    }
    await nextTurn()
    noteState(near)
  }
  STEPS[ending](sockets)
  await until(() => seen.includes('close'))
  noteState(near)
  far.destroy()
  return seen
}

const result = { plain: [], measured: [], requests: 0 }
for (const script of scripts) result.plain.push(await play(script))
const node = await createNode({ host, port: 0, logLevel: 'CRITICAL' })
await node.start()
function count({ rows }) {
  for (const { cell, kind } of rows) if (kind === 'dependency') result.requests += cell.count
}
node.debugWork().onInterval(count)
node.register('play', (script) => play(script))
for (const script of scripts) result.measured.push(await node.call('play', script))
count(node.debugWork().takeUnfinished())
server.on('connection', (socket) => socket.unref())
node.register('leave', () => net.connect(to).unref().write('unanswered'))
await node.call('leave')
await node.stop()
process.stdout.write(JSON.stringify(result))
