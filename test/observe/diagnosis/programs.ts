/**
 * A simulated fabric under load. It has functions, queues with their consumers, topics, and
 * applications that use them continuously.
 */
import { type Client, connectWith } from '../../../src/client.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { clusters, type TestFabric } from '../../../src/testing.ts'
import { createFabric, simUrl } from '../../../src/tools/sim/index.ts'

export interface Place {
  readonly nodes: number
  readonly clusters: number
  readonly hasGroup: boolean
  /** Whether the members of the coordination group are kept free of functions and queues. */
  readonly isGroupApart: boolean
  /** Whether nodes authenticate to each other with a token. */
  readonly hasTokens: boolean
}

type FunctionMode = 'well' | 'throws' | 'blocks' | 'hangs'
type ConsumerMode = 'well' | 'throws' | 'hangs'

export interface Service {
  readonly name: string
  readonly nodes: readonly number[]
  mode: FunctionMode
  /** The virtual time, in milliseconds, at which the function last blocked its node. */
  blockedMs: number
}

export interface WorkQueue {
  readonly name: string
  readonly cluster: string
  readonly node: number
  /** The node that its consumer is connected to. */
  readonly at: number
  mode: ConsumerMode
  /** Stops the consumer of this queue. */
  endConsumer(): Promise<void>
  startConsumer(): Promise<void>
}

/** An application that repeats one operation at a fixed interval. */
interface Program {
  readonly everySeconds: number
  readonly offset: number
  run(): Promise<unknown>
}

export interface Programs {
  readonly fabric: TestFabric
  /** Settings that apply from a node's next start, keyed by the node's index. */
  readonly changed: Map<number, SettingsInput>
  readonly services: readonly Service[]
  readonly queues: readonly WorkQueue[]
  /** The indices of the members of the coordination group. */
  readonly group: readonly number[]
  clusterOf(index: number): string
  nodesOf(cluster: string): readonly number[]
  /** Adds an application, and returns a function that stops it. */
  add(everySeconds: number, run: () => Promise<unknown>): () => void
  /** Runs the work that is due, and advances virtual time by one second. */
  second(): Promise<void>
}

const CLUSTERS = ['eu', 'us', 'ap', 'af']
const SERVICES = ['price.of', 'stock.of', 'pay', 'tax.of', 'image.resize', 'route.plan']
const QUEUES = ['orders', 'invoices', 'mails']
const PROGRAM_TOKEN = 'a-token-that-all-programs-know'
const TOKEN = 'a-token-that-all-nodes-know'
const BLOCK_MS = 2_500
const BLOCK_EVERY_MS = 8_000

export async function startPrograms(
  seed: number,
  { clusters: count, hasGroup, hasTokens, isGroupApart, nodes }: Place,
): Promise<Programs> {
  const names = CLUSTERS.slice(0, count)
  const sizes = Object.fromEntries(
    names.map((name, i) => [name, Math.floor(nodes / count) + (i < nodes % count ? 1 : 0)]),
  )
  const clusterOfNode = names.flatMap((name) =>
    Array.from({ length: sizes[name] ?? 0 }, () => name),
  )
  const group = hasGroup ? [0, 1, 2] : []
  const members = group.map(simUrl)
  const changed: Programs['changed'] = new Map()
  const topology = clusters(sizes)
  const connect: typeof connectWith = (dial, options) =>
    connectWith(dial, { ...options, ...(hasTokens && { authToken: PROGRAM_TOKEN }) })
  const deps = { connect }
  const fabric = await createFabric<Client>(deps, {
    nodes,
    seed,
    monitored: true,
    network: { codecSample: 0 },
    settings: (index) => ({
      peers: topology.seeds(index).map(simUrl),
      ...topology.settings?.(index),
      enableDefaultQueue: true,
      persistenceConfig: { mode: 'memory' },
      ...(group.includes(index) && { coordinationMembers: members }),
      ...(hasTokens && {
        authTokens: { programs: PROGRAM_TOKEN },
        peerAuthToken: TOKEN,
        peerAuthTokens: { fabric: TOKEN },
      }),
      ...changed.get(index),
    }),
  })
  const random = fabric.random('programs')
  const hosts = Array.from({ length: nodes }, (_, index) => index).filter(
    (index) => !isGroupApart || !group.includes(index),
  )
  const anyOf = <T>(list: readonly T[]): T => random.pick(list) as T
  const work: Program[] = []
  let seconds = 0

  function add(everySeconds: number, run: Program['run']): () => void {
    const program = { everySeconds, run, offset: random.int(everySeconds) }
    work.push(program)
    return () => work.splice(work.indexOf(program), 1)
  }

  const services = SERVICES.slice(0, 3 + random.int(4)).map((name, i): Service => {
    const at = anyOf(hosts)
    const service: Service = {
      name,
      nodes: i % 2 === 0 ? [at] : [...new Set([at, anyOf(hosts)])],
      mode: 'well',
      blockedMs: 0,
    }
    for (const index of service.nodes)
      fabric.register(index, name, () => serve(fabric, service, index))
    return service
  })
  await fabric.until(() => fabric.converged(), 20_000, 500)

  const nodesOf = (cluster: string) =>
    clusterOfNode.flatMap((name, index) => (name === cluster ? [index] : []))

  const queues: WorkQueue[] = []
  for (const name of QUEUES) {
    const host = anyOf(hosts)
    const cluster = clusterOfNode[host] as string
    const consumerAt = anyOf(hosts.filter((index) => clusterOfNode[index] === cluster))
    const queue = await startQueue(fabric, name, cluster, host, consumerAt)
    queues.push(queue)
    const sender = await fabric.client(anyOf(nodesOf(cluster)))
    add(1, () => sender.send(name, { no: seconds }))
  }
  for (let i = 0; i < 4; i++) {
    const caller = await fabric.client(random.int(nodes))
    let turn = i
    add(1, () => caller.call(services[turn++ % services.length]?.name ?? '', turn))
  }
  const reader = await fabric.client(random.int(nodes))
  await fabric.settle(reader.subscribe('news.#', () => {}))
  const writer = await fabric.client(random.int(nodes))
  add(2, () => writer.publish('news.today', { no: seconds }))

  return {
    fabric,
    changed,
    services,
    queues,
    group,
    clusterOf: (index) => clusterOfNode[index] as string,
    nodesOf,
    add,
    async second() {
      for (const { everySeconds, offset, run } of work)
        if (seconds % everySeconds === offset) run().catch(() => {})
      seconds++
      await fabric.advance(1_000)
    },
  }
}

/** Handles one call of a function according to its current mode. */
function serve(fabric: TestFabric, service: Service, index: number): unknown {
  const { timers } = fabric.env(index)
  if (service.mode === 'throws') throw new Error(`${service.name}: the card was declined`)
  if (service.mode === 'hangs') return new Promise(() => {})
  if (service.mode === 'blocks' && fabric.nowMs - service.blockedMs > BLOCK_EVERY_MS) {
    service.blockedMs = fabric.nowMs
    fabric.stall(index, BLOCK_MS)
    // The call completes when its node resumes.
    return new Promise((resolve) => timers.after(0, () => resolve('late')))
  }
  return 'done'
}

async function startQueue(
  fabric: TestFabric,
  name: string,
  cluster: string,
  node: number,
  at: number,
): Promise<WorkQueue> {
  const maker = await fabric.client(node)
  await fabric.settle(maker.call('queue_create', name))
  await maker.close()
  let consumer: { readonly client: Client; readonly stop: AbortController } | undefined
  const queue: WorkQueue = {
    name,
    cluster,
    node,
    at,
    mode: 'well',
    async startConsumer() {
      const client = await fabric.client(at)
      const stop = new AbortController()
      const handle = () => {
        if (queue.mode === 'throws') throw new Error('SMTP 550 mailbox unavailable')
        return queue.mode === 'hangs' ? new Promise(() => {}) : undefined
      }
      client.consume(name, handle, { concurrency: 4, signal: stop.signal, onError: () => {} })
      consumer = { client, stop }
    },
    async endConsumer() {
      consumer?.stop.abort()
      await fabric.settle(consumer?.client.close() ?? Promise.resolve())
      consumer = undefined
    },
  }
  await queue.startConsumer()
  return queue
}
