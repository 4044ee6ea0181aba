/** Tests the monitoring service's timeout for requests, in a process that is blocked for longer. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { startMonitored } from '../../support/monitored-node.ts'

/** The service waits 4 s for the headers of a request. */
const BLOCKED_MS = 4_200
const REQUEST = 'GET /endpoints HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n'

/** Connects, and lets the event loop turn so that the service accepts the connection. */
async function accepted(url: string): Promise<Socket> {
  const { hostname: host, port } = new URL(url)
  const socket = connect({ host, port: Number(port) })
  await once(socket, 'connect')
  await setImmediate()
  await setImmediate()
  return socket
}

const statusOf = async (socket: Socket) => Number((await text(socket)).split(' ')[1])

it('answers a request that arrived while the node was blocked, and times out incomplete ones', async () => {
  const { stop, url } = await startMonitored()
  onTestFinished(stop)
  const silent = await accepted(url)
  const partial = await accepted(url)
  const complete = await accepted(url)
  partial.write(REQUEST.slice(0, -2))
  complete.write(REQUEST)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS)
  expect(await Promise.all([complete, partial, silent].map(statusOf))).toEqual([200, 408, 408])
})
