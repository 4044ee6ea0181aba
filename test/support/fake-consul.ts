/**
 * A fake Consul agent that follows Consul's documentation. It supports services with TTL checks,
 * and blocking queries (https://developer.hashicorp.com/consul/api-docs/health, /agent/service,
 * /agent/check, /features/blocking).
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

interface Service {
  readonly ID: string
  readonly Name: string
  readonly Address: string
  readonly Port: number
  readonly Meta?: Readonly<Record<string, string>>
  readonly Check?: { readonly TTL: string }
}

export interface FakeConsul {
  readonly url: string
  readonly services: ReadonlyMap<string, Service>
  /** The number of queries that have blocked to wait for a change. */
  readonly waited: number
  put(service: Service): void
  remove(id: string): void
  /** Makes the index go backwards, as it does after a restore from a backup. */
  resetIndex(): void
  /** If set, this text is sent in place of every response. */
  nonsense: string | undefined
  close(): Promise<void>
}

/** @param port The port to listen on. 0 picks any free port. */
export async function startFakeConsul(port = 0): Promise<FakeConsul> {
  const services = new Map<string, Service>()
  const failsAt = new Map<string, NodeJS.Timeout>()
  const failing = new Set<string>()
  const waiting = new Set<() => void>()
  let index = 10
  let waited = 0

  function change(): void {
    index++
    for (const wake of waiting) wake()
  }
  function passed({ Check, ID }: Service): void {
    clearTimeout(failsAt.get(ID))
    failing.delete(ID)
    if (Check === undefined) return
    const fail = () => {
      failing.add(ID)
      change()
    }
    failsAt.set(ID, setTimeout(fail, 1000 * Number.parseFloat(Check.TTL)).unref())
  }
  function remove(id: string): void {
    clearTimeout(failsAt.get(id))
    if (services.delete(id)) change()
  }
  const statusOf = (id: string) => (failing.has(id) ? 'critical' : 'passing')

  async function listed(url: URL): Promise<object> {
    const known = Number(url.searchParams.get('index') ?? 0)
    if (known === index) {
      waited++
      const ms = 1000 * Number.parseFloat(url.searchParams.get('wait') ?? '300s')
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, ms).unref()
        const wake = () => {
          clearTimeout(timer)
          waiting.delete(wake)
          resolve()
        }
        waiting.add(wake)
      })
    }
    const name = decodeURIComponent(url.pathname.split('/').at(-1) ?? '')
    return [...services.values()]
      .filter(
        (one) => one.Name === name && (!url.searchParams.has('passing') || !failing.has(one.ID)),
      )
      .map(({ Address, ID, Meta = {}, Name, Port }) => ({
        Node: { ID: '40e4a748', Node: 'agent-1', Address: '127.0.0.1', Datacenter: 'dc1' },
        Service: { ID, Service: Name, Tags: [], Address, Port, Meta },
        Checks: [
          { Node: 'agent-1', CheckID: 'serfHealth', Status: 'passing', ServiceID: '' },
          { Node: 'agent-1', CheckID: `service:${ID}`, Status: statusOf(ID), ServiceID: ID },
        ],
      }))
  }

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '/', 'http://consul')
    const id = decodeURIComponent(url.pathname.split('/').at(-1) ?? '')
    const send = (status: number, body: object | string = '') => {
      response.writeHead(status, {
        'content-type': 'application/json',
        'x-consul-index': `${index}`,
      })
      response.end(typeof body === 'string' ? body : JSON.stringify(body))
    }
    if (fake.nonsense !== undefined) return send(200, fake.nonsense)
    const route = `${request.method} ${url.pathname}`
    const service = services.get(id)
    if (route.startsWith('GET /v1/health/service/')) return send(200, await listed(url))
    if (route === 'PUT /v1/agent/service/register') {
      const chunks: Buffer[] = []
      for await (const chunk of request) chunks.push(chunk as Buffer)
      fake.put(JSON.parse(Buffer.concat(chunks).toString()) as Service)
      return send(200)
    }
    if (route.startsWith('PUT /v1/agent/service/deregister/')) {
      remove(id)
      return send(200)
    }
    if (route.startsWith('PUT /v1/agent/check/pass/service:')) {
      const checked = services.get(id.replace(/^service:/, ''))
      if (checked === undefined) return send(404, `Unknown check ID "${id}"`)
      passed(checked)
      return send(200)
    }
    if (service === undefined) return send(404, `unknown service ID: ${id}`)
    if (route.startsWith('GET /v1/agent/service/'))
      return send(200, { ...service, Service: service.Name })
    if (route.startsWith('GET /v1/agent/health/service/id/'))
      return send(failing.has(id) ? 503 : 200, { AggregatedStatus: statusOf(id) })
    send(404)
  }

  const server: Server = createServer((request, response) => void answer(request, response))
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  const fake: FakeConsul = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    services,
    get waited() {
      return waited
    },
    put(service) {
      services.set(service.ID, service)
      passed(service)
      change()
    },
    remove,
    resetIndex() {
      index = 1
      for (const wake of waiting) wake()
    },
    nonsense: undefined,
    async close() {
      for (const timer of failsAt.values()) clearTimeout(timer)
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
    },
  }
  return fake
}
