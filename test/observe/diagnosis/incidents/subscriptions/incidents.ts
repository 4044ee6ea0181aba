/** Incidents of a shop that sells subscriptions. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { currentShop } from '../evidence/parts.ts'
import { work } from '../harness/parts.ts'
import { allOf, continues, someFailed, stopped } from '../harness/provocation.ts'
import type { Incident, NodePlan, Role } from '../harness/scenario.ts'
import { LARGER_POOL, MORE_WORKERS, NODE_AT_FAULT, ROLL_BACK, WHOLE_SHOP } from '../shop/clues.ts'
import { HOSTS, post, serve } from '../shop/surroundings.ts'
import { ALERTS, visit } from '../unseen/parts.ts'

/**
 * A provider's webhook moves the field that is the key of an event.
 * Answer: 'renew' no longer starts, and the data of 'invoice.paid' lacks the key field.
 * Severity: warning or critical. Step: correct the key, and send the events again.
 */
export const eventFieldMoved: Incident = {
  name: 'event-field-moved',
  file: import.meta.url,
  ...currentShop({
    inside({ app, node, role }) {
      node.workflow('renew', (run) => run.step('extend', () => role.record('renewals')), {
        on: { event: 'invoice.paid', key: 'invoiceId' },
      })
      app.post('/webhooks', async ({ body }, response) => {
        await node.events.send('invoice.paid', body)
        response.sendStatus(204)
      })
    },
    outside(role) {
      role.repeat('webhooks', 1, (no) =>
        visit(
          role,
          'POST /webhooks',
          role.isFaulty() ? { invoice: { id: no } } : { invoiceId: no },
        ),
      )
    },
  }),
  provoked: allOf(stopped('renewals'), continues('webhooks')),
  truth: {
    cause: ['invoice.paid', 'renew', /key field/],
    symptoms: [/renew|invoice\.paid/, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: { right: [/field|key/], wrong: [MORE_WORKERS, LARGER_POOL] },
  },
}

function keyOf(byte: number) {
  return { current: 'k1', keys: { k1: Buffer.alloc(32, byte) } }
}

const onboarding: NodePlan = {
  deps: { encryption: keyOf(1) },
  started(node, role) {
    node.workflow('onboard', (run) => run.step('provision', () => role.record('accounts')))
  },
}

/**
 * The program that starts the runs is deployed with the secret of staging.
 * Answer: no run of 'onboard' goes on, and its input has another secret under the key 'k1'.
 * Severity: critical. Step: check the sender's secret, and leave that of the nodes alone.
 */
export const keyDiffers: Incident = {
  name: 'key-differs',
  file: import.meta.url,
  storage: 'replicas',
  nodes: { 'app-1': onboarding, 'app-2': onboarding },
  programs: {
    signup: {
      async run(role) {
        const { connect: connectToDatabase } = await import('../../../../../src/postgres.ts')
        const encryption = keyOf(role.isFaulty() ? 2 : 1)
        const client = await connectToDatabase({
          databaseUrl: role.databaseUrl,
          clusterId: 'shop',
          encryption,
        })
        role.repeat('sign-ups', 1, (no) => client.workflows.start('onboard', no))
      },
    },
  },
  inject: (stage) => stage.deploy(['signup'], {}),
  provoked: allOf(stopped('accounts'), continues('sign-ups')),
  truth: {
    cause: [/onboard/, 'k1', /secret/],
    isOutage: true,
    symptoms: [/onboard/, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: { right: [/sender|program that/i], wrong: [MORE_WORKERS] },
  },
}

/**
 * A payment provider refuses every request of a route that has two requests a minute.
 * Answer: POST /checkout fails, and the provider answers with 403.
 * Severity: critical. Step: check the account or the credential.
 */
export const quietCheckoutFails: Incident = {
  name: 'quiet-checkout-fails',
  file: import.meta.url,
  ...currentShop({
    inside({ app, role }) {
      app.post('/checkout', async (_, response) => {
        if (!(await post(role, HOSTS.crm, '/sessions', {}))) throw new Error('No session')
        response.sendStatus(201)
      })
    },
    async outside(role) {
      await serve(role, HOSTS.crm, () => work(50).then(() => [role.isFaulty() ? 403 : 200, {}]))
      role.repeat('checkouts', 1 / 30, () => visit(role, 'POST /checkout'))
    },
  }),
  watchSeconds: 150,
  provoked: someFailed('checkouts', 3),
  truth: {
    cause: [/\/checkout/, HOSTS.crm, /\b403\b/],
    isOutage: true,
    symptoms: [/\/checkout/, HOSTS.crm, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: { right: [/permission|credential|account/i], wrong: [LARGER_POOL, ROLL_BACK] },
  },
}

const RELAY_HOST = HOSTS.standby
const RESET_SHARE = 0.3

/** Relays all connections to the database. The first packet of each names its replica. */
async function startRelay({ databaseUrl, httpPort, isFaulty }: Role): Promise<void> {
  const { hostname: host, port } = new URL(databaseUrl)
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port: Number(port), noDelay: true }).on('error', () => {})
    let isBroken: boolean | undefined
    far.pipe(near)
    near.on('error', () => {}).on('close', () => far.destroy())
    near.on('data', (data) => {
      const isReset = isBroken && isFaulty() && Math.random() < RESET_SHARE
      isBroken ??= data.includes('app-3')
      if (isReset) near.resetAndDestroy()
      else far.write(data)
    })
  })
  await once(server.listen(httpPort, RELAY_HOST), 'listening')
}

/**
 * The network of one replica resets some of its connections to the database.
 * Answer: queries fail with ECONNRESET, and only those of app-3.
 * Severity: warning or critical. Step: look at app-3 and its way to the database.
 */
export const oneLinkResets: Incident = {
  name: 'one-link-resets',
  file: import.meta.url,
  ...currentShop({
    poolUrlOf: ({ databaseUrl, httpPort, name }) =>
      Object.assign(new URL(databaseUrl), {
        host: `${RELAY_HOST}:${httpPort}`,
        search: `application_name=${name}`,
      }).href,
    async outside(role) {
      await startRelay(role)
      role.repeat('price checks', 4, () => visit(role, 'GET /products/1'))
    },
  }),
  provoked: allOf(someFailed('price checks', 5), continues('price checks')),
  truth: {
    cause: ['app-3', /ECONNRESET/],
    symptoms: ['app-3', RELAY_HOST, ...WHOLE_SHOP],
    wrongCauses: NODE_AT_FAULT,
    advice: { right: [/app-3/], wrong: [LARGER_POOL, MORE_WORKERS, ROLL_BACK] },
  },
}
