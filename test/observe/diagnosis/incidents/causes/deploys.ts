/** Incidents that come with a rolling deploy, and one deploy that is harmless. */
import { NEW_RELEASE, work } from '../harness/parts.ts'
import { allOf, continues, counted, medianRose, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { isNew, onReplicas, WITH_DEPLOY, web } from './replicas.ts'

export const renamedSignal: Incident = {
  name: 'renamed-signal',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    setUp(node, role) {
      node.workflow('onboarding', async (run) => {
        await run.step('create-account', () => work(20))
        await run.waitFor(isNew(role) ? 'approved' : 'approval')
        await run.step('send-welcome', () => role.record('welcomed'))
      })
    },
  }),
  programs: {
    'signup-web': {
      async run(role) {
        const client = await role.connectCluster()
        role.repeat('signups', 2, async (no) => {
          const run = await client.workflows.start('onboarding', no)
          await work(2_000)
          await run.signal('approval', true)
        })
      },
    },
  },
  provoked: allOf(stopped('welcomed'), continues('signups')),
  truth: {
    headline: ['onboarding', 'approved', 'approval', NEW_RELEASE],
    shown: ['approved', 'approval'],
    symptoms: [/onboarding/],
  },
}

const remembered: unknown[] = []

function rememberSession(no: number): void {
  remembered.push(Array.from({ length: 3_000 }, (_, index) => ({ no, index })))
}

export const leakingRelease: Incident = {
  name: 'leaking-release',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    setUp(node, role) {
      node.register('session.get', (no: number) => {
        if (isNew(role)) rememberSession(no)
        role.record('kept sessions', remembered.length)
        return work(10)
      })
    },
  }),
  programs: { 'shop-web': web({ 'session.get': 30 }) },
  provoked: medianRose('kept sessions', 100),
  truth: {
    headline: [/heap|memory/, NEW_RELEASE],
    details: [/rememberSession/],
    shown: [/rememberSession/, /deploys\.ts:\d+/],
    symptoms: [/heap|memory/],
  },
}

export const callPerOrder: Incident = {
  name: 'call-per-order',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    setUp(node, role) {
      node.register('customer.get', () => work(10))
      node.register('orders.list', async () => {
        await work(15)
        for (let left = isNew(role) ? 30 : 1; left > 0; left--) await node.call('customer.get')
      })
    },
  }),
  programs: { 'shop-web': web({ 'orders.list': 3 }) },
  provoked: medianRose('orders.list', 200),
  truth: {
    headline: ['customer.get', 'orders.list', NEW_RELEASE],
    shown: [/orders\.list/, 'customer.get'],
    symptoms: ['customer.get', 'orders.list'],
    wrongCauses: [/started with release 1\.0\.0/],
  },
}

export const removedSchedule: Incident = {
  name: 'removed-schedule',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    async started(node, role) {
      const { queues } = node.anywhere
      const schedule = (name: string, cron: string) =>
        queues.schedule('cron', name, { cron, payload: name })
      await node.declareQueue('cron')
      node.consume<string>('cron', ({ payload }) => role.record(payload))
      await schedule('expire-carts', '* * * * * *')
      if (isNew(role)) await queues.unschedule('cron', 'settle-payments')
      else await schedule('settle-payments', '*/3 * * * * *')
    },
  }),
  programs: {},
  provoked: allOf(stopped('settle-payments'), continues('expire-carts')),
  truth: {
    headline: ['settle-payments', /stopped/, NEW_RELEASE],
    shown: [/settle-payments/],
    symptoms: ['cron'],
  },
}

export const harmlessDeploy: Incident = {
  name: 'harmless-deploy-and-surge',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    setUp(node) {
      node.register('price.get', () => work(10))
      node.register('product.get', async () => {
        await node.call('price.get')
        await node.send('views', 1)
      })
    },
    async started(node) {
      await node.declareQueue('views')
      node.consume('views', () => work(10), { concurrency: 8 })
    },
  }),
  programs: {
    'shop-web': {
      async run(role) {
        const client = await role.connectCluster()
        const view = () => client.call('product.get').then(() => role.record('views'))
        role.repeat('product.get', 5, view)
        role.onFault(() => work(35_000).then(() => role.repeat('product.get', 20, view)))
      },
    },
  },
  provoked: counted('views', 1_000),
}
