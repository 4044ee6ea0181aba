/**
 * An MPREG node with queues that are stored in memory, in a file or in PostgreSQL. It runs from
 * this checkout or from another one.
 */

import { memoryOperations } from '../memory.ts'
import { createBenchNode, loadCheckout, type NodeVariant } from '../node.ts'
import { type ConsumeInput, QUEUE_OPTIONS, queueFor } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

export interface QueueNodeInput extends NodeVariant {
  /** The storage settings, or null to keep the queues in memory. */
  readonly persistenceConfig: Readonly<Record<string, unknown>> | null
  readonly inFlight: readonly number[]
}

const { inFlight, persistenceConfig, ...variant } = roleInput<QueueNodeInput>()
// The sources are loaded first, so that their import does not count as a part of the start.
await loadCheckout(variant)
const beganMs = performance.now()
const node = await createBenchNode(persistenceConfig === null ? {} : { persistenceConfig }, variant)
node.register('bench.echo', (text: string) => text)
await node.start()
for (const each of inFlight) await node.declareQueue(queueFor(each), QUEUE_OPTIONS)
const startMs = performance.now() - beganMs
const { queues } = node
if (queues === undefined) throw new Error('the node has no queues')
const { sendAnywhere } = queues

/** The number of messages that `fill` sends concurrently. */
const LANES = 1_000

const operations = {
  url: () => node.endpoints.find((url) => url.startsWith('ws:')) as string,
  /** Returns the time from the call of `createNode` until the node was serving. */
  startMs: () => startMs,
  purge: ({ inFlight: each }: ConsumeInput) => queues.get(queueFor(each))?.purge(),
  /** Sends messages to the queue from inside the node's process. */
  async fill({
    count,
    inFlight: each,
    message,
  }: ConsumeInput & { readonly count: number; readonly message: object }): Promise<void> {
    let left = count
    async function lane(): Promise<void> {
      while (left-- > 0) {
        const { error_message: problem, success } = await sendAnywhere(queueFor(each), message, {
          topic: 'bench',
        })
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
