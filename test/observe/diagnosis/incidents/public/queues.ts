/** Incidents of queues and their storage, modelled on public reports. */
import { ERROR_RATE_ALERT, THROUGHPUT_ALERT } from '../harness/judge.ts'
import { sender, work } from '../harness/parts.ts'
import { allOf, continues, counted, failing, stopped } from '../harness/provocation.ts'
import type { Incident, ProgramPlan } from '../harness/scenario.ts'

function consumer(queue: string): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connect('api-1')
      async function handle(): Promise<void> {
        await work(20)
        role.record('handled')
      }
      client.consume(queue, handle, { concurrency: 4 })
    },
  }
}

interface Delivery {
  readonly message_id: string
  readonly attempt: number
}

/**
 * A worker takes batches and does not extend their visibility timeout. When a batch takes longer
 * than that, the queue delivers its messages again, and the results are reported several times.
 */
export const workOutlastsVisibility: Incident = {
  name: 'work-outlasts-visibility',
  file: import.meta.url,
  source: 'https://github.com/CDCgov/prime-simplereport/pull/4661',
  nodes: {
    'web-1': {},
    'api-1': { queues: { 'lab-results': { defaultVisibilityTimeoutSeconds: 4 } } },
  },
  programs: {
    'result-reporter': {
      async run(role) {
        const client = await role.connect('api-1')
        const queue = { queue_name: 'lab-results', subscriber_id: role.name }
        role.repeat('batches', 2, async () => {
          const kwargs = { ...queue, max_messages: 50 }
          const batch = (await client.callWith({ kwargs }, 'queue_receive')) as Delivery[]
          if (batch.length === 0) return
          role.record('duplicates', batch.filter(({ attempt }) => attempt > 1).length)
          await work(role.isFaulty() ? 7_000 : 300)
          const messages = batch.map(({ attempt, message_id }) => [message_id, attempt])
          await client.callWith({ kwargs: { ...queue, messages } }, 'queue_ack_many')
        })
      },
    },
    'lab-portal': sender('lab-results', 8),
  },
  provoked: counted('duplicates', 50),
  truth: {
    headline: ['lab-results'],
    details: [
      /visib|redeliver|delivered again|twice|more than once|time[ds]? ?out|too late|in time/i,
    ],
    symptoms: ['lab-results', 'result-reporter', ERROR_RATE_ALERT],
  },
}

/** A scheduler stops producing jobs, while its process stays up and reports no error. */
export const schedulerStops: Incident = {
  name: 'scheduler-stops',
  file: import.meta.url,
  source: 'https://github.com/taskforcesh/bullmq/issues/3272',
  nodes: { 'web-1': {}, 'api-1': { queues: { rollups: {} } } },
  programs: {
    'rollup-worker': consumer('rollups'),
    'job-planner': {
      async run(role) {
        const client = await role.connect('web-1')
        role.repeat('ticks', 8, async (no) => {
          if (!role.isFaulty()) await client.send('rollups', { no })
        })
      },
    },
  },
  provoked: allOf(stopped('handled'), continues('ticks')),
  truth: {
    headline: ['rollups', /stop|\bno\b|none|nothing|silent|quiet|idle|fell|ceased|\b0\b/i],
    details: ['job-planner'],
    symptoms: ['rollups', 'job-planner', THROUGHPUT_ALERT],
    wrongCauses: [/hangs|no consumer/i],
  },
}

/**
 * In an ordered queue, a message that is retried without end holds back all later messages of its
 * key. The other keys flow, so the consumer looks healthy.
 */
export const blockedOrderKey: Incident = {
  name: 'blocked-order-key',
  file: import.meta.url,
  source: 'https://github.com/awspring/spring-cloud-aws/issues/444',
  nodes: {
    'web-1': {},
    'api-1': {
      queues: { bookings: { maxRetries: 100, retryBackoffSeconds: 1, retryBackoffMaxSeconds: 4 } },
    },
  },
  programs: {
    bookkeeper: {
      async run(role) {
        const client = await role.connect('api-1')
        client.consume<{ account: string; currency: string }>(
          'bookings',
          async ({ payload }) => {
            await work(20)
            if (payload.currency !== 'EUR') throw new RangeError('unknown currency XTS')
            role.record(payload.account)
          },
          { concurrency: 4, onError: () => {} },
        )
      },
    },
    'banking-api': {
      async run(role) {
        const client = await role.connect('web-1')
        const book = (account: string, currency: string) =>
          client.send('bookings', { account, currency }, { orderKey: account })
        role.repeat('sent', 12, (no) => book(`account-${no % 4}`, 'EUR'))
        role.onFault(() => book('account-2', 'XTS'))
      },
    },
  },
  provoked: allOf(stopped('account-2'), continues('account-1')),
  truth: {
    headline: ['bookings'],
    details: [/account-2|unknown currency/],
    symptoms: ['bookings', 'bookkeeper', ERROR_RATE_ALERT],
    wrongCauses: [/too few consumers|more consumers/i],
  },
}

/** The workers of a queue end up connected to a standby database, which accepts no writes. */
export const readOnlyDatabase: Incident = {
  name: 'read-only-database',
  file: import.meta.url,
  source: 'https://github.com/vgarvardt/gue/issues/202',
  storage: 'postgres',
  nodes: { 'web-1': { queues: { exports: {} } }, 'api-1': {} },
  programs: {
    'export-worker': consumer('exports'),
    'admin-portal': sender('exports', 8),
    failover: {
      run(role) {
        role.onFault(async () => {
          const { Pool } = await import('pg')
          const session = await new Pool({ connectionString: role.databaseUrl }).connect()
          await session.query('ALTER SYSTEM SET default_transaction_read_only = on')
          await session.query('SELECT pg_reload_conf()')
        })
      },
    },
  },
  provoked: failing('sent', 0.9),
  truth: {
    headline: [/postgres|database/i],
    details: [/read.only/i],
    symptoms: [/postgres|database|storage/i, 'exports', ERROR_RATE_ALERT],
    wrongCauses: [/^(?!.*(postgres|database)).*(consumer|export-worker)/i],
  },
}
