/** The value that the cases hand over, and the functions, consumers and workflows that get it. */
import { defineContract, type Node, type QueuedMessage } from '../../../src/index.ts'

export interface Sample {
  to: string
  /** It is beyond 2^53, and must not arrive as a `bigint`. */
  joules: number
  items: { count: number }[]
}

export const sample = (): Sample => ({ to: 'ada', joules: 2.5e18, items: [{ count: 1 }] })

export function spoil(value: unknown): void {
  const { items } = Object.assign(value as Sample, { to: 'eve' })
  for (const item of items) item.count = 2
  items.push({ count: 3 })
}

/** Calls a method with a value and headers, and changes both as soon as it has returned. */
export function hand<T>(method: (value: Sample, headers: { to: string }) => T): T {
  const [value, headers] = [sample(), { to: 'ada' }]
  const outcome = method(value, headers)
  spoil(value)
  headers.to = 'eve'
  return outcome
}

/** Returns a value that the next microtask changes, as other work of the application may. */
export function fleeting(): Sample {
  const value = sample()
  queueMicrotask(() => spoil(value))
  return value
}

/** Returns the payload, with a header that has arrived changed in place of its own field. */
export function withHeaders({
  headers,
  payload,
}: {
  readonly headers: Readonly<Record<string, unknown>> | null
  readonly payload: unknown
}): unknown {
  return { ...(payload as Sample), ...(headers?.to === 'eve' && { to: 'a changed header' }) }
}

/** An asynchronous schema makes every method wait before it sends. */
const slow = {
  '~standard': { version: 1, vendor: 'test', validate: async (value: unknown) => ({ value }) },
} as const
const ofQueue = { payload: slow, result: slow, output: slow, progress: slow }
const ofWorkflow = {
  input: slow,
  result: slow,
  output: slow,
  progress: slow,
  signals: { go: slow },
  requests: { ask: { input: slow, result: slow } },
}

export const SLOW_CONTRACT = defineContract({
  functions: { mirror: { params: [slow], returns: slow }, fleeting: { params: [], returns: slow } },
  events: { said: slow },
  topics: { 'news.*': slow, question: slow },
  queues: { echo: ofQueue, inside: ofQueue, parked: slow },
  workflows: { echo: ofWorkflow, headers: ofWorkflow, inside: ofWorkflow, waiting: ofWorkflow },
})

/** The code that the next message of the queue `inside`, or run of that workflow, executes. */
export const inside: { work: (context: never, input: never) => unknown } = { work() {} }

export async function addReceivers(node: Node): Promise<void> {
  node.register('mirror', async (value: unknown) => {
    await Promise.resolve()
    return value
  })
  node.register('fleeting', fleeting)
  node.register('inside', (call: never) => inside.work(call, undefined as never), {
    withCall: true,
  })
  node.subscribe('question', (message) => {
    node.publish(String(message.headers.reply_to), withHeaders(message))
  })
  for (const queue of ['echo', 'inside', 'parked', 'workflow.headers'])
    await node.declareQueue(queue)
  node.consume('echo', withHeaders)
  // A run cannot read its headers, so an ordinary consumer takes the place of this workflow.
  node.consume('workflow.headers', withHeaders)
  node.consume('inside', (message: QueuedMessage) =>
    inside.work(message as never, undefined as never),
  )
  await node.workflow('echo', (run, input) => run.step('echo', () => input), { on: 'said' }).ready
  await node.workflow('waiting', (run) => run.waitFor('go')).ready
  await node.workflow('inside', (run, input) => inside.work(run as never, input as never)).ready
}
