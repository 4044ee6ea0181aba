/** An MPREG node that sends events, and also works on the runs that they concern. */
import { setTimeout as sleep } from 'node:timers/promises'
import { createBenchNode } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'
import type { WorkflowStorage } from './workflow-node.ts'

const IN_FLIGHT = 64

const node = await createBenchNode(roleInput<WorkflowStorage>(), {})
const { events } = node
await node.start()
let [finished, opened, filled, next] = [0, 0, 0, 0]
const concurrency = IN_FLIGHT
await node.workflow('welcome', (run) => run.step('mail', () => ++finished), {
  concurrency,
  on: 'created',
}).ready
await node.workflow(
  'cart',
  async (run) => {
    opened++
    await run.waitFor('changed')
    finished++
  },
  { concurrency, on: { event: 'opened', key: 'id' }, receives: 'changed' },
).ready

async function repeat(count: number, send: () => Promise<unknown>): Promise<void> {
  let left = count
  async function loop(): Promise<void> {
    while (left-- > 0) await send()
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, loop))
}

const SENDS = {
  start: () => node.workflows.start('welcome', { id: 1 }),
  event: () => events.send('created', { id: 1 }),
  signal: () => events.send('changed', { id: next++ }),
}

const operations = {
  /** Returns the runs per second. The clock runs until the last of them has done its work. */
  async rate({
    count,
    way,
  }: {
    readonly count: number
    readonly way: keyof typeof SENDS
  }): Promise<number> {
    const [startedMs, wanted] = [performance.now(), finished + count]
    await repeat(count, SENDS[way])
    while (finished < wanted) await sleep(2)
    return (count * 1000) / (performance.now() - startedMs)
  },
  /** Opens this many runs, each with a key of its own. */
  async fill(count: number): Promise<void> {
    await repeat(count, () => events.send('opened', { id: filled++ }))
    while (opened < filled) await sleep(50)
  },
}
export type EventNode = typeof operations
serveRole(operations)
