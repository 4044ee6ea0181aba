/** `mpreg storage prepare-copy`, on dumps of a production database that keeps running. */
import { readFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { suspended } from '../../jobs/workflows/flows.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'
import { dump, PATIENCE, sql, startReplica, startServer } from './servers.ts'

const ALL_WORK = ['charged', 'failure', 'mail delayed', 'mail tick']
const prepareCopy = (...words: string[]) => mpreg(['storage', 'prepare-copy', ...words])

/** Declares what production and staging both declare. It returns the work that has been done. */
async function runApplication(node: Node, hasHandlers = true): Promise<Set<string>> {
  const done = new Set<string>()
  await node.declareQueue('mails')
  await node.declareQueue('pages', { maxRetries: 0 })
  await node.anywhere.queues.schedule('mails', 'often', { cron: '* * * * * *', payload: 'tick' })
  await node.workflow('pay', async (run) => {
    await run.sleep('grace', 3_600_000)
    await run.step('charge', () => void done.add('charged'))
  }).ready
  node.consume('mails', ({ payload }) => void done.add(`mail ${payload}`))
  node.consume('pages', () => Promise.reject(new Error('no paper')), {
    onError() {},
    ...(hasHandlers && { onFailed: () => void done.add('failure') }),
  })
  return done
}

/** Returns a copy in which a delayed message, a tick, a sleeping run and a failure are all due. */
async function copyProduction(test: TestContext) {
  const server = await startServer(test)
  const production = await startReplica(test, server.url)
  await runApplication(production, false)
  await production.send('mails', 'delayed', { delaySeconds: 600 })
  await production.declareQueue('running', { maxRetries: 0, defaultVisibilityTimeoutSeconds: 600 })
  await production.submit('running', 1)
  await production.call('queue_receive', 'running')
  await suspended(await production.workflows.start('pay', null))
  await (await production.submit('pages', 1)).result().catch(() => {})
  await production.anywhere.coordination.lock('nightly', { leaseSeconds: 600 })
  const url = server.url.replace(/postgres$/, 'staging')
  await sql(server.url, 'CREATE DATABASE staging')
  await (await dump(server, server.url))(url)
  await sql(
    url,
    `UPDATE mpreg.message SET due = now() WHERE consumers IS NULL AND due IS NOT NULL;
     UPDATE mpreg.job SET wake = now() WHERE state = 'suspended';
     UPDATE mpreg.job_part SET value = regexp_replace(value, '\\d{10}(\\.\\d+)?', '1000000000', 'g')
     WHERE starts_with(name, 'step/')`,
  )
  return { production, productionUrl: server.url, url }
}

/** Resolves when a queue of staging's own has had several ticks, and has reported a failure. */
async function ownWorkHasRun({ expect }: TestContext, node: Node): Promise<void> {
  let ticks = 0
  await node.declareQueue('own', { maxRetries: 0 })
  await node.anywhere.queues.schedule('own', 'often', { cron: '* * * * * *', payload: null })
  const failed = new Promise((onFailed) => {
    const handle = ({ payload }: { payload: unknown }) =>
      payload === null ? void ticks++ : Promise.reject(new Error('fails'))
    node.consume('own', handle, { onError() {}, onFailed })
  })
  await node.submit('own', 'fail')
  await failed
  await expect.poll(() => ticks, PATIENCE).toBeGreaterThan(3)
}

describe.runIf(isPostgresNeeded)('a copy for staging', () => {
  it('runs none of the copied work until its queues are resumed', async (test) => {
    const { expect } = test
    const { url } = await copyProduction(test)
    const { code, stdout } = await prepareCopy(url, '--yes')
    expect(code).toBe(0)
    expect(stdout).toMatch(/workflow\.pay.*mpreg queue resume.*--discard/s)
    for (const table of ['replica', 'owner', 'lease'])
      expect(await sql(url, `SELECT FROM mpreg.${table}`)).toEqual([])

    const running = `SELECT attempt, consumers FROM mpreg.message
        WHERE queue = (SELECT number FROM mpreg.queue WHERE name = 'running')`
    expect(await sql(url, running)).toEqual([{ attempt: 0, consumers: null }])

    const messages = () =>
      sql(url, "SELECT name FROM mpreg.message WHERE body LIKE '%tick%' ORDER BY 1")
    const copied = await messages()
    const staging = await startReplica(test, url)
    const done = await runApplication(staging)
    await ownWorkHasRun(test, staging)
    expect([...done]).toEqual([])
    expect(await messages()).toEqual(copied)
    expect(staging.listPeers()).toEqual([])

    await sql(url, "DELETE FROM mpreg.message WHERE body LIKE '%tick%'")
    for (const queue of ['mails', 'pages', 'workflow.pay'])
      expect(await mpreg(['queue', 'resume', queue, '--url', staging.url])).toMatchObject({
        code: 0,
      })
    await expect.poll(() => [...done].sort(), PATIENCE).toEqual(ALL_WORK)

    // From now on, a pause is an ordinary one, during which ticks are added.
    await mpreg(['queue', 'pause', 'mails', '--url', staging.url])
    await expect.poll(async () => (await messages()).length, PATIENCE).toBeGreaterThan(3)
  })

  it('is migrated and paused if it has an earlier schema', async (test) => {
    const { url } = await startServer(test)
    await sql(
      url,
      readFileSync(new URL('../storage/postgres-format-1.sql', import.meta.url), 'utf8'),
    )
    test.expect(await prepareCopy(url, '--yes')).toMatchObject({ code: 0 })
    const taken = `SELECT paused, attempt, consumers FROM mpreg.queue, mpreg.message m WHERE m.name = 'taken'`
    test.expect(await sql(url, taken)).toEqual([{ paused: true, attempt: 0, consumers: null }])
  })

  it('has only its own work after --discard', async (test) => {
    const { expect } = test
    const { url } = await copyProduction(test)
    expect(await prepareCopy(url, '--yes')).toMatchObject({ code: 0 })
    expect(await prepareCopy(url, '--yes', '--discard')).toMatchObject({ code: 0 })
    for (const table of ['message', 'job', 'job_part', 'schedule'])
      expect(await sql(url, `SELECT FROM mpreg.${table}`)).toEqual([])
    const staging = await startReplica(test, url)
    const done = await runApplication(staging)
    await ownWorkHasRun(test, staging)
    await expect.poll(() => [...done], PATIENCE).toEqual(['mail tick'])
  })

  it('is not changed without a confirmation, and production is refused', async (test) => {
    const { expect } = test
    const { productionUrl, url } = await copyProduction(test)
    await sql(url, "UPDATE mpreg.owner SET seen = now() - interval '1 day'")
    expect(await prepareCopy(url, '--dry-run', '--yes')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('Nothing was changed'),
    })
    expect(await prepareCopy(url)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('--yes'),
    })
    expect(await prepareCopy(productionUrl, '--yes', '--discard')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('is in use by the node'),
    })
    for (const one of [url, productionUrl]) {
      expect(await sql(one, 'SELECT FROM mpreg.queue WHERE paused')).toEqual([])
      expect(await sql(one, 'SELECT FROM mpreg.lease')).toHaveLength(1)
    }
    expect(await prepareCopy(url.replace(/staging$/, 'template1'), '--yes')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('has no tables of MPREG'),
    })
  })

  it('is told from production by its heartbeats, if the sessions have other names', async (test) => {
    const { url } = await startServer(test)
    await startReplica(test, `${url}?application_name=shop`)
    test.expect(await prepareCopy(url, '--yes')).toMatchObject({
      code: 1,
      stderr: test.expect.stringContaining('is in use by the node'),
    })
  })
})
