/** One instance of a serverless application whose triggers differ from one deploy to the next. */
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNextNode } from '../../../src/next.ts'
import { after, serve } from './serverless-instance.ts'

const { DATABASE_URL: databaseUrl, EFFECTS = '', EVENTS = '', FOR_MS, SECRET: secret } = process.env
const { VERCEL_ENV } = process.env

const mpreg = createNextNode({
  databaseUrl,
  serverless: { after, secret, forMs: Number(FOR_MS) },
  authenticate: () => ({ id: 'ada', call: ['shop.*'] }),
  setup(node) {
    node.workflow(
      'notify',
      (run, id: string) =>
        run.step('mail', async ({ idempotencyKey }) => {
          await sleep(50)
          appendFileSync(EFFECTS, `${id}\t${idempotencyKey}\t${VERCEL_ENV}\n`)
        }),
      { on: EVENTS.split(','), queue: { defaultVisibilityTimeoutSeconds: 10 } },
    )
    node.register('shop.emit', async (events: [name: string, id: string][]) => {
      await Promise.all(events.map(([name, id]) => node.events.send(name, id, { id })))
    })
    node.register('shop.notify', async (id: string) => {
      await node.workflows.start('notify', id, { id })
    })
    node.register('shop.look', () => node.job('workflow.notify', 'unknown').status())
  },
})

serve(mpreg.handlers.POST)
