/** Incidents in the application's own code and traffic. */
import { ERROR_RATE_ALERT, LATENCY_ALERT, SLOW } from '../harness/judge.ts'
import { type Numbered, sender, work } from '../harness/parts.ts'
import { allOf, continues, counted, medianRose, someTook, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { onReplicas, web } from './replicas.ts'

export const tenantFlood: Incident = {
  name: 'tenant-flood',
  file: import.meta.url,
  storage: 'sqlite',
  nodes: { 'web-1': {}, 'api-1': { queues: { exports: {} } } },
  programs: {
    'export-worker': {
      async run(role) {
        const client = await role.connect('api-1')
        client.consume<Numbered | null>('exports', async ({ payload }) => {
          await work(200)
          role.record(payload === null ? 'bulk exports' : 'exports')
        })
      },
    },
    'admin-portal': sender('exports', 2),
    'bulk-import': {
      async run(role) {
        const client = await role.connect('web-1')
        role.onFault(() =>
          Promise.all(Array.from({ length: 3_000 }, () => client.send('exports', null))),
        )
      },
    },
  },
  provoked: allOf(stopped('exports'), continues('bulk exports')),
  truth: { headline: ['exports', 'bulk-import'], shown: ['bulk-import'], symptoms: ['exports'] },
}

function formatRows(ms: number): number {
  const untilMs = performance.now() + ms
  let sum = 0
  while (performance.now() < untilMs) for (let row = 0; row < 100_000; row++) sum += Math.sqrt(row)
  return sum
}

export const blockedLoop: Incident = {
  name: 'blocked-loop',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, role) {
      node.register('cart.get', () => work(10))
      node.register('user.get', () => work(10))
      if (role.name === 'app-2')
        node.register('export.csv', () => formatRows(role.isFaulty() ? 600 : 8))
    },
  }),
  programs: { 'shop-web': web({ 'cart.get': 10, 'user.get': 10, 'export.csv': 0.7 }) },
  provoked: someTook('cart.get', 200),
  truth: {
    headline: [/event loop/, 'app-2'],
    details: [/formatRows/],
    shown: [/formatRows/, /inside\.ts:\d+/],
    symptoms: [/event loop/, 'export.csv', LATENCY_ALERT],
  },
}

/** A function goes from 40 to 400 ms in nine minutes. */
export const slowDrift: Incident = {
  name: 'slow-drift',
  file: import.meta.url,
  watchSeconds: 180,
  ...onReplicas({
    setUp(node, role) {
      let ms = 40
      role.onFault(() => setInterval(() => ms++, 1_500))
      node.register('search.query', () => work(ms))
    },
  }),
  programs: { 'shop-web': web({ 'search.query': 8 }) },
  provoked: someTook('search.query', 90),
  truth: {
    headline: ['search.query', SLOW],
    shown: [/usual/i, /\d ms/],
    symptoms: ['search.query'],
  },
}

export const twoFaults: Incident = {
  name: 'two-faults',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, role) {
      node.workflow('fulfil', async (run) => {
        await run.step('reserve', () => work(20))
        await run.step('print-label', () => work(role.isFaulty() ? 3_000 : 30))
      })
    },
    async started(node, role) {
      await node.declareQueue('mails', { maxRetries: 1 })
      const deliver = ({ payload }: { payload: number }): void => {
        if (!role.isFaulty() || payload % 3 !== 0) return
        role.record('failed mails')
        throw new Error('SMTP 421 try again later')
      }
      node.consume<number>('mails', deliver, { onError: () => {} })
    },
  }),
  programs: {
    'shop-web': {
      async run(role) {
        const client = await role.connectCluster()
        role.repeat('mails', 4, (no) => client.send('mails', no))
        role.repeat('orders', 2, async (no) =>
          (await client.workflows.start('fulfil', no)).result(),
        )
      },
    },
  },
  provoked: allOf(medianRose('orders', 2_000), counted('failed mails', 10)),
  truth: {
    headline: ['mails', /SMTP 421/],
    beside: ['print-label', SLOW],
    shown: [/SMTP 421|print-label/],
    symptoms: ['mails', /fulfil/, ERROR_RATE_ALERT],
  },
}
