/**
 * Three replicas of the same functions and one caller, on each system that `balancing` compares.
 */
import { connect as connectNats } from '@nats-io/transport-node'
import { connectCluster, type Node } from '../src/index.ts'
import { freePorts } from '../src/tools/testing/free-ports.ts'
import { waitUntil } from '../src/tools/testing/index.ts'
import { createBroker } from './moleculer.ts'
import { startNatsBroker } from './nats.ts'
import { createBenchNode } from './node.ts'

export const REPLICAS = [0, 1, 2] as const

export interface Service {
  readonly functions: readonly string[]
  run(fun: string, replica: number): Promise<void>
}

export interface Caller {
  call(fun: string): Promise<unknown>
  stop(): Promise<void>
}

/** Resolves with undefined if the system is not installed. */
type Start = (service: Service) => Promise<Caller | undefined>

export const systems: Readonly<Record<string, Start>> = {
  'MPREG node': async (service) => {
    const replicas = await startReplicas(service)
    const front = await startNode(replicas)
    await waitUntil('all replicas are linked', () => front.listPeers().length === REPLICAS.length)
    return { call: (fun) => front.call(fun), stop: () => stopAll([front, ...replicas]) }
  },
  'MPREG connectCluster': async (service) => {
    const replicas = await startReplicas(service)
    await waitUntil('the replicas are linked', () =>
      replicas.every((one) => one.listPeers().length === REPLICAS.length - 1),
    )
    const client = await connectCluster({ seeds: replicas.map(({ url }) => url) })
    return {
      call: (fun) => client.call(fun),
      stop: () => client.close().then(() => stopAll(replicas)),
    }
  },
  Moleculer: startMoleculer,
  'NATS queue group': startNats,
}

async function startNode(others: readonly Node[]): Promise<Node> {
  const node = await createBenchNode({ peers: others.map(({ url }) => url) })
  await node.start()
  return node
}

async function startReplicas({ functions, run }: Service): Promise<Node[]> {
  const nodes: Node[] = []
  for (const replica of REPLICAS) {
    const node = await startNode(nodes)
    for (const fun of functions) node.register(fun, () => run(fun, replica))
    nodes.push(node)
  }
  return nodes
}

async function stopAll(parts: readonly { stop(): Promise<unknown> }[]): Promise<void> {
  await Promise.all(parts.map((part) => part.stop()))
}

async function startMoleculer({ functions, run }: Service): Promise<Caller> {
  const ports = await freePorts(REPLICAS.length + 1)
  const urls = ports.map((port, index) => `127.0.0.1:${port}/node-${index}`)
  const brokers = ports.map((port, index) => createBroker({ nodeId: `node-${index}`, port, urls }))
  for (const replica of REPLICAS) {
    const actions = Object.fromEntries(functions.map((fun) => [fun, () => run(fun, replica)]))
    brokers[replica]?.createService({ name: 'bench', actions })
  }
  await Promise.all(brokers.map((broker) => broker.start()))
  const front = brokers.at(-1) as (typeof brokers)[number]
  const known = () =>
    front.registry.getServiceList({ onlyAvailable: true }).filter(({ name }) => name === 'bench')
  await waitUntil('all replicas are known', () => known().length === REPLICAS.length, 60_000)
  return { call: (fun) => front.call(`bench.${fun}`), stop: () => stopAll(brokers) }
}

async function startNats({ functions, run }: Service): Promise<Caller | undefined> {
  const broker = await startNatsBroker()
  if (broker === undefined) return undefined
  const front = await connectNats({ servers: broker.url })
  const connections = [front]
  for (const replica of REPLICAS) {
    const connection = await connectNats({ servers: broker.url })
    connections.push(connection)
    for (const fun of functions) {
      connection.subscribe(fun, {
        queue: 'replicas',
        callback(_error, message) {
          run(fun, replica).then(
            () => message.respond('ok'),
            () => message.respond('failed'),
          )
        },
      })
    }
    await connection.flush()
  }
  return {
    call: (fun) => front.request(fun, '', { timeout: 10_000 }),
    stop: () => Promise.all(connections.map((one) => one.close())).then(() => broker.stop()),
  }
}
