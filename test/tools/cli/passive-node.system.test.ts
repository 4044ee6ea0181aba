/** The command line reads a database that only workers use, and takes no part in their work. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { startNode, useDatabase } from '../../jobs/database-client/database.ts'
import { isPgBouncerNeeded, startPgBouncer } from '../../node/storage/pgbouncer.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { visit } from '../../observe/dashboard/visitor.ts'
import { buildRelease } from '../../releases/releases.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { connectAgent } from '../../support/mcp-client.ts'
import { startCommand } from '../../support/run-mpreg.ts'
import { KEY, type WorkersDatabase, workerOn, workersDatabase } from './workers-database.ts'

type Environment = Record<string, string>

/** Every periodic duty of a node comes up within this time. */
const ALL_DUTIES_MS = 12_000
/** What each command must print. */
const LOOKS: Readonly<Record<string, string>> = {
  'workflow list import --state failed': 'import-6',
  'workflow show import import-1': 'the sheet has no header',
  'job list workflow.review': 'review-1',
  'queue list': 'mails',
  'queue info mails': 'mails',
  'queue dead-letters workflow.import': 'import-1',
  'event list': 'welcome',
  'work list --kind run': 'import',
  'work open': 'review',
  'investigate import': 'import',
  'workflow limits': '[]',
}

function project() {
  const cwd = mkdtempSync(join(tmpdir(), 'mpreg-passive-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }))
  function start(line: string, env: Environment) {
    const words = [join(root, 'bin/mpreg'), ...line.split(' ')]
    const running = startCommand(process.execPath, words, { cwd, env })
    onTestFinished(() => void running.process.kill('SIGKILL'))
    return running
  }
  const mpreg = (line: string, env: Environment = {}) => start(line, env).finished
  async function look(env: Environment, lines = Object.keys(LOOKS)): Promise<void> {
    for (const line of lines)
      expect({ line, ...(await mpreg(line, env)) }).toMatchObject({
        code: 0,
        stdout: expect.stringContaining(LOOKS[line] as string),
      })
  }
  return { cwd, look, mpreg, start }
}

const failure = (text: string, code = 1) => ({ code, stderr: expect.stringContaining(text) })

describe.skipIf(!isPostgresNeeded)('a command with only a database', { timeout: 400_000 }, () => {
  const server = useDatabase()
  let shop: WorkersDatabase
  beforeAll(async () => {
    shop = await workersDatabase(server)
  })

  it('shows the work, and changes no row although its user may', async () => {
    const { cwd, look, start } = project()
    const env = { DATABASE_URL: shop.url }
    const before = shop.dump()
    const dashboard = start('dashboard --print', env)
    await dashboard.printed(/^http:\/\/127\.0\.0\.1:/)
    await Promise.all([look(env, ['queue info mails', 'event list']), sleep(ALL_DUTIES_MS)])
    dashboard.process.kill('SIGINT')
    expect(await dashboard.finished).toMatchObject({ code: 0 })
    expect(shop.dump()).toBe(before)
    expect(readdirSync(cwd)).toEqual([])
  })

  it('works for a user who has only SELECT, and attempts nothing else', async () => {
    const { look, mpreg } = project()
    const env = { DATABASE_URL: shop.readerUrl }
    const before = await shop.rollbacks()
    await look(env)
    const doctor = await mpreg('doctor --json', env)
    const { findings, nodes } = JSON.parse(doctor.stdout)
    expect(nodes).toEqual([])
    expect(JSON.stringify(findings)).toContain("'import'")
    expect(doctor.stdout).not.toMatch(/127\.0\.0\.1|--url/)
    expect(await shop.rollbacks()).toBe(before)
    for (const line of ['workflow cancel review review-1', 'job retry workflow.import --yes'])
      expect(await mpreg(line, env)).toMatchObject(failure('may only read'))
  })

  it('shows that user a failing step with its trace, and a stopped scheduler', async () => {
    const { mpreg } = project()
    const env = { DATABASE_URL: shop.readerUrl }
    const failing = async () => (await mpreg('doctor', env)).stdout
    await expect.poll(failing, { timeout: 60_000 }).toMatch(/no header.*work_failing/s)
    const [next = ''] = /(?<=\$ mpreg )trace show \w+/.exec(await failing()) ?? []
    expect((await mpreg(next, env)).stdout).toMatch(/import\/save.*workers-database\.ts/s)

    const url = await server.another()
    const { worker } = await workerOn(url)
    onTestFinished(() => worker.close())
    const nowMs = Date.now()
    onTestFinished(() => void vi.useRealTimers())
    for (const minutes of [34, 33, 32, 31, 30]) {
      vi.useFakeTimers({ toFake: ['Date'], now: nowMs - minutes * 60_000 })
      await worker.work({ forMs: 30_000, scheduled: true })
    }
    vi.useRealTimers()
    for (const line of ['doctor', 'doctor --since 60'])
      expect(await mpreg(line, { DATABASE_URL: url })).toMatchObject({
        code: 1,
        stdout: expect.stringContaining('scheduler_stopped'),
      })
  })

  it.skipIf(skipBrowser)('serves the dashboard to that user, and to no other', async () => {
    const dashboard = project().start('dashboard --print', { DATABASE_URL: shop.readerUrl })
    const [address] = await dashboard.printed(/^http:\S+(?=\n)/)
    expect((await fetch(new URL('/mgmt/v1/problems', address))).status).toBe(401)
    await using browser = await startChromium()
    const { complaints, page } = await visit(browser, address)
    await page.getByRole('heading', { name: 'Serverless workers' }).waitFor()
    expect(await page.getByRole('heading', { name: 'Nodes' }).count()).toBe(0)
    await page.goto(new URL('/ui/queues/default-cluster/workflow.import/jobs', address).href)
    await page.getByRole('link', { name: 'import-1' }).click()
    await page.getByText('the sheet has no header').first().waitFor()
    await page.getByText('salaries.csv').first().waitFor()
    await page.goto(new URL('/ui/problems', address).href)
    await page
      .getByText(/import/)
      .first()
      .waitFor()
    expect(complaints).toEqual([])
  })

  it('answers an agent, and ends with it', async () => {
    const agent = await connectAgent([], { DATABASE_URL: shop.readerUrl })
    onTestFinished(() => agent.client.close())
    expect((await agent.call('problems')).text).toContain('import')
    expect((await agent.call('events')).text).toContain('welcome')
    await agent.client.close()
    const sessions = "SELECT FROM pg_stat_activity WHERE usename LIKE 'reader%'"
    await expect.poll(() => server.sql(sessions), { timeout: 60_000 }).toEqual([])
  })

  it('works with read-only transactions, and says why it changes nothing', async () => {
    const { look, mpreg } = project()
    const env = { MPREG_URL: `${shop.url}?options=-c%20default_transaction_read_only%3Don` }
    await look(env, ['workflow show import import-1', 'work open'])
    expect(await mpreg('event send user.created 1', env)).toMatchObject(
      failure('only read-only transactions'),
    )
  })

  it.skipIf(!isPgBouncerNeeded)('works through a pooler, and leaves it writable', async () => {
    await using pooler = await startPgBouncer(shop.url, { default_pool_size: 1 })
    const { look, mpreg } = project()
    await look({ DATABASE_URL: pooler.url }, ['work open', 'event list'])
    expect(await mpreg('queue send reports 1', { DATABASE_URL: pooler.url })).toMatchObject({
      code: 0,
    })
  })

  it('retries, cancels and sends for a user who may, and leaves the work to the worker', async () => {
    const { sql, url } = await workersDatabase(server)
    const { mpreg } = project()
    for (const line of [
      'workflow retry import import-1',
      'job retry workflow.import --yes',
      'workflow cancel review review-1',
      'event send user.created "cy"',
    ])
      expect({ line, ...(await mpreg(`${line} --url ${url}`)) }).toMatchObject({ code: 0 })
    expect((await mpreg('audit list', { MPREG_URL: url })).stdout).toContain('user.created')
    const waiting = `SELECT q.name, count(*)::int FROM mpreg.job JOIN mpreg.queue q ON number = queue
      WHERE state NOT IN ('completed', 'blocked') GROUP BY 1 ORDER BY 1`
    expect(await sql(waiting)).toEqual([
      { name: 'mpreg.events', count: 2 },
      { name: 'workflow.import', count: 6 },
      { name: 'workflow.review', count: 1 },
    ])
    const { state, worker } = await workerOn(url)
    onTestFinished(() => worker.close())
    const count = async (workflow: string, state: 'completed' | 'cancelled') =>
      (await worker.jobs.list(`workflow.${workflow}`, { state })).jobs.length
    state.isBroken = false
    await worker.work({ forMs: 30_000 })
    expect(await count('import', 'completed')).toBe(6)
    expect(await count('review', 'cancelled')).toBe(1)
    // These are the runs of three events, and of the schedule.
    expect(await count('welcome', 'completed')).toBe(4)
  })

  it('keeps a silence for later commands', async () => {
    const env = { MPREG_URL: (await workersDatabase(server)).url }
    const { mpreg } = project()
    const silence = 'act kind silence work_slower --reason intended --input minutes=2880 --yes'
    expect(await mpreg(silence, env)).toMatchObject({ code: 0 })
    const end = async () => (await mpreg('act kind unsilence work_slower --yes', env)).stdout
    expect(await end()).toContain('notify people again')
    expect(await end()).not.toContain('notify people again')
  })

  it('only reads a database that a .env file names', async () => {
    const { cwd, mpreg } = project()
    writeFileSync(join(cwd, '.env'), `DATABASE_URL=${shop.url}\n`)
    const env = { DATABASE_URL: undefined, MPREG_DATABASE_URL: undefined } as never
    expect((await mpreg('queue list', env)).stdout).toContain('mails')
    expect(await mpreg('workflow cancel review review-1', env)).toMatchObject(
      failure('set that variable in your shell'),
    )
  })

  it('names a workflow whose runs have had no worker, at its first look', async () => {
    const { sql, url } = await workersDatabase(server)
    const { mpreg } = project()
    await mpreg('workflow start review', { MPREG_URL: url })
    await sql("UPDATE mpreg.message SET sent = sent - interval '1 hour'")
    expect((await mpreg('doctor', { MPREG_URL: url })).stdout).not.toContain('queue_unattended')
    await sql("UPDATE mpreg.served SET since = since - interval '1 hour'")
    // The worker that has this workflow is expected back, until its calls have been forgotten.
    expect((await mpreg('doctor', { MPREG_URL: url })).stdout).not.toContain('queue_unattended')
    await sql("DELETE FROM mpreg.pair WHERE namespace LIKE '%worker_calls'")
    const secret = Object.assign(new URL(url), { password: 'hunter2' }).href
    const { code, stdout } = await mpreg(`doctor --url ${secret}`)
    expect(stdout).toContain("Workflow 'review' has had no worker")
    expect(stdout).toMatch(/mpreg queue info workflow\.review --url '?postgres:/)
    expect([code, stdout.includes('hunter2')]).toEqual([1, false])
  })

  it('decrypts with keys from the environment, and does not miss them otherwise', async () => {
    const { readerUrl } = await workersDatabase(server, { isEncrypted: true })
    const { cwd, mpreg } = project()
    const show = (keys: Environment) =>
      mpreg('job show workflow.import import-1', { DATABASE_URL: readerUrl, ...keys })
    const keyless = await show({})
    expect([keyless.code, keyless.stdout.includes('no header')]).toEqual([0, false])
    const module = `export const encryption = { current: null, keys: async () => '${KEY}' }`
    writeFileSync(join(cwd, 'keys.mjs'), module)
    for (const keys of [
      { MPREG_ENCRYPTION_KEYS: `k1:${KEY}` },
      { MPREG_ENCRYPTION_MODULE: 'keys.mjs' },
    ])
      expect((await show(keys as never)).stdout).toContain('no header')
    for (const list of [KEY, `${KEY}:k1`, `k1:${KEY}A`]) {
      const refused = await show({ MPREG_ENCRYPTION_KEYS: list })
      expect(refused).toMatchObject(failure('MPREG_ENCRYPTION_KEYS', 2))
      expect(refused.stderr).not.toContain(KEY.slice(0, 20))
    }
    const agent = await connectAgent([], { DATABASE_URL: readerUrl })
    onTestFinished(() => agent.client.close())
    await agent.call('events')
    await sleep(1_000)
    expect((await agent.call('problems')).text).not.toContain('encryption_key_unusable')
  })

  it('reads the schema of release 0.8.0, and neither migrates nor changes it', async () => {
    const release = await import(buildRelease('0.8.0').module('postgres.js'))
    const old = await workersDatabase(server, { release })
    const { look, mpreg } = project()
    const env = { DATABASE_URL: old.url }
    const [before, rollbacks] = [old.dump(), await old.rollbacks()]
    // Measurements appear when their interval of ten seconds has ended.
    const measured = async () => (await mpreg('work list --kind run', env)).stdout
    await expect.poll(measured, { timeout: 60_000 }).toContain('import')
    await look(env)
    expect((await mpreg('doctor', env)).stdout).toContain("'import'")
    expect(await old.rollbacks()).toBe(rollbacks)
    expect(await mpreg('workflow retry import import-1', env)).toMatchObject(
      failure('schema of an earlier release'),
    )
    expect(old.dump()).toBe(before)
    await old.sql('DELETE FROM mpreg.migration WHERE number > 130')
    expect(await mpreg('doctor', env)).toMatchObject(failure('older than 0.8.0'))
    await old.sql('UPDATE mpreg.format SET format = 99')
    expect(await mpreg('doctor', env)).toMatchObject(failure('run the newer release'))
  })

  it('says what is wrong with an empty database, a cluster or a user', async () => {
    const { mpreg } = project()
    expect(await mpreg('doctor', { MPREG_URL: await server.another() })).toMatchObject(
      failure('No worker has used'),
    )
    expect(await mpreg('doctor', { MPREG_URL: shop.url, MPREG_CLUSTER_ID: 'x' })).toMatchObject(
      failure('one of default-cluster'),
    )
    await server.sql('CREATE ROLE stranger LOGIN')
    const stranger = Object.assign(new URL(shop.url), { username: 'stranger' }).href
    for (const name of ['MPREG_URL', 'DATABASE_URL'])
      expect(await mpreg('doctor', { [name]: stranger })).toMatchObject(failure('SELECT on all'))
    const { readerUrl, sql } = await workersDatabase(server)
    await sql('REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA mpreg FROM PUBLIC')
    expect(await mpreg('doctor', { MPREG_URL: readerUrl })).toMatchObject(
      failure('grant it EXECUTE'),
    )
  })

  it('leaves publications and deliveries to real nodes', async () => {
    const { mpreg } = project()
    for (const line of ['client publish news 1', 'queue receive reports', 'token list']) {
      expect(await mpreg(line, { DATABASE_URL: shop.url })).toMatchObject(
        failure('No node is running'),
      )
      expect(await mpreg(line, { MPREG_URL: shop.url })).toMatchObject(
        failure('needs a running node', 2),
      )
    }
  })

  it('asks the replicas of DATABASE_URL, and still fails when they are down', async () => {
    const { url } = await workersDatabase(server)
    const { look, mpreg } = project()
    const node = await startNode(url, { monitoringEnabled: true, monitoringPort: 0 })
    onTestFinished(() => node.stop())
    expect((await mpreg('doctor', { DATABASE_URL: url })).stderr).toContain('Nodes examined: 1')
    expect((await mpreg('doctor', { MPREG_URL: url })).stderr).toContain('also has 1 running node')
    await node.stop()
    for (const line of ['doctor', 'queue list'])
      expect(await mpreg(line, { DATABASE_URL: url })).toMatchObject(failure('No node is running'))
    await look({ MPREG_URL: url }, ['queue list'])
  })
})
