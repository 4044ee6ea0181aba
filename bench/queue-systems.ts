/** A queue under load, with a producer and a consumer that each run in their own process. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { root } from '../scripts/bootstrap.mjs'
import { startNatsBroker } from './nats.ts'
import type { NodeVariant } from './node.ts'
import { type Consumers, IN_FLIGHT, type Producer, type SendInput } from './queue-load.ts'
import { startRedis } from './redis.ts'
import { type Role, startRole } from './role.ts'
import type { QueueNode, QueueNodeInput } from './roles/queue-node.ts'
import type { QueueClientInput } from './roles/queue-producer.ts'

export interface QueueSystem {
  /**
   * Returns the number of messages per second that were sent, received and acknowledged, timed from
   * the first call to the last acknowledgement.
   */
  through(input: SendInput): Promise<number>
  readonly clients: readonly [producer: Role<Producer>, consumer: Role<Consumers>]
  stop(): Promise<void>
}

export interface QueueNodeSystem extends QueueSystem {
  readonly node: Role<QueueNode>
  readonly url: string
}

export function role(name: string): URL {
  return new URL(`./roles/${name}.ts`, import.meta.url)
}

/** Creates a temporary folder for one run. */
export function makeFolder(): { readonly folder: string; remove(): void } {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-bench-'))
  return { folder, remove: () => rmSync(folder, { recursive: true, force: true }) }
}

async function startClients(
  names: readonly [producer: string, consumer: string],
  input: object,
  stopServer: () => Promise<void>,
): Promise<QueueSystem> {
  // Start the consumer first, because it creates the queues in systems that leave this to clients.
  const consumer = await startRole<Consumers>(role(names[1]), { ...input, side: 'consumer' })
  const producer = await startRole<Producer>(role(names[0]), { ...input, side: 'producer' })
  return {
    clients: [producer, consumer],
    async through(load) {
      await consumer.ask('begin', load)
      const startedMs = performance.now()
      const count = await producer.ask('send', load)
      await consumer.ask('finish', { count })
      return (count / (performance.now() - startedMs)) * 1000
    },
    async stop() {
      await producer.stop()
      await consumer.stop()
      await stopServer()
    },
  }
}

/** @param persistenceConfig Pass null to keep messages in memory. */
export async function startQueueNode(
  persistenceConfig: QueueNodeInput['persistenceConfig'],
  { checkout = root, monitored }: NodeVariant = {},
): Promise<QueueNodeSystem> {
  const node = await startRole<QueueNode>(role('queue-node'), {
    checkout,
    monitored,
    persistenceConfig,
    inFlight: IN_FLIGHT,
  } satisfies QueueNodeInput)
  const url = await node.ask('url', undefined)
  const clients = await startClients(
    ['queue-producer', 'queue-consumer'],
    { checkout, url } satisfies QueueClientInput,
    () => node.stop(),
  )
  return { ...clients, node, url }
}

export async function startSqliteNode(
  sqliteSynchronous: 'NORMAL' | 'FULL',
  variant?: NodeVariant,
): Promise<QueueNodeSystem> {
  const { folder, remove } = makeFolder()
  const system = await startQueueNode(
    { mode: 'sqlite', dataDir: folder, sqliteSynchronous },
    variant,
  )
  return {
    ...system,
    async stop() {
      await system.stop()
      remove()
    },
  }
}

/** Returns undefined if Redis is not installed. */
export async function startBullMq(
  appendFsync: 'everysec' | 'always',
): Promise<QueueSystem | undefined> {
  const redis = await startRedis(appendFsync)
  return (
    redis &&
    startClients(['bullmq-producer', 'bullmq-consumer'], { port: redis.port }, () => redis.stop())
  )
}

/** Returns undefined if NATS is not installed. */
export async function startJetStream(): Promise<QueueSystem | undefined> {
  const { folder, remove } = makeFolder()
  const broker = await startNatsBroker(['--jetstream', '--store_dir', folder])
  if (broker === undefined) {
    remove()
    return undefined
  }
  return startClients(['jetstream-producer', 'jetstream-consumer'], { url: broker.url }, () =>
    broker.stop().then(remove),
  )
}
