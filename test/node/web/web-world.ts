/** Creates nodes, web servers and clients that are closed when the current test finishes. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo, Server as NetServer } from 'node:net'
import { onTestFinished } from 'vitest'
import { type Client, connect } from '../../../src/client-node.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { stopNow } from '../../support/stop-now.ts'

/** These settings open an attached server to everyone. */
export const QUIET = {
  anonymousAccess: 'web',
  port: 0,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
} as const

/** By default, Hono replaces `Request` and `Response` in the process, which other tests share. */
export const OWN_GLOBALS = { overrideGlobalObjects: false }

export async function createQuietNode(settings: SettingsInput = {}): Promise<Node> {
  const hasTokens = (settings.authTokens ?? settings.peerAuthTokens) !== undefined
  const node = await createNode({
    ...QUIET,
    ...(hasTokens && { anonymousAccess: [] }),
    ...settings,
  })
  onTestFinished(() => stopNow(node))
  return node
}

export async function startNode(settings: SettingsInput = {}): Promise<Node> {
  const node = await createQuietNode(settings)
  await node.start()
  return node
}

/** Creates a web server that answers every request with its method, path and body. */
export function pagesServer(): Server {
  return createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray())
    response.end(`page ${request.method} ${request.url} ${body}`.trim())
  })
}

/** @returns The host and port on which the server listens. */
export async function listen(server: NetServer): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return served(server)
}

/** Like `listen`, but for a server that is already listening. */
export function served(server: NetServer): string {
  onTestFinished(() => {
    server.close()
    ;(server as Server).closeAllConnections()
  })
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

export async function connected(options: Parameters<typeof connect>[0]): Promise<Client> {
  const client = await connect(options)
  onTestFinished(() => client.close())
  return client
}

export function post(url: string, body: unknown, headers: object = {}): Promise<Response> {
  return fetch(url, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', ...headers },
    body: typeof body === 'string' ? body : JSON.stringify(body),
  })
}
