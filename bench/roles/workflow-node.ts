/** An MPREG node that starts workflows and also works on them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { memoryOperations } from '../memory.ts'
import { createBenchNode, loadCheckout, type NodeVariant } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'
import { STEP_RESULT, workflowLoad } from '../workflow-load.ts'

export type WorkflowStorage =
  | { readonly databaseUrl: string }
  | { readonly persistenceConfig: { readonly mode: 'sqlite'; readonly dataDir: string } }

interface Steps {
  readonly steps: number
  /** The length of a sleep after each step. By default there is none. */
  readonly sleepMs?: number | undefined
}

const CONCURRENCY = 64
const MONTH_MS = 30 * 86_400_000
/** The number of runs that `fill` starts concurrently. */
const LANES = 500

const { checkout, encrypted, monitored, ...storage } = roleInput<WorkflowStorage & NodeVariant>()
// The sources are loaded first, so that their import does not count as a part of the start.
await loadCheckout({ checkout })
const beganMs = performance.now()
const node = await createBenchNode(storage, { checkout, encrypted, monitored })
await node.start()
let waits = 0
const workers = [
  node.workflow(
    'steps',
    async (run, { sleepMs, steps }: Steps) => {
      for (let step = 0; step < steps; step++) {
        await run.step(`step-${step}`, () => STEP_RESULT)
        if (sleepMs !== undefined) await run.sleep(`sleep-${step}`, sleepMs)
      }
      return steps
    },
    { concurrency: CONCURRENCY },
  ),
  node.workflow(
    'waiting',
    async (run, number: number) => {
      await run.step('first', () => STEP_RESULT)
      waits++
      if (number % 3 === 0) await run.waitFor('go')
      else if (number % 3 === 1) await run.waitFor('go', { timeoutMs: MONTH_MS })
      else await run.sleep('month', MONTH_MS)
      return number
    },
    { concurrency: LANES },
  ),
]
await Promise.all(workers.map(({ ready }) => ready))
const startMs = performance.now() - beganMs

const runSteps = async (input: Steps) =>
  Number(await (await node.workflows.start('steps', input)).result())

const operations = {
  ...workflowLoad((steps) => runSteps({ steps })),
  /** Returns the time from the call of `createNode` until the workflows were defined. */
  startMs: () => startMs,
  /**
   * Returns the time and this process's processor time for each step of one run, without sleeps.
   */
  async stepCost(input: Steps): Promise<{ readonly ms: number; readonly processorMs: number }> {
    const [startedMs, before] = [performance.now(), process.cpuUsage()]
    await runSteps(input)
    const { system, user } = process.cpuUsage(before)
    return {
      ms: (performance.now() - startedMs) / input.steps - (input.sleepMs ?? 0),
      processorMs: (system + user) / 1000 / input.steps,
    }
  },
  /** Starts runs, and resolves when all of them have reached their wait. */
  async fill(count: number): Promise<void> {
    let next = 0
    async function lane(): Promise<void> {
      while (next < count) {
        const number = next++
        await node.workflows.start('waiting', number, { id: `run-${number}` })
      }
    }
    await Promise.all(Array.from({ length: LANES }, lane))
    while (waits < count) await sleep(50)
  },
  /** Ends a waiting run with its signal, and returns how many runs this process has woken. */
  async wake(number: number): Promise<number> {
    const run = node.workflows.get('waiting', `run-${number}`)
    await run.signal('go', null)
    await run.result()
    return waits
  },
  async end(): Promise<void> {
    await Promise.all(workers.map((worker) => worker.stop()))
    await node.stop()
  },
  ...memoryOperations,
}
export type WorkflowNode = typeof operations
serveRole(operations)
