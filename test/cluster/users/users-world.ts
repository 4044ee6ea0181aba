/** Nodes that admit users, for the tests in this folder. A token is the JSON of a user's grant. */
import { once } from 'node:events'
import type { Server } from 'node:http'
import { onTestFinished, vi } from 'vitest'
import { WebSocket } from 'ws'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import type {
  AttachOptions,
  Client,
  ClientOptions,
  Node,
  RunPage,
  RunQuery,
  UserGrant,
} from '../../../src/index.ts'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'
import { connected, listen, pagesServer, QUIET } from '../../node/web/web-world.ts'

const PATIENCE = { timeout: 20_000, interval: 10 }
export const PEER_TOKENS = { peerAuthToken: 'of-nodes', peerAuthTokens: { nodes: 'of-nodes' } }

export function tokenOf(grant: UserGrant): string {
  return Buffer.from(JSON.stringify(grant)).toString('base64url')
}

export const authenticate: NonNullable<AttachOptions['authenticate']> = ({ cookies, token }) => {
  const text = token ?? cookies.session
  const json = Buffer.from(text ?? '', 'base64url').toString()
  return json.startsWith('{') ? JSON.parse(json) : undefined
}

export interface Site {
  readonly node: Node
  readonly server: Server
  /** The host and port of the web server. */
  readonly host: string
  readonly url: string
  logIn(grant: UserGrant, options?: Partial<ClientOptions>): Promise<Client>
  /** Moves the node's wall clock forward. */
  skip(seconds: number): void
}

export async function startSite(
  options: AttachOptions = {},
  settings: SettingsInput = {},
): Promise<Site> {
  let skippedSeconds = 0
  const real = createRealEnv({ log: silentLog })
  const clock = { ...real.clock, wall: () => real.clock.wall() + skippedSeconds }
  const node = await createNode({ ...QUIET, ...settings }, { env: { ...real, clock } })
  onTestFinished(() => node.stop())
  await node.start()
  const server = pagesServer()
  node.attach(server, options.jwt === undefined ? { authenticate, ...options } : options)
  const host = await listen(server)
  const url = `ws://${host}/mpreg`
  const logIn: Site['logIn'] = (grant, more) =>
    connected({ url, authToken: tokenOf(grant), ...more })
  const skip = (seconds: number): void => {
    skippedSeconds += seconds
  }
  return { node, server, host, url, logIn, skip }
}

export function listRuns(client: Pick<Client, 'call'>, query: RunQuery): Promise<RunPage> {
  return client.call('queue_run_list', query) as Promise<RunPage>
}

export async function linked(...nodes: readonly Pick<Node, 'listPeers'>[]): Promise<void> {
  await until(() => nodes.every((node) => node.listPeers().length === nodes.length - 1))
}

export async function until(holds: () => unknown): Promise<void> {
  await vi.waitUntil(async () => Boolean(await holds()), PATIENCE)
}

/** Opens a socket without the client, and returns the frames that it receives. */
export async function rawSocket(url: string, headers: Readonly<Record<string, string>>) {
  const socket = new WebSocket(url, { headers })
  const frames: Record<string, unknown>[] = []
  onTestFinished(() => socket.terminate())
  socket.on('message', (data) => frames.push(JSON.parse(String(data))))
  await once(socket, 'open')
  return { socket, frames, send: (frame: object) => socket.send(JSON.stringify(frame)) }
}
