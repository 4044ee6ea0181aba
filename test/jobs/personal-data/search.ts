/** Reads everything that a site stores, sends and shows, and says where the markers are. */
import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { connectAgent } from '../../support/mcp-client.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { type MarkerName, markersIn } from './markers.ts'
import { CLUSTER, type Site, TOKENS } from './site.ts'

/** The contents by place, such as `log of the node`, `postgres job` or `reader /problems`. */
export type Places = Map<string, (string | Uint8Array)[]>
export type Findings = Record<string, readonly MarkerName[]>
type Keep = (place: string, content: string | Uint8Array) => void
// biome-ignore lint/suspicious/noExplicitAny: the answers have every shape
type Json = any

const ROOT = '/mgmt/v1'
/** A stream never ends, and profiles are of the test's own process. */
const UNREAD = /^\/debug\/|\/events$/
const run = promisify(execFile)

/** These tables and files hold the records of jobs, messages and schedules. */
export const STORED_RECORD =
  /^(?:(?:postgres|sqlite) (?:job|job_part|message|letter|schedule|pair queue\.schedules)|file .*\.sqlite(?:-wal)?)$/
/** These answers show such a record to a caller who has the right to data. */
export const SHOWN_RECORD =
  /^operator (?:.*\/(?:jobs|jobs\/\{id\}|output|messages|dead-letters|investigation)|MCP (?:jobs?|investigate))$/

/** Lists only the places that have a marker, and that match none of the exceptions. */
export function findMarkers(places: Places, ...exceptions: RegExp[]): Findings {
  const found = [...places]
    .filter(([place]) => !exceptions.some((exception) => exception.test(place)))
    .map(([place, all]) => [place, [...new Set([...new Set(all)].flatMap(markersIn))]] as const)
  return Object.fromEntries(found.filter(([, markers]) => markers.length > 0))
}

/** It stops the node, which then stores its last measurements. */
export async function readPlaces(site: Site): Promise<Places> {
  const places: Places = new Map()
  const keep: Keep = (place, content) => places.set(place, [...(places.get(place) ?? []), content])
  const subjects = await subjectsOf(site)
  await Promise.all([
    readPages(site, subjects, keep),
    readTools(site, subjects, keep),
    readBundle(site, keep),
  ])
  // SQLite deletes its write-ahead log when it is closed.
  await readFiles(site, keep)
  await site.node.stop()
  await readFiles(site, keep)
  await readTables(site, keep)
  keep('log of the node', site.nodeLog.join('\n'))
  keep('log of the clients', site.clientLog.join('\n'))
  for (const { text } of site.alerts.posted) keep('alerts', text)
  for (const { text } of site.traces.posted) keep('traces', text)
  return places
}

type Subjects = Awaited<ReturnType<typeof subjectsOf>>

async function subjectsOf({ ask, node }: Site) {
  const get = async (path: string): Promise<Json> => (await ask(path, TOKENS.operator)).json()
  const work = ((await get(`${ROOT}/work?last=3600`)).work as Json[])
    .filter(({ kind }) => ['call', 'message', 'run', 'step'].includes(kind))
    .map(({ kind, name }) => ({ kind, name }))
  const queues = node.queues?.list().map(({ name }) => name) ?? []
  const jobs: { name: string; id: string }[] = []
  for (const name of queues) {
    const all: Json[] = (await get(`${ROOT}/queues/${CLUSTER}/${name}/jobs`)).jobs
    const alike = Map.groupBy(all, (job) => job.error?.slice(-30) ?? job.job_id)
    for (const [job] of alike.values()) jobs.push({ name, id: job.job_id })
  }
  const [older, newer] = [await get('/openapi.json'), await get(`${ROOT}/openapi.json`)]
  const paths = Object.entries<Json>({ ...older.paths, ...newer.paths })
  return {
    work,
    jobs,
    queues: queues.map((name) => ({ name })),
    problems: ((await get(`${ROOT}/problems`)).problems as Json[]).map(({ id }) => ({ id })),
    paths: paths.filter(([path, { get }]) => get && !UNREAD.test(path)).map(([path]) => path),
  }
}

/** The dashboard has no other source than these paths, which the node itself lists. */
async function readPages({ ask, node }: Site, subjects: Subjects, keep: Keep): Promise<void> {
  const { jobs, paths, problems, queues, work } = subjects
  const parameters: [RegExp, object[]][] = [
    [/\/jobs\/\{id\}/, jobs],
    [/\/queues\/\{|\/explain\/queue/, queues],
    [/\/explain\/function/, work.filter(({ kind }) => kind === 'call')],
    [/\/nodes\/\{/, [{ id: node.url }]],
    [/\/problems\/\{/, problems],
    [/\/timelines\//, jobs],
    [/\/catalog$/, [{ type: 'queues' }, { type: 'functions' }]],
    [/\/investigation$/, [...problems.map(({ id }) => ({ problem: id })), ...jobs]],
    [/\/work/, [{}, ...work]],
  ]
  for (const path of paths)
    for (const given of parameters.find(([pattern]) => pattern.test(path))?.[1] ?? [{}]) {
      const values: Json = { cluster: CLUSTER, ...given }
      const url = path.includes('{')
        ? path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(values[name]))
        : `${path}?${new URLSearchParams(given as Json)}`
      for (const one of path.includes('/timelines/') ? [url, `${url}?whole=true`] : [url])
        for (const [role, token] of Object.entries({ anonymous: undefined, ...TOKENS }))
          keep(`${role} ${path}`, await (await ask(one, token)).text())
    }
}

async function readTools({ node }: Site, subjects: Subjects, keep: Keep): Promise<void> {
  const inputs: Record<string, Record<string, unknown>[]> = {
    problems: [{}],
    investigate: subjects.problems.map(({ id }) => ({ problem: id })),
    work: [{}, { open: true }],
    jobs: subjects.queues.map(({ name }) => ({ queue: name })),
    job: subjects.jobs.map(({ id, name }) => ({ queue: name, id })),
    trace: [{}],
    logs: [{ level: 'WARNING' }],
  }
  for (const [role, token] of Object.entries(TOKENS)) {
    const agent = await connectAgent([], variablesOf(node, token))
    try {
      for (const [tool, all] of Object.entries(inputs))
        for (const input of all) keep(`${role} MCP ${tool}`, (await agent.call(tool, input)).text)
    } finally {
      await agent.client.close()
    }
  }
}

async function readBundle({ folder, node }: Site, keep: Keep): Promise<void> {
  const file = join(folder, 'bundle.tar.gz')
  const ended = await mpreg(['debug', 'bundle', '--out', file], variablesOf(node, TOKENS.operator))
  expect(ended).toMatchObject({ code: 0 })
  keep('debug bundle', readFileSync(file))
}

function variablesOf(node: Site['node'], token: string) {
  return { MPREG_MONITORING_URL: String(node.monitoringUrl), MPREG_MONITORING_TOKEN: token }
}

/** Another process reads them, because closing a file would release this one's locks on it. */
async function readFiles({ dataDir }: Site, keep: Keep): Promise<void> {
  for (const file of filesIn(dataDir)) {
    const { stdout } = await run('cat', [file], { encoding: 'buffer', maxBuffer: 2 ** 28 })
    keep(`file ${file.slice(dataDir.length + 1)}`, stdout)
  }
}

async function readTables({ dataDir, postgres }: Site, keep: Keep): Promise<void> {
  for (const file of filesIn(dataDir).filter((name) => name.endsWith('.sqlite'))) {
    using database = new DatabaseSync(file)
    const tables = database.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").all()
    for (const { name } of tables)
      for (const row of database.prepare(`SELECT * FROM "${name}"`).all()) {
        const cells = Object.values(row).map((one) =>
          one instanceof Uint8Array ? Buffer.from(one) : one,
        )
        keep(`sqlite ${name}${row.namespace ? ` ${row.namespace}` : ''}`, cells.join('\t'))
      }
  }
  if (postgres === undefined) return
  const dump = await run(join(postgres.programs, 'pg_dump'), [postgres.url], { maxBuffer: 2 ** 28 })
  for (const part of dump.stdout.split(/^COPY mpreg\./m))
    keep(`postgres ${/^\w+/.exec(part)?.[0] ?? 'schema'}`, part.replace(/\\+[nt]/g, ' '))
}

function filesIn(folder: string): string[] {
  if (!existsSync(folder)) return []
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name, parentPath }) => join(parentPath, name))
}
