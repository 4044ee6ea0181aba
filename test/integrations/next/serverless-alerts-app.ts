/** An instance whose only step has the fault that the variable FAULT names, if any. */
import { setTimeout as sleep } from 'node:timers/promises'
import { createNextNode } from '../../../src/next.ts'
import { after, serve } from './serverless-instance.ts'

const { CLUSTER, DATABASE_URL, FAULT, FOR_MS, HOOK, SECRET } = process.env

async function charge(): Promise<void> {
  if (FAULT === 'fails') throw new Error('the account is suspended')
  if (FAULT === 'lasts') await sleep(45_000)
  if (FAULT === 'crashes') process.kill(process.pid, 'SIGKILL')
}

const mpreg = createNextNode({
  databaseUrl: DATABASE_URL,
  settings: {
    clusterId: CLUSTER,
    alerting: {
      channels: [{ channelId: 'ops', backend: 'webhook', config: { webhookUrl: HOOK } }],
      routingRules: [{ ruleId: 'all', targetChannels: ['ops'] }],
    },
  },
  serverless: { after, secret: SECRET, healthSecret: 'of-the-monitor', forMs: Number(FOR_MS) },
  setup(node) {
    node.workflow('invoice', (run) => run.step('charge', charge), { onError() {} })
  },
})

serve(mpreg.handlers.POST)
