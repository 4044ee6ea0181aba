/** The services and the database sessions around the shop. */
import { once } from 'node:events'
import { createServer, type OutgoingHttpHeaders } from 'node:http'
import { json } from 'node:stream/consumers'
import { Client } from 'pg'
import type { Role } from '../harness/scenario.ts'

/** All services use the shared port. Each has its own address, so that a clue can name it. */
export const HOSTS = {
  payments: '127.0.0.3',
  model: '127.0.0.4',
  crm: '127.0.0.5',
  mail: '127.0.0.6',
  standby: '127.0.0.7',
  acme: '127.0.0.8',
  globex: '127.0.0.9',
  initech: '127.0.0.10',
} as const

type Answer = readonly [status: number, body: object, headers?: OutgoingHttpHeaders]

/** Serves another company's JSON API. */
export async function serve(
  role: Role,
  host: string,
  answer: (body: Readonly<Record<string, unknown>>) => Promise<Answer>,
): Promise<void> {
  const server = createServer((request, response) => {
    json(request).then(
      async (given) => {
        const [status, body, headers] = await answer(given as Record<string, unknown>)
        response
          .writeHead(status, { 'content-type': 'application/json', ...headers })
          .end(JSON.stringify(body))
      },
      () => response.destroy(),
    )
  })
  server.keepAliveTimeout = 600_000
  await once(server.listen(role.httpPort, host), 'listening')
}

/** Returns whether the service has accepted the request. It rejects if a retry may help. */
export async function post(role: Role, host: string, path: string, body: object): Promise<boolean> {
  const response = await fetch(`http://${host}:${role.httpPort}${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(15_000),
  })
  await response.text()
  if (response.status >= 500) throw new Error(`Request failed with status code ${response.status}`)
  return response.ok
}

/** Connects to PostgreSQL as another program, such as a migration tool. */
export async function sessionOf(program: string, connectionString: string): Promise<Client> {
  const client = new Client({ connectionString, application_name: program })
  await client.connect()
  // This user is called mpreg, so its tables would otherwise go into the schema of the nodes.
  await client.query('SET search_path = public')
  return client
}

/** Runs statements in one session of another program. */
export async function execute(
  program: string,
  url: string,
  ...statements: string[]
): Promise<void> {
  const session = await sessionOf(program, url)
  for (const statement of statements) await session.query(statement)
  await session.end()
}

/** Begins a report that keeps a shared lock on `orders` until its transaction ends. */
export async function beginReport(role: Role, seconds: number): Promise<void> {
  const report = await sessionOf('metabase', role.databaseUrl)
  await report.query('BEGIN; SELECT sum(cents) FROM orders')
  void report.query(`SELECT pg_sleep(${seconds}); COMMIT`)
}
