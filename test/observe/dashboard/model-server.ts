/**
 * Serves a model of a fabric through the API of a node, together with the built dashboard. It is
 * used for fabrics too large for a test to start, and for conditions that a real node cannot
 * produce on demand.
 */
import { existsSync, readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import path from 'node:path'
import { gzipSync } from 'node:zlib'
import type {
  ManagementEvent,
  ManagementEventType,
  ManagementRole,
  NodeRow,
} from '../../../src/core/wire/index.ts'
import { ModelActions } from './model-actions.ts'
import { answerTo } from './model-answers.ts'
import { type ModelFabric, type ModelOptions, modelFabric } from './model-fabric.ts'

export interface ModelServer {
  /** The URL of the overview page. */
  readonly url: string
  readonly fabric: ModelFabric
  readonly actions: ModelActions
  /**
   * The bytes and the number of API responses sent. The static files of the dashboard are not
   * counted.
   */
  readonly sent: { bytes: number; questions: number }
  /** Stops responding but keeps connections open, like a frozen process. */
  freeze(): void
  /** Resumes responding, including to the requests that arrived while the server was frozen. */
  thaw(): void
  /** Ends the event streams. With `staysOpen`, they stay open and bring no more events. */
  breakStreams(options?: { readonly staysOpen: boolean }): void
  /** Sends an event to all clients of the event stream. */
  report<K extends ManagementEventType>(
    type: K,
    payload: Extract<ManagementEvent, { readonly type: K }>['payload'],
  ): void
  stop(): Promise<void>
}

export interface ServerOptions extends Omit<ModelOptions, 'now'> {
  readonly role?: ManagementRole
}

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}
const SELF_ONLY = ['script-src', 'worker-src', 'style-src', 'img-src', 'connect-src'].map(
  (what) => `${what} 'self'`,
)
const CONTENT_POLICY = [
  "default-src 'none'",
  ...SELF_ONLY,
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ')
/** The fraction of all nodes whose heartbeat arrives in any one second. */
const BEATS_SHARE = 1 / 30

/** @param folder The folder that contains the built dashboard. */
export async function startModel(
  folder: string,
  { role = 'operator', ...options }: ServerOptions,
): Promise<ModelServer> {
  const fabric = modelFabric({ ...options, now: Date.now() / 1000 })
  const actions = new ModelActions(fabric, role)
  const sent = { bytes: 0, questions: 0 }
  const followers = new Set<ServerResponse>()
  const happened: ManagementEvent[] = []
  let thawed = Promise.resolve()
  let thaw = (): void => {}
  let events = 0

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '/', 'http://model')
    await thawed
    if (!url.pathname.startsWith('/mgmt/v1/')) return file(folder, url.pathname, response)
    const pathname = decodeURIComponent(url.pathname.slice('/mgmt/v1'.length))
    if (pathname === '/events')
      return follow(
        String(request.headers['last-event-id'] ?? url.searchParams.get('last_event_id') ?? ''),
        response,
      )
    const isRead = request.method === 'GET'
    const content = isRead ? {} : await bodyOf(request)
    const acted = isRead
      ? undefined
      : actions.act(pathname, url.searchParams.get('dry_run') === 'true', content)
    const found = isRead
      ? (actionsAnswer(pathname, url.searchParams) ??
        answerTo(fabric, role, pathname, url.searchParams))
      : acted?.body
    const status = acted?.status ?? (found === undefined ? 404 : 200)
    const error = { code: 'not_found', message: `there is no ${pathname}` }
    const body = gzipSync(
      JSON.stringify({
        request_id: 'req-1',
        observed_at: Date.now() / 1000,
        ...(found ?? { error }),
      }),
    )
    if (/^\/(?:problem|kind)\//.test(pathname))
      for (const problem of fabric.problems)
        void send(event('problem', { problem, health: fabric.health }))
    sent.questions++
    sent.bytes += body.length
    response
      .writeHead(status, {
        'Content-Type': 'application/json',
        'Content-Encoding': 'gzip',
        'Content-Length': body.length,
      })
      .end(body)
  }

  function actionsAnswer(pathname: string, query: URLSearchParams): object | undefined {
    if (pathname === '/actions') return { actions: actions.list() }
    if (pathname === '/clients') return actions.clients()
    if (pathname === '/workers') return { workers: [] }
    if (pathname === '/silences') return { silences: actions.silences }
    if (pathname === '/tokens')
      return { tokens: actions.tokens, asked: 1, answered: 1, page: { limit: 1, total: 1 } }
    const queue = /^\/queues\/(.+)\/dead-letters$/.exec(pathname)?.[1]
    return queue === undefined ? undefined : actions.deadLetters(queue, query.get('error'))
  }

  function follow(after: string, response: ServerResponse): void {
    response.writeHead(200, { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-store' })
    followers.add(response)
    response.once('close', () => followers.delete(response))
    if (after === '') write(response, event('hello', { oldest_event_id: null }))
    else for (const one of happened) if (one.event_id > after) write(response, one)
  }

  function event(type: ManagementEventType, payload: object): ManagementEvent {
    const id = String(events++).padStart(26, '0')
    return {
      event_id: id,
      type,
      timestamp: Date.now() / 1000,
      cluster_id: null,
      node_id: null,
      payload,
    } as ManagementEvent
  }

  async function send(one: ManagementEvent): Promise<void> {
    await thawed
    for (const follower of followers) write(follower, one)
  }

  const beats = setInterval(() => {
    const numbers = event('numbers', { columns: beatsOf(fabric.nodes) })
    void send(numbers)
  }, 1_000)
  const server = createServer((request, response) => void answer(request, response))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/ui/`,
    fabric,
    actions,
    sent,
    freeze() {
      const { promise, resolve } = Promise.withResolvers<void>()
      thawed = promise
      thaw = resolve
    },
    thaw: () => thaw(),
    breakStreams(options) {
      if (options?.staysOpen !== true) for (const follower of followers) follower.end()
      followers.clear()
    },
    report(type, payload) {
      const one = event(type, payload)
      // `numbers` events are not replayed, so a client that reconnects gets only the latest
      // numbers.
      if (type !== 'numbers') happened.push(one)
      void send(one)
    },
    stop() {
      clearInterval(beats)
      thaw()
      server.closeAllConnections()
      return new Promise((resolve) => server.close(() => resolve()))
    },
  }
}

async function bodyOf(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  const chunks: Buffer[] = []
  for await (const chunk of request) chunks.push(chunk as Buffer)
  return JSON.parse(Buffer.concat(chunks).toString() || '{}')
}

function write(response: ServerResponse, event: ManagementEvent): void {
  response.write(`id: ${event.event_id}\nevent: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`)
}

/**
 * The compressed files, by path. They can be cached because the dashboard is built before a model
 * starts, and every test loads it.
 */
const compressedFiles = new Map<string, Buffer>()

function file(folder: string, pathname: string, response: ServerResponse): void {
  const name = pathname.replace(/^\/ui\/?/, '')
  const wanted = path.join(folder, name)
  const found =
    name !== '' && wanted.startsWith(folder) && existsSync(wanted)
      ? wanted
      : path.join(folder, 'index.html')
  const type = TYPES[path.extname(found)] ?? 'application/octet-stream'
  const body = compressedFiles.get(found) ?? gzipSync(readFileSync(found))
  compressedFiles.set(found, body)
  response
    .writeHead(200, {
      'Content-Type': type,
      'Content-Encoding': 'gzip',
      'Content-Security-Policy': CONTENT_POLICY,
    })
    .end(body)
}

/**
 * Returns slightly varied metrics for the nodes whose heartbeat falls within the current second.
 */
function beatsOf(nodes: readonly NodeRow[]): object {
  const second = Math.floor(Date.now() / 1000)
  const count = Math.max(1, Math.round(nodes.length * BEATS_SHARE))
  const beating = Array.from(
    { length: count },
    (_, i) => nodes[(second * count + i) % nodes.length] as NodeRow,
  ).filter(({ status }) => status !== 'unavailable')
  const vary = (value: number | null): number | null =>
    value && Math.round(value * (0.98 + (second % 5) / 100) * 10) / 10
  return {
    node_id: beating.map((node) => node.node_id),
    observed_at: beating.map(() => second),
    calls_per_second: beating.map((node) => vary(node.calls_per_second)),
    p95_ms: beating.map((node) => vary(node.p95_ms)),
  }
}
