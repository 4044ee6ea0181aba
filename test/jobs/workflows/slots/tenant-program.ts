/**
 * The replica that kills.ts runs. It reports each event before it goes on, so a kill loses none.
 */
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode } from '../../../../src/index.ts'
import { print } from '../print-line.ts'

export interface TenantEvent {
  readonly what: 'open' | 'plan' | 'reply' | 'close'
  readonly run: string
  readonly pid: number
  readonly tenant: string
  /** All processes of a machine share this clock. */
  readonly ms: number
}

// The input ends when the test's process does.
process.stdin.resume().on('end', () => process.exit())
const { maxOpenPerKey, perSecond, settings } = JSON.parse(process.env.SETUP ?? '')
const node = await createNode(settings)
await node.start()
await node.workflow(
  'answer',
  async (run, { isProbe, tenant }: { isProbe: boolean; tenant: string }) => {
    const report = (what: TenantEvent['what']) =>
      print(
        JSON.stringify({
          what,
          run: run.id,
          pid: process.pid,
          tenant,
          ms: Number(process.hrtime.bigint()) / 1e6,
        }),
      )
    function mockModel(what: 'plan' | 'reply'): Promise<void> {
      report(what)
      return sleep(100)
    }
    const options = { limit: { name: 'model', perSecond } }
    try {
      await run.step('open', () => report('open'))
      if (isProbe) await run.waitFor('never')
      await run.step('plan', () => mockModel('plan'), options)
      await run.sleep('tool', 300)
      await run.step('reply', () => mockModel('reply'), options)
    } finally {
      await run.shield((own) => own.step('close', () => report('close')))
    }
  },
  {
    concurrency: 20,
    queue: { maxOpenPerKey, defaultVisibilityTimeoutSeconds: 5 },
  },
).ready
// A process that is killed would not save its compiled code for the next one.
flushCompileCache()
print('ready')
