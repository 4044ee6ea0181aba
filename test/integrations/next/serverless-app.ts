/**
 * One instance of a serverless application: the tutorial's workflow, and orders with sleeps,
 * signals, children, a limit and a schedule. serverless-host.ts sends it requests.
 */
import { randomUUID } from 'node:crypto'
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Step } from '../../../src/index.ts'
import { createNextNode } from '../../../src/next.ts'
import { after, serve } from './serverless-instance.ts'

const { DATABASE_URL: databaseUrl, EFFECTS = '', FOR_MS, SECRET: secret } = process.env
const tutorial = '../../../examples/nextjs/workflows/report.ts'
const { defineReport } = await import(tutorial)
const options = { concurrency: 50, queue: { defaultVisibilityTimeoutSeconds: 15 } }

/** Notes an attempt in a file. Its result says which attempt was stored. */
function effect({ idempotencyKey }: Step): string {
  const line = `${idempotencyKey}\t${randomUUID()}`
  appendFileSync(EFFECTS, `${line}\n`)
  return line
}

const mpreg = createNextNode({
  databaseUrl,
  serverless: { after, secret, forMs: Number(FOR_MS) },
  authenticate: ({ cookies: { user } }) =>
    user ? { id: user, call: ['report.start', 'shop.*'], jobs: ['workflow.*'] } : undefined,
  setup(node) {
    defineReport(node)
    const limit = { name: 'carrier', concurrency: 20 }
    node.workflow('ship', (run) => run.step('book', effect, { limit }), options)
    node.workflow('tick', (run) => run.step('tick', effect), options)
    node.workflow('broken', () => Promise.reject(new Error('the password is hunter2')), {
      onError() {},
    })
    node.workflow(
      'order',
      async (run) => {
        const charged = await run.step('charge', effect)
        await run.sleep('cool-off', 1_500)
        await run.waitFor('approve')
        const shipped = await run.child('ship', 'ship', null)
        const printed = await run.step('print-label', async (step) => {
          const slow = `${EFFECTS}.slow`
          await sleep(existsSync(slow) ? Number(readFileSync(slow, 'utf8')) : 10)
          return effect(step)
        })
        return [charged, shipped, printed]
      },
      options,
    )
    node.register('shop.order', async (ids: string[]) => {
      await Promise.all(ids.map((id) => node.workflows.start('order', null, { id })))
    })
    node.register('shop.approve', async (ids: string[]) => {
      await Promise.all(
        ids.map((id) => node.workflows.get('order', id).signal('approve', null, { id })),
      )
    })
    node.register('shop.open', () =>
      node.workflows.schedule('tick', 'often', { cron: '*/5 * * * * *' }),
    )
    node.register(
      'shop.break',
      async () => (await node.workflows.start('broken', null, { user: 'ada' })).id,
    )
    node.register('price', () => 7)
    node.workflow('quote', (run) => run.call('ask', 'price'))
    node.register('shop.quote', async () => (await node.workflows.start('quote', null)).result())
    node.register('shop.announce', () => node.publish('news', 1))
  },
})

serve(mpreg.handlers.POST)
