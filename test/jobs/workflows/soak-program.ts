/**
 * The replica that kills.long.test.ts runs. It reports what it does as lines of JSON, which are
 * written before it goes on, so a kill loses none.
 */
import { randomUUID } from 'node:crypto'
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode } from '../../../src/index.ts'
import { print } from './print-line.ts'

export interface StepEvent {
  /** `ran`: the step's function has begun. `got`: the workflow has received the stored result. */
  readonly what: 'ran' | 'got'
  readonly run: string
  readonly step: string
  /** The result of the step. Each execution of a step makes a new one. */
  readonly result: string
  /** When this replay of the workflow began. */
  readonly replayMs: number
  readonly release: number
}

export interface Outcome {
  readonly results: Readonly<Record<string, string>>
  readonly signal: unknown
  readonly release: number
}

const STEP_MS = 100
const SLEEP_MS = 1_000
const release = Number(process.env.RELEASE)

// The input ends when the test's process does.
process.stdin.resume().on('end', () => process.exit())
const node = await createNode(JSON.parse(process.env.SETTINGS ?? ''))
await node.start()
node.workflow(
  'order',
  async (run): Promise<Outcome> => {
    const replayMs = Number(process.hrtime.bigint()) / 1e6
    const results: Record<string, string> = {}
    async function perform(step: string): Promise<void> {
      const report = (what: StepEvent['what'], result: string) =>
        print(JSON.stringify({ what, run: run.id, step, result, replayMs, release }))
      const stored = await run.step(step, () => {
        const result = randomUUID()
        report('ran', result)
        return sleep(STEP_MS, result)
      })
      report('got', stored)
      results[step] = stored
    }

    await perform('reserve')
    if (release === 2) await perform('audit')
    await run.sleep('pause', SLEEP_MS)
    await Promise.all([perform('pack'), perform('label')])
    // The wait has no timeout, so a lost signal leaves its run unfinished.
    const signal = await run.waitFor('paid')
    await perform('ship')
    return { results, signal, release }
  },
  { concurrency: 50, queue: { defaultVisibilityTimeoutSeconds: 10 } },
)
// A process that is killed would not save its compiled code for the next one.
flushCompileCache()
print('ready')
