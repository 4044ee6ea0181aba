/**
 * The replica that rollouts.ts runs. Version 2 changes the way of paying behind `patched`. It
 * reports each event before it goes on, so a kill loses none.
 */
import { randomUUID } from 'node:crypto'
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode, type RunContext, type SettingsInput } from '../../../../src/index.ts'
import { print } from '../print-line.ts'

export interface Setup {
  readonly settings: SettingsInput
  readonly version: 1 | 2
}

export interface Subscription {
  readonly month: number
  readonly lastMonth: number
  /** The step before which the first month waits for the signal `go`. */
  readonly gate: 'payment' | 'receipt' | null
}

export interface StepEvent {
  /** `ran`: the step's function has begun. `got`: the workflow has received the stored result. */
  readonly what: 'ran' | 'got'
  readonly run: string
  readonly month: number
  readonly step: string
  /** Each execution of a step makes a new result. */
  readonly result: string
  readonly idempotencyKey?: string | undefined
  readonly version: 1 | 2
  /** All processes of a machine share this clock. */
  readonly ms: number
}

export interface TickEvent {
  readonly what: 'tick'
  readonly run: string
  readonly dueMs: number
}

const STEP_MS = 100
const SLEEP_MS = 300
const { settings, version }: Setup = JSON.parse(process.env.SETUP ?? '')

async function bill(run: RunContext, input: Subscription) {
  const { gate, lastMonth, month } = input
  async function perform(step: string): Promise<void> {
    function report(what: StepEvent['what'], result: string, idempotencyKey?: string): void {
      const ms = Number(process.hrtime.bigint()) / 1e6
      print(JSON.stringify({ what, run: run.id, month, step, result, idempotencyKey, version, ms }))
    }
    const stored = await run.step(step, ({ idempotencyKey }) => {
      const result = randomUUID()
      report('ran', result, idempotencyKey)
      return sleep(STEP_MS, result)
    })
    report('got', stored)
  }

  await perform('invoice')
  if (gate === 'payment') await run.waitFor('go')
  if (version === 2 && run.patched('pay in two steps')) {
    await perform('authorize')
    await run.sleep('clearing', SLEEP_MS)
    await perform('capture')
  } else await perform('charge')
  await (gate === 'receipt' ? run.waitFor('go') : run.sleep('pause', SLEEP_MS))
  await perform('receipt')
  return month === lastMonth
    ? month
    : run.continueAsNew({ month: month + 1, lastMonth, gate: null })
}

// The input ends when the test's process does.
process.stdin.on('end', () => process.exit()).resume()
process.stdin.unref()
const node = await createNode(settings)
node.stopOnSignals()
await node.start()
const queue = { defaultVisibilityTimeoutSeconds: 5 }
await node.workflow('bill', bill, { concurrency: 30, queue }).ready
await node.workflow(
  'tick',
  ({ id, scheduledFor }) =>
    print(JSON.stringify({ what: 'tick', run: id, dueMs: Number(scheduledFor) })),
  { queue },
).ready
await node.workflows.schedule('tick', 'each second', { cron: '* * * * * *' })
// A process that is killed would not save its compiled code for the next one.
flushCompileCache()
print('ready')
