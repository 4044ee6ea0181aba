/** Three replicas behind a round-robin load balancer, and a random load whose outcome is known. */
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import * as fc from 'fast-check'
import { createNode, type Node } from '../../../src/index.ts'
import { OPERATOR } from '../monitoring/job-browser.ts'

/** What becomes of a job of the queue `mails`, or of a run of the workflow `order`. */
const MAILS = ['sent', 'bounced', 'refused', 'held', 'later'] as const
const ORDERS = ['done', 'declined', 'approval', 'asleep', 'parent', 'busy'] as const

export type Load = Record<(typeof MAILS)[number] | (typeof ORDERS)[number], number>

export async function randomLoad(seed: number): Promise<Load> {
  const counts = [...MAILS, ...ORDERS].map((fate) => [fate, fc.integer({ min: 2, max: 6 })])
  return (await fc.sample(fc.record(Object.fromEntries(counts)), { seed, numRuns: 1 }))[0] as Load
}

/** @param held The work that stays in flight ends when this resolves. */
export async function startReplica(databaseUrl: string, held: Promise<void>): Promise<Node> {
  const node = await createNode({
    ...{ databaseUrl, clusterId: 'shop', host: '127.0.0.1', logLevel: 'CRITICAL' },
    ...{ release: '2026.12.4', mgmtEnabled: true, monitoringToken: OPERATOR },
    monitoringLocalAccess: false,
  })
  await node.start()

  const options = { concurrency: 20, onError: () => {} }
  await node.declareQueue('mails', { maxRetries: 0 })
  await node.declareQueue('labels')
  node.consume(
    'mails',
    async ({ messageId: id, payload: fate }) => {
      if (fate === 'held') await held
      else if (fate !== 'sent') throw new Error(`the mail was ${fate}: ${id}`)
    },
    options,
  )
  await node.workflow(
    'order',
    async (run, { fate }: { fate: string }) => {
      await run.step('charge', () => chargeCard(fate), { retries: 0 })
      if (fate === 'approval') return run.waitFor('approved')
      if (fate === 'asleep') await run.sleep('cool off', 86_400_000)
      if (fate === 'parent') await run.job('print', 'labels', {})
      if (fate === 'busy') await run.step('pack', () => held)
      return 'shipped'
    },
    // A test retries a run that it has cancelled, which a cleanup would forbid.
    { ...options, queue: { unwindCancelledJobs: false } },
  ).ready
  return node
}

function chargeCard(fate: string): string {
  if (fate === 'declined') throw new Error('the card was declined')
  return 'paid'
}

/** Submits the load through the replicas in turn. The id of each job is `FATE-NUMBER`. */
export async function applyLoad(replicas: readonly Node[], load: Load): Promise<void> {
  let turn = 0
  const next = () => replicas[turn++ % replicas.length] as Node
  const idsOf = (fate: keyof Load) => Array.from({ length: load[fate] }, (_, at) => `${fate}-${at}`)
  for (const fate of MAILS)
    for (const messageId of idsOf(fate))
      await next().submit('mails', fate, { messageId, delaySeconds: fate === 'later' ? 3_600 : 0 })
  for (const fate of ORDERS)
    for (const id of idsOf(fate)) await next().workflows.start('order', { fate }, { id })
}

/** Sends each request to the next replica in the list, which may change. */
export async function startBalancer(replicas: readonly Node[]) {
  let turn = 0
  const server = createServer((asked, answer) => {
    const { headers, method, url } = asked
    const target = `${replicas[turn++ % replicas.length]?.monitoringUrl}${url}`
    const forwarded = request(target, { headers, method, agent: false }, (given) =>
      given.pipe(answer.writeHead(given.statusCode ?? 502, given.headers)),
    )
    answer.on('close', () => forwarded.destroy())
    asked.pipe(forwarded.on('error', () => answer.destroy()))
  })
  // Playwright reuses an idle connection without retrying, so closing one can reset a request.
  server.keepAliveTimeout = 0
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => server.close().closeAllConnections(),
  }
}
