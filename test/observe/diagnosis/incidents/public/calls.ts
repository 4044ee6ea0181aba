/** Incidents of calls, modelled on public reports. */
import { ERROR_RATE_ALERT, LATENCY_ALERT } from '../harness/judge.ts'
import { caller, GRACEFUL, NEW_RELEASE, work } from '../harness/parts.ts'
import { allOf, counted, failing, medianRose } from '../harness/provocation.ts'
import type { Incident, NodePlan } from '../harness/scenario.ts'

/**
 * A vendor answers slowly, and a client that repeats every timeout at once multiplies the load.
 * Here the vendor recovers after five seconds, and the retries alone keep it overloaded.
 */
export const retryStorm: Incident = {
  name: 'retry-storm',
  file: import.meta.url,
  source: 'https://www.storecode.pro/logs/incident-report-retry-storm',
  nodes: {
    'web-1': {},
    'api-1': {
      setUp(node, role) {
        let slowUntilMs = 0
        let waiting = 0
        let line = Promise.resolve()
        role.onFault(() => {
          slowUntilMs = Date.now() + 5_000
        })
        // The vendor serves one request at a time, about 14 a second, and lets 40 wait.
        node.register('payment.authorize', async (order: number) => {
          if (waiting >= 40) throw new Error('the payment vendor is busy')
          waiting++
          line = line.then(() => work(Date.now() < slowUntilMs ? 600 : 70))
          await line
          waiting--
          return order
        })
      },
    },
  },
  programs: {
    'checkout-service': {
      async run(role) {
        const client = await role.connect('web-1')
        role.repeat('payments', 8, async (order) => {
          for (let attempt = 1; ; attempt++) {
            try {
              return await client.callWith({ timeoutMs: 1_000 }, 'payment.authorize', order)
            } catch (error) {
              if (attempt === 4) throw error
              role.record('retries')
            }
          }
        })
      },
    },
  },
  provoked: allOf(failing('payments', 0.5), counted('retries', 300)),
  truth: {
    headline: ['payment.authorize'],
    details: [
      'checkout-service',
      /retr[yi]|abandon|g[ai]ves? up|as (many|often)|more (calls|often)|multipl|traffic|calls (a|per) second|calls\/s/i,
    ],
    symptoms: ['payment.authorize', 'checkout-service', ERROR_RATE_ALERT, LATENCY_ALERT],
  },
}

const syncing: NodePlan = {
  setUp(node, { release }) {
    node.register('patients.sync', async (page: number) => {
      const ids = Array.from({ length: 12 }, (_, index) => page * 12 + index)
      if (release !== NEW_RELEASE) await node.call('enrolments.get', ids)
      else for (const id of ids) await node.call('enrolments.get', [id])
      return ids.length
    })
  },
}

/**
 * A release looks up related records one by one where a single request would do. The lookups are
 * as fast as ever, and no function has a new version.
 */
export const callPerItem: Incident = {
  name: 'call-per-item',
  file: import.meta.url,
  source: 'https://github.com/avniproject/avni-server/issues/358',
  settings: GRACEFUL,
  nodes: {
    'web-1': {},
    'api-1': syncing,
    'api-2': syncing,
    'records-1': {
      setUp(node) {
        node.register('enrolments.get', async (ids: number[]) => {
          await work(25)
          return ids
        })
        node.register('forms.get', (no: number) => no)
      },
    },
  },
  programs: { 'field-app': caller('patients.sync', 2), 'form-editor': caller('forms.get', 4) },
  inject: (stage) => stage.deploy(['api-1', 'api-2'], { release: NEW_RELEASE }),
  provoked: medianRose('patients.sync', 250),
  truth: {
    headline: ['patients.sync'],
    details: ['enrolments.get', NEW_RELEASE],
    symptoms: ['patients.sync', 'enrolments.get', LATENCY_ALERT],
  },
}

/**
 * A function returns a whole list without pages, and the list keeps growing. In the report the
 * answers outgrew the message limit. Here they grow from 2 kB to 400 kB, on the way to it.
 */
export const growingAnswers: Incident = {
  name: 'growing-answers',
  file: import.meta.url,
  source: 'https://github.com/clouditor/clouditor/issues/635',
  nodes: {
    'web-1': {},
    'api-1': {
      setUp(node, role) {
        const results = Array.from({ length: 10 }, () => 'compliant '.repeat(20))
        node.register('assessments.list', async () => {
          if (role.isFaulty() && results.length < 2_000) results.push(...results.slice(0, 10))
          await work(8)
          return results
        })
      },
    },
  },
  programs: {
    'audit-console': {
      async run(role) {
        const client = await role.connect('web-1')
        role.repeat('lists', 8, async () => {
          role.record('answer bytes', JSON.stringify(await client.call('assessments.list')).length)
        })
      },
    },
  },
  provoked: medianRose('answer bytes', 200_000),
  truth: {
    headline: ['assessments.list'],
    details: [/bytes|\bsize|large|\d ?[kM]i?B\b/i],
    symptoms: ['assessments.list', LATENCY_ALERT],
  },
}
