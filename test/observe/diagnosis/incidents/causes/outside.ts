/** Incidents whose cause lies outside the fabric: in the database, a service or an issuer. */
import { createServer } from 'node:http'
import { connect } from '../../../../../src/client-node.ts'
import { ERROR_RATE_ALERT } from '../harness/judge.ts'
import { work } from '../harness/parts.ts'
import { counted, failing, medianRose } from '../harness/provocation.ts'
import type { Incident, ProgramPlan, ProgramRole } from '../harness/scenario.ts'
import { onReplicas, web } from './replicas.ts'

const withJobs = (options: { readonly fairShare?: boolean } = {}) =>
  onReplicas({
    async started(node) {
      await node.declareQueue('thumbnails', options)
      node.consume('thumbnails', () => work(10), { concurrency: 4 })
    },
  })

const SUBMITTER: ProgramPlan = {
  async run(role) {
    const client = await role.connectCluster()
    role.repeat('jobs', 5, async (no) => (await client.submit('thumbnails', no)).result())
  },
}

async function sessionOf({ databaseUrl, name }: ProgramRole) {
  const { Pool } = await import('pg')
  return new Pool({ connectionString: databaseUrl, application_name: name }).connect()
}

/**
 * Leaves the dead rows of 5,000 handled messages, to stand for hours of traffic. Both statements
 * run in one transaction, so no consumer sees the messages.
 */
const HANDLED_MESSAGES = `
  INSERT INTO mpreg.message (queue, name, topic, rank, fair_key, body, is_job, deliveries_max, pulled_for, pushed_for)
  SELECT number, gen_random_uuid(), 'handled', 0, '', '{}', false, 1, 30, 30
  FROM mpreg.queue, generate_series(1, 5000) WHERE name = 'thumbnails';
  DELETE FROM mpreg.message WHERE id > (SELECT lastval()) - 6000 AND topic = 'handled'`

/**
 * A report holds a snapshot, so that vacuum cannot remove the dead rows of a queue. The queue is
 * fair, because the fetches of an ordinary queue skip those rows.
 */
export const longTransaction: Incident = {
  name: 'long-transaction',
  file: import.meta.url,
  ...withJobs({ fairShare: true }),
  programs: {
    'upload-web': SUBMITTER,
    'bi-report': {
      run(role) {
        role.onFault(async () => {
          const [report, writer] = await Promise.all([
            sessionOf(role),
            sessionOf({ ...role, name: 'writer' }),
          ])
          await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ')
          await report.query('SELECT count(*) FROM mpreg.message')
          for (let round = 0; round < 110; round++) await writer.query(HANDLED_MESSAGES)
        })
      },
    },
  },
  provoked: medianRose('jobs', 100),
  truth: {
    headline: [/transaction/, 'bi-report'],
    shown: ['bi-report'],
    symptoms: [/PostgreSQL|storage/i, 'thumbnails'],
    wrongCauses: [/unrelated work/i],
  },
}

export const connectionsTaken: Incident = {
  name: 'connections-taken',
  file: import.meta.url,
  ...withJobs(),
  programs: {
    'upload-web': SUBMITTER,
    'data-sync': {
      run(role) {
        role.onFault(async () => {
          for (let tried = 0; tried < 600; tried++) {
            await sessionOf(role).catch(() => role.record('refused connections'))
            await work(tried < 100 ? 10 : 200)
          }
        })
      },
    },
  },
  provoked: counted('refused connections', 10),
  truth: {
    headline: [/connections/, 'data-sync'],
    shown: ['data-sync'],
    symptoms: [/PostgreSQL|storage/i, 'thumbnails', ERROR_RATE_ALERT],
  },
}

const SECRET = 'the first secret of the issuer, 32 bytes or more'

export const rotatedKey: Incident = {
  name: 'rotated-key',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, { httpPort, name }) {
      node.register('inbox.list', () => work(10))
      if (name !== 'app-2') return
      const jwt = { secret: SECRET, grant: () => ({ call: ['inbox.*'] }) }
      node.attach(createServer().listen(httpPort, '127.0.0.1'), { jwt })
    },
  }),
  programs: {
    browsers: {
      async run(role) {
        const { SignJWT } = await import('jose')
        role.repeat('visits', 3, async (no) => {
          const authToken = await new SignJWT({ sub: `user-${no}` })
            .setProtectedHeader({ alg: 'HS256' })
            .setExpirationTime('1h')
            .sign(Buffer.from(role.isFaulty() ? `not ${SECRET}` : SECRET))
          const client = await connect({ url: `ws://127.0.0.1:${role.httpPort}/mpreg`, authToken })
          await client.call('inbox.list').finally(() => client.close())
        })
      },
    },
  },
  provoked: failing('visits', 0.9),
  truth: {
    headline: [/login/, /signature/i],
    shown: [/signature/i],
    symptoms: [/login|user/, 'inbox.list'],
  },
}

const GEO_FUNCTIONS = ['address.check', 'shipping.rate', 'store.nearest']

export const slowApi: Incident = {
  name: 'slow-api',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, { httpPort }) {
      for (const name of GEO_FUNCTIONS)
        node.register(name, async () =>
          (await fetch(`http://127.0.0.1:${httpPort}/${name}`)).text(),
        )
    },
  }),
  programs: {
    'geo-api': {
      run({ httpPort, isFaulty }) {
        createServer((_, response) =>
          work(isFaulty() ? 1_200 : 30).then(() => response.end('{}')),
        ).listen(httpPort, '127.0.0.1')
      },
    },
    'shop-web': web(Object.fromEntries(GEO_FUNCTIONS.map((name) => [name, 3]))),
  },
  provoked: medianRose('shipping.rate', 800),
  truth: {
    headline: [/requests to (?:\w+ at )?127\.0\.0\.1:\d+/i],
    shown: [/shipping\.rate/, /p95 ms .* latest 1\d{3}/],
    symptoms: GEO_FUNCTIONS,
  },
}
