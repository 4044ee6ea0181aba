import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'

/** Runs an HTTP server on a free port of loopback, until the test ends. */
export async function serve(given: RequestListener | Server) {
  const server = typeof given === 'function' ? createServer(given) : given
  if (!server.listening) await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { host, server, url: `http://${host}` }
}
