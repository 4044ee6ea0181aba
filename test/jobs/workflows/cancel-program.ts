/** The replica that cancels.long.test.ts runs. It reports what its steps do as lines of JSON. */
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode, type RunContext, type Step } from '../../../src/index.ts'
import { print } from './print-line.ts'

export interface CancelEvent {
  readonly what: 'began' | 'ended' | 'aborted' | 'cleaned' | 'hook'
  readonly run: string
  readonly pid: number
  /** Unix milliseconds. */
  readonly ms: number
}

const STEP_MS = 2_000
const report = (what: CancelEvent['what'], run: string) =>
  print(JSON.stringify({ what, run, pid: process.pid, ms: Date.now() }))

/** Works in steps until it is cancelled. */
async function work(run: RunContext): Promise<never> {
  async function step({ signal }: Step): Promise<void> {
    report('began', run.id)
    const ending = await sleep(STEP_MS, 'ended' as const, { signal }).catch(
      () => 'aborted' as const,
    )
    report(ending, run.id)
  }
  for (let round = 0; ; round++) {
    await run.step(`work-${round}`, step)
    if (round % 2 === 1) await run.sleep(`rest-${round}`, 300)
  }
}

async function cleanUp(run: RunContext): Promise<void> {
  await run.step('release', () => sleep(100))
  await run.step('notify', () => report('cleaned', run.id))
}

// The input ends when the test's process does.
process.stdin.resume().on('end', () => process.exit())
const node = await createNode(JSON.parse(process.env.SETTINGS ?? ''))
await node.start()
const options = {
  concurrency: 200,
  queue: {
    defaultVisibilityTimeoutSeconds: 10,
    retryBackoffSeconds: 0.5,
    retryBackoffMaxSeconds: 2,
  },
  onCancelled: ({ id }: { id: string }) => report('hook', id),
} as const
const child = node.workflow('child', (run) => work(run).finally(() => cleanUp(run)), options)
await child.ready
const parent = node.workflow(
  'parent',
  (run) =>
    run
      .race({
        own: work,
        first: (branch) => branch.child('first', 'child', null, { id: `${run.id}/first` }),
        second: (branch) => branch.child('second', 'child', null, { id: `${run.id}/second` }),
      })
      .finally(() => cleanUp(run)),
  options,
)
await parent.ready
// A process that is killed would not save its compiled code for the next one.
flushCompileCache()
print('ready')
