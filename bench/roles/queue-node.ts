/**
 * Our node with queues, of this checkout or another one: kept in memory, in a file, or in
 * PostgreSQL.
 */

import { memoryOperations } from '../memory.ts'
import { type ConsumeInput, NODE_SETTINGS, queueFor } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

export interface QueueNodeInput {
  /** The folder whose sources run. */
  readonly checkout: string
  /** Null: in memory. */
  readonly persistenceConfig: Readonly<Record<string, unknown>> | null
  readonly inFlight: readonly number[]
}

const { checkout, inFlight, persistenceConfig } = roleInput<QueueNodeInput>()
const { createNode } = (await import(
  `${checkout}/src/node/index.ts`
)) as typeof import('../../src/node/index.ts')
const beganMs = performance.now()
const node = await createNode({
  ...NODE_SETTINGS,
  ...(persistenceConfig && { persistenceConfig }),
})
node.register('bench.echo', (text: string) => text)
await node.start()
const startMs = performance.now() - beganMs
const { queues } = node
if (queues === undefined) throw new Error('the node has no queues')
const { durable } = queues
const config = { max_size: 10_000_000 }
for (const each of inFlight) {
  if (persistenceConfig === null) queues.create(queueFor(each), config)
  else await durable.create(queueFor(each), config)
}

/** So many messages are sent together. */
const LANES = 1_000

const operations = {
  url: () => node.endpoints.find((url) => url.startsWith('ws:')) as string,
  /** From `createNode` until it serves. */
  startMs: () => startMs,
  purge: ({ inFlight: each }: ConsumeInput) => queues.get(queueFor(each))?.purge(),
  /** Sends messages to the queue from within. */
  async fill({
    count,
    inFlight: each,
    message,
  }: ConsumeInput & { readonly count: number; readonly message: object }): Promise<void> {
    let left = count
    async function lane(): Promise<void> {
      while (left-- > 0) {
        const { error_message: problem, success } = await durable.send(
          queueFor(each),
          'bench',
          message,
        )
        if (!success) throw new Error(problem ?? 'refused')
      }
    }
    await Promise.all(Array.from({ length: LANES }, lane))
  },
  end: () => node.stop(),
  ...memoryOperations,
}
export type QueueNode = typeof operations
serveRole(operations)
