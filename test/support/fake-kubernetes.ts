/**
 * A fake Kubernetes API for EndpointSlices that follows the documentation. It supports paginated
 * lists and watches with bookmarks, and responds with 410 to an expired resource version
 * (https://kubernetes.io/docs/reference/using-api/api-concepts/).
 */
import { createServer, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

interface Endpoint {
  readonly addresses: readonly string[]
  readonly conditions?: { readonly ready?: boolean }
}

export interface FakeKubernetes {
  readonly url: string
  /** The number of list operations started, and the number of pages sent. */
  readonly lists: number
  readonly pages: number
  put(name: string, endpoints: readonly Endpoint[], port: number): void
  remove(name: string): void
  /** Expires all earlier resource versions and continuation tokens. */
  forget(): void
  nonsense: string | undefined
  close(): Promise<void>
}

const EXPIRED = {
  kind: 'Status',
  apiVersion: 'v1',
  status: 'Failure',
  reason: 'Expired',
  code: 410,
  message: 'too old resource version',
}
const LABELS = { app: 'mpreg-federation', 'kubernetes.io/service-name': 'mpreg' }

/** @param pageMax The maximum number of slices per page, even if the client asks for more. */
export async function startFakeKubernetes(pageMax = 2, port = 0): Promise<FakeKubernetes> {
  const slices = new Map<string, object>()
  const watchers = new Set<ServerResponse>()
  let version = 100
  let oldest = 0
  /** The events since the version `oldest`. */
  let events: { readonly version: number; readonly text: string }[] = []
  let lists = 0
  let pages = 0

  function tell(type: string, object: object): void {
    const text = `${JSON.stringify({ type, object })}\n`
    events.push({ version, text })
    for (const watcher of watchers) watcher.write(text)
  }

  function answer(url: URL, response: ServerResponse): void {
    const asked = Object.fromEntries(url.searchParams)
    const send = (status: number, body: object) =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
    if (fake.nonsense !== undefined) return void response.end(fake.nonsense)
    if (!/^\/apis\/discovery.k8s.io\/v1\/namespaces\/[\w-]+\/endpointslices$/.test(url.pathname))
      return void send(404, { code: 404 })
    if (asked.labelSelector !== `app=${LABELS.app}`)
      return void send(200, { kind: 'EndpointSliceList', metadata: {}, items: [] })
    if (asked.watch !== undefined) {
      response.writeHead(200, { 'content-type': 'application/json' })
      // Like the real server, report the error of a watch in an event, not in the HTTP status.
      if (Number(asked.resourceVersion) < oldest)
        return void response.end(`${JSON.stringify({ type: 'ERROR', object: EXPIRED })}\n`)
      watchers.add(response)
      response.flushHeaders()
      response.on('close', () => watchers.delete(response))
      for (const event of events)
        if (event.version > Number(asked.resourceVersion)) response.write(event.text)
      return
    }
    const [at = 0, of = version] = (asked.continue ?? '').split('@').filter(Boolean).map(Number)
    if (of < oldest) return void send(410, EXPIRED)
    if (at === 0) lists++
    pages++
    const size = Math.min(pageMax, Number(asked.limit ?? Number.POSITIVE_INFINITY))
    const all = [...slices.values()]
    const rest = all.length - at - size
    const metadata = {
      resourceVersion: `${of}`,
      ...(rest > 0 && { continue: `${at + size}@${of}`, remainingItemCount: rest }),
    }
    send(200, {
      kind: 'EndpointSliceList',
      apiVersion: 'discovery.k8s.io/v1',
      metadata,
      items: all.slice(at, at + size),
    })
  }

  const server: Server = createServer((request, response) =>
    answer(new URL(request.url ?? '/', 'http://kubernetes'), response),
  )
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  const fake: FakeKubernetes = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    get lists() {
      return lists
    },
    get pages() {
      return pages
    },
    put(name, endpoints, listening) {
      const slice = {
        metadata: { name, namespace: 'default', resourceVersion: `${++version}`, labels: LABELS },
        addressType: 'IPv4',
        ports: [{ name: 'mpreg', protocol: 'TCP', port: listening }],
        endpoints,
      }
      const type = slices.has(name) ? 'MODIFIED' : 'ADDED'
      slices.set(name, slice)
      tell(type, slice)
    },
    remove(name) {
      const slice = slices.get(name) as { metadata: object } | undefined
      if (slice === undefined) return
      slices.delete(name)
      tell('DELETED', {
        ...slice,
        metadata: { ...slice.metadata, resourceVersion: `${++version}` },
      })
    },
    forget() {
      oldest = ++version
      events = []
      for (const watcher of watchers) watcher.end()
    },
    nonsense: undefined,
    async close() {
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
    },
  }
  return fake
}
