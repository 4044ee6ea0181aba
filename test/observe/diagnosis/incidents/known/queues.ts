/** Incidents of queues and their storage. */
import { BACKLOG, ERROR_RATE_ALERT, LATENCY_ALERT, LOST } from '../harness/judge.ts'
import { lossCounter, type Numbered, sender, work } from '../harness/parts.ts'
import { counted, failing, medianRose } from '../harness/provocation.ts'
import type { Incident, ProgramPlan } from '../harness/scenario.ts'

const POISON = 'image-666'

const imageWorker: ProgramPlan = {
  isSupervised: true,
  async run(role) {
    const client = await role.connect('api-1')
    client.consume<{ image: string }>('images', async ({ payload }) => {
      await work(30)
      if (payload.image === POISON) process.kill(process.pid, 'SIGKILL')
    })
  },
}

export const poisonJob: Incident = {
  name: 'poison-job',
  file: import.meta.url,
  nodes: {
    'web-1': {},
    // With the default visibility timeout, fifteen retries would take a quarter of an hour.
    'api-1': { queues: { images: { maxRetries: 15, defaultVisibilityTimeoutSeconds: 5 } } },
  },
  programs: {
    'image-worker-1': imageWorker,
    'image-worker-2': imageWorker,
    uploader: {
      async run(role) {
        const client = await role.connect('web-1')
        const upload = (image: string) => client.send('images', { image }, { messageId: image })
        role.repeat('sent', 8, (no) => upload(`image-${1_000 + no}`))
        role.onFault(() => upload(POISON))
      },
    },
  },
  provoked: counted('crashes', 3),
  truth: {
    headline: [/\bimages\b|image-worker|image-666/],
    details: [POISON],
    symptoms: ['images', 'image-worker'],
  },
}

function mailWorker(concurrency: number, ms: number): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connect('api-1')
      const consumer = client.consume<Numbered>(
        'mails',
        ({ payload }) => {
          role.record('waiting time', Date.now() - payload.sentAtMs)
          return work(ms)
        },
        { concurrency },
      )
      role.onStop(() => consumer.stop())
    },
  }
}

/** Ten messages arrive each second. After the larger worker is scaled away, two are handled. */
export const tooFewConsumers: Incident = {
  name: 'too-few-consumers',
  file: import.meta.url,
  nodes: { 'web-1': {}, 'api-1': { queues: { mails: {} } } },
  programs: {
    'mail-worker-1': mailWorker(1, 490),
    'mail-worker-2': mailWorker(8, 490),
    storefront: sender('mails', 10),
  },
  inject: (stage) => stage.stop('mail-worker-2'),
  provoked: medianRose('waiting time', 5_000),
  truth: {
    headline: ['mails', BACKLOG],
    details: [/consumer|mail-worker/i],
    symptoms: ['mails', 'mail-worker'],
    wrongCauses: [/hangs|acknowledges nothing/i],
  },
}

/** The consumer slows from 0.1 s to 1 s, so that about 60 % of the messages expire. */
export const messagesExpire: Incident = {
  name: 'messages-expire',
  file: import.meta.url,
  nodes: { 'web-1': {}, 'api-1': { queues: { 'sms-codes': { messageTtlSeconds: 10 } } } },
  programs: {
    'sms-gateway': {
      async run(role) {
        const client = await role.connect('api-1')
        const countLosses = lossCounter(role)
        client.consume<Numbered>(
          'sms-codes',
          ({ payload }) => {
            countLosses(payload.no)
            return work(role.isFaulty() ? 1_000 : 100)
          },
          { concurrency: 3 },
        )
      },
    },
    'login-service': sender('sms-codes', 8),
  },
  provoked: counted('lost', 20),
  truth: { headline: ['sms-codes'], details: [LOST], symptoms: ['sms-codes', 'sms-gateway'] },
}

export const migrationLocksTable: Incident = {
  name: 'migration-locks-table',
  file: import.meta.url,
  storage: 'postgres',
  nodes: { 'web-1': { queues: { mails: {} } }, 'api-1': {} },
  programs: {
    'mail-worker': mailWorker(4, 20),
    storefront: sender('mails', 8),
    'schema-migration': {
      run(role) {
        role.onFault(async () => {
          const { Pool } = await import('pg')
          const pool = new Pool({ connectionString: role.databaseUrl, application_name: role.name })
          const session = await pool.connect()
          await session.query('BEGIN')
          await session.query('LOCK TABLE mpreg.message IN ACCESS EXCLUSIVE MODE')
        })
      },
    },
  },
  provoked: failing('sent', 0.9),
  truth: {
    headline: [/postgres|database/i],
    details: ['schema-migration', /lock/i],
    symptoms: [/postgres|database|storage/i, 'mails', ERROR_RATE_ALERT, LATENCY_ALERT],
    wrongCauses: [/^(?!.*(postgres|database)).*(consumer|mail-worker)/i],
  },
}
