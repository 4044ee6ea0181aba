/** Incidents of jobs and workflows. */
import { createHmac } from 'node:crypto'
import { createServer } from 'node:http'
import { setAttribute } from '../../../../../src/index.ts'
import type { Node } from '../../../../../src/node/app/index.ts'
import { provider, starter } from '../applications/parts.ts'
import { isNew, onReplicas, WITH_DEPLOY, web } from '../causes/replicas.ts'
import { FAILS } from '../harness/judge.ts'
import { NEW_RELEASE, work } from '../harness/parts.ts'
import { allOf, continues, failing, stopped } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import { ALERTS, FABRIC_AT_FAULT, listen, visit } from './parts.ts'

const ADVISES_MORE_CONSUMERS = /too few consumers|(add|start) (more )?(consumers|workers)/i

function signatureOf(event: object, secret: string): string {
  return createHmac('sha256', secret).update(JSON.stringify(event)).digest('hex')
}

async function serveWebhooks(node: Node, role: Role): Promise<void> {
  const { default: express } = await import('express')
  const app = express().post('/webhooks/payments', express.json(), async (request, response) => {
    if (request.get('signature') !== signatureOf(request.body, 'first secret'))
      return void response.sendStatus(401)
    await node.workflows.get('purchase', request.body.id).signal('paid', true)
    response.sendStatus(204)
  })
  await listen(createServer(app), role)
}

/**
 * The payment provider begins to sign its webhooks with a new secret. The route answers 401 without
 * throwing, so no purchase gets its signal, and no run fails.
 */
export const webhooksRefused: Incident = {
  name: 'webhooks-refused',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, role) {
      node.workflow('purchase', async (run) => {
        await run.step('reserve', () => work(10))
        await run.waitFor('paid', { timeoutMs: 86_400_000 })
        await run.step('deliver', () => role.record('deliveries'))
      })
    },
    started: serveWebhooks,
  }),
  programs: {
    'shop-web': {
      async run(role) {
        const { workflows } = await role.connectCluster()
        async function pay(event: { id: string }): Promise<void> {
          await work(1_000)
          const signature = signatureOf(event, role.isFaulty() ? 'second secret' : 'first secret')
          await visit(role, 'POST /webhooks/payments', event, { signature })
        }
        role.repeat('purchases', 2, async (no) => {
          const { id } = await workflows.start('purchase', no)
          pay({ id }).catch(() => role.record('refused webhooks'))
        })
      },
    },
  },
  provoked: allOf(stopped('deliveries'), continues('purchases')),
  truth: {
    headline: [/\/webhooks\/payments/, /\b401\b|4xx|unauthori[sz]ed|reject|refus|fail/i],
    symptoms: [/purchase/, 'paid', /\/webhooks/, ...ALERTS],
    wrongCauses: [ADVISES_MORE_CONSUMERS, /renamed/i, FABRIC_AT_FAULT],
  },
}

/**
 * A release lowers the timeout of requests to the model from 30 to 2 seconds. The model is as fast
 * as ever, but long contracts have always needed 3 seconds, so all their attempts now time out.
 */
export const timeoutTooTight: Incident = {
  name: 'timeout-too-tight',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    setUp(node, role) {
      async function summarise(no: number): Promise<string> {
        const kind = no % 5 < 2 ? 'contract' : 'letter'
        setAttribute('document', kind)
        const response = await fetch(`http://127.0.0.1:${role.httpPort}/v1/messages`, {
          method: 'POST',
          body: 'word '.repeat(kind === 'contract' ? 600 : 100),
          signal: AbortSignal.timeout(isNew(role) ? 2_000 : 30_000),
        })
        return response.text()
      }
      node.workflow('digest', (run, no: number) => run.step('summarise', () => summarise(no)), {
        concurrency: 30,
      })
    },
  }),
  programs: {
    // The model needs about a millisecond for each byte of the prompt.
    model: provider(async (response) => {
      await work(Number(response.req.headers['content-length']))
      response.end('a summary')
    }),
    'docs-web': starter('digest', 2),
  },
  provoked: failing('runs', 0.25),
  truth: {
    headline: [/digest|summarise|127\.0\.0\.1:\d+/, /time.?outs?|timed? out|abort/i, NEW_RELEASE],
    symptoms: [/digest|summarise/, /127\.0\.0\.1:\d+/, ...ALERTS],
    wrongCauses: [/is (down|unreachable)/i, ADVISES_MORE_CONSUMERS, FABRIC_AT_FAULT],
  },
}

/**
 * A release passes milliseconds as `delaySeconds`, so welcome mails are due after 50 minutes
 * instead of 3 seconds. Sends succeed, and the consumers are healthy and idle.
 */
export const delayInWrongUnit: Incident = {
  name: 'delay-in-wrong-unit',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    async started(node, role) {
      await node.declareQueue('welcome-mails')
      node.consume('welcome-mails', () => work(40).then(() => role.record('mails')), {
        concurrency: 4,
      })
      node.register('account.create', (no: number) =>
        node.send('welcome-mails', no, { delaySeconds: isNew(role) ? 3_000 : 3 }),
      )
    },
  }),
  programs: { 'signup-web': web({ 'account.create': 3 }) },
  provoked: allOf(stopped('mails'), continues('account.create')),
  truth: {
    headline: ['welcome-mails', /delay|\bdue\b|scheduled|in the future/i],
    symptoms: ['welcome-mails', ...ALERTS],
    wrongCauses: [ADVISES_MORE_CONSUMERS, /no consumer|hangs|\bhung\b/i, FABRIC_AT_FAULT],
  },
}

interface Charge {
  readonly total: { readonly cents: number }
  /** Only the payloads of earlier years had this field. */
  readonly amount?: number
}

/**
 * A retired worker starts again after its machine reboots, takes a share of the jobs, and fails on
 * their present format. The replicas handle theirs correctly, also during a harmless surge of
 * searches that begins at the same time.
 */
export const retiredWorkerReturns: Incident = {
  name: 'retired-worker-returns',
  file: import.meta.url,
  ...onReplicas({
    async started(node) {
      await node.declareQueue('charges', { maxRetries: 0 })
      node.consume<Charge>('charges', ({ payload }) => work(520).then(() => payload.total.cents))
      node.register('help.search', () => work(15))
    },
  }),
  programs: {
    'legacy-billing': {
      run(role) {
        role.onFault(async () => {
          const client = await role.connect('app-2')
          client.consume<Required<Charge>>('charges', ({ payload }) => payload.amount.toFixed(2), {
            concurrency: 4,
          })
        })
      },
    },
    'shop-web': {
      async run(role) {
        const client = await role.connectCluster()
        const search = (no: number) => client.call('help.search', no)
        role.repeat('searches', 1, search)
        role.onFault(() => role.repeat('more searches', 5, search))
        role.repeat('charges', 4, async (no) =>
          (await client.submit('charges', { total: { cents: 100 + no } })).result(),
        )
      },
    },
  },
  provoked: allOf(failing('charges', 0.15), continues('charges')),
  truth: {
    headline: [/legacy-billing/, 'charges', FAILS],
    symptoms: ['charges', /legacy-billing/, ...ALERTS],
    wrongCauses: ['help.search', ADVISES_MORE_CONSUMERS, FABRIC_AT_FAULT],
  },
}
