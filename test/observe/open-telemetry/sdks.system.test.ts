/**
 * The real SDKs of Sentry and OpenTelemetry beside a node. Each must deliver the same spans and
 * errors as in the same program without a node. The program uses the guide's recipe for Sentry.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, symlinkSync } from 'node:fs'
import path from 'node:path'
import { beforeAll, describe, expect, it, vi } from 'vitest'
import type { WorkSummary } from '../../../src/core/wire/index.ts'
import { PageProject } from '../../guides/page-project.ts'
import { newName, useDatabase } from '../../jobs/database-client/database.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { Collector } from './collector.ts'
import { installSdks } from './installed-sdks.ts'

const MARKER = 'Zebulon'
const TOKEN = 'operators-only'.repeat(3)
const PLACES = ['route', 'call', 'job', 'step']
const ROUNDS = 4
const TASKS: string[] = [...Array(ROUNDS).fill('charge'), 'fail', 'leave']
const PATIENTLY = { timeout: 60_000, interval: 500 }

type Sdk = 'Sentry' | 'Sentry on OpenTelemetry' | 'OpenTelemetry'

interface Loading {
  readonly first: 'SDK' | 'node'
  /** Where the node keeps its queues. Without it, there is no node. */
  readonly storage?: 'PostgreSQL' | 'memory'
}

const LOADINGS: readonly Loading[] = [
  { first: 'SDK', storage: 'PostgreSQL' },
  { first: 'node', storage: 'memory' },
  { first: 'node', storage: 'PostgreSQL' },
]

describe.runIf(isPostgresNeeded)('a real SDK', { timeout: 240_000 }, () => {
  const database = useDatabase()
  let project: PageProject
  beforeAll(async () => {
    const installed = path.join(installSdks(), 'node_modules')
    project = await PageProject.open('docs/build/hooks.md', [])
    for (const scope of ['@opentelemetry', '@sentry'])
      symlinkSync(path.join(installed, scope), path.join(project.folder, 'node_modules', scope))
    copyFileSync(
      path.join(import.meta.dirname, 'sdk-shop.mjs'),
      path.join(project.folder, 'shop.mjs'),
    )
    return () => project.close()
  }, 300_000)

  async function startShop(sdk: Sdk, loading: Loading, urls: object) {
    const settings = {
      ...{ host: '127.0.0.1', port: 0, clusterId: newName() },
      ...{ logLevel: 'DEBUG', monitoringToken: TOKEN },
    }
    const given = { ...urls, ...loading, databaseUrl: database.url, marker: MARKER, sdk, settings }
    // The SDKs get none of this process's variables, which might name a real service.
    const child = spawn(process.execPath, ['shop.mjs', JSON.stringify(given)], {
      cwd: project.folder,
      env: {},
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    let log = ''
    child.stderr?.on('data', (part) => (log += part))
    const exited = once(child, 'close')
    const ended = exited.then(() => Promise.reject(new Error(`the shop has ended: ${log}`)))
    const next = () => Promise.race([once(child, 'message'), ended])
    const [{ monitoring, url }] = await next()
    return {
      monitoring: monitoring as string | undefined,
      log: () => log,
      request: async (route: string) => (await fetch(url + route)).status,
      command: (name: string) => child.send(name) && next(),
      crash: async () => child.send('crash') && (await exited)[0],
      [Symbol.dispose]: () => void child.kill('SIGKILL'),
    }
  }

  async function runShop(sdk: Sdk, loading: Loading) {
    await using collector = new Collector()
    await using bank = new Collector()
    const urls = { collector: await collector.listen(), bank: await bank.listen() }
    using shop = await startShop(sdk, loading, urls)
    const statuses: number[] = []
    for (const task of TASKS)
      for (const place of PLACES) statuses.push(await shop.request(`/${place}/${task}`))
    await shop.command('running')
    const own = shop.monitoring && (await readNode(shop.monitoring, [urls.bank, database.url]))
    await shop.command('stop')
    await shop.command('stopped')
    for (const task of ['charge', 'fail']) statuses.push(await shop.request(`/route/${task}`))
    await shop.command('flush')
    const exitCode = await shop.crash()
    const { errors, spans } = collector
    return { errors, exitCode, spans, statuses, own: `${own}${shop.log()}` }
  }

  describe.for<Sdk>(['Sentry', 'Sentry on OpenTelemetry', 'OpenTelemetry'])('%s', (sdk) => {
    it.for(LOADINGS)('loses and doubles nothing: $first first, in $storage', async (loading) => {
      const [alone, beside] = await Promise.all([
        runShop(sdk, { first: 'SDK' }),
        runShop(sdk, loading),
      ])
      const charges = PLACES.length * ROUNDS + 1
      expect(countsOf(alone.spans)[`charge ${MARKER}`]).toBe(charges)
      const queries = Object.entries(countsOf(alone.spans)).find(([name]) => /SELECT/.test(name))
      expect(queries?.[1]).toBe(charges)
      expect([beside.statuses, beside.exitCode]).toEqual([alone.statuses, 1])
      expect(new Set(beside.spans.map(({ id }) => id)).size).toBe(beside.spans.length)
      expect.soft(countsOf(beside.spans)).toEqual(countsOf(alone.spans))
      expect.soft(messagesOf(beside.errors)).toEqual(messagesOf(alone.errors))
      expect(beside.own).not.toContain(MARKER)
      // The node has read the spans that hold the marker.
      if (sdk === 'OpenTelemetry') expect.soft(beside.own).toContain('shop-tracer')
      if (sdk === 'OpenTelemetry') return
      // Each place fails once and leaves two rejections. Another failure and the crash follow.
      expect(alone.errors).toHaveLength(3 * PLACES.length + 2)
      const tagsOf = (place: string) =>
        beside.errors.find(({ message }) => message === `${place} has failed`)?.tags
      const shared = { tenant: 'acme', 'mpreg.trace': expect.stringMatching(/^[\da-f]{32}$/) }
      expect(tagsOf('job')).toEqual({ ...shared, 'mpreg.kind': 'job', 'mpreg.name': 'chores' })
      expect(tagsOf('step')).toEqual({
        ...shared,
        ...{ 'mpreg.kind': 'step', 'mpreg.name': 'errand', 'mpreg.step': 'work' },
      })
      expect([tagsOf('route'), tagsOf('call')]).toEqual([undefined, undefined])
    })
  })
})

const messagesOf = (errors: Collector['errors']) => errors.map(({ message }) => message).sort()

/** Counts spans by name, apart from the node's own and those of this test's questions to it. */
function countsOf(spans: Collector['spans']): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const { details, name } of spans)
    if (!/^\["mpreg"|(?:rpc|messaging)\.system|\/mgmt\/v1|\/metrics/.test(details))
      counts[name] = (counts[name] ?? 0) + 1
  return counts
}

/** Checks that the node has counted each request once, and returns all that it shows. */
async function readNode(monitoring: string, hosts: readonly string[]): Promise<string> {
  const headers = { authorization: `Bearer ${TOKEN}` }
  const answers: string[] = []
  async function read(route: string): Promise<string> {
    const response = await fetch(monitoring + route, { headers })
    expect(response.status, route).toBe(200)
    answers.push(await response.text())
    return answers.at(-1) as string
  }
  async function count(kind: string, name = ''): Promise<number> {
    const rows: WorkSummary[] = JSON.parse(await read(`/mgmt/v1/work?kind=${kind}`)).work
    const own = rows.filter((row) => row.operation === '' && row.name.includes(name))
    return own.reduce((sum, row) => sum + row.count, 0)
  }
  await vi.waitFor(async () => {
    const requests = hosts.map((url) => count('dependency', new URL(url).host))
    expect(await Promise.all([count('route'), count('call'), ...requests])).toEqual([
      PLACES.length * TASKS.length,
      TASKS.length,
      ...hosts.map(() => PLACES.length * ROUNDS),
    ])
  }, PATIENTLY)
  const ids = new Set((await read('/mgmt/v1/traces?limit=100')).match(/\b[\da-f]{32}\b/g))
  expect(ids.size).toBeGreaterThan(0)
  for (const id of ids) await read(`/mgmt/v1/timelines/${id}?whole=true`)
  for (const route of ['work', 'work/graph', 'work/open', 'problems'])
    await read(`/mgmt/v1/${route}`)
  await read('/metrics/prometheus')
  return answers.join('\n')
}
