/** Forks and the control of schedules on real storages, and through the database client. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { OPERATOR, startManaged } from '../../../observe/monitoring/job-browser.ts'
import { startMonitored } from '../../../support/monitored-node.ts'
import { mpreg } from '../../../support/run-mpreg.ts'
import { clientOf, useDatabase } from '../../database-client/database.ts'
import { inPostgres, inSqlite } from '../generated/worlds.ts'
import { checkSchedule } from './schedule-model.ts'

it('a schedule in SQLite is paused, triggered and backfilled as the model is', () =>
  checkSchedule(inSqlite, { seed: 1, operations: 24 }))

it('the commands fork a run and control a schedule, and the audit log has their changes', async () => {
  const { json, node } = await startMonitored({ mgmtEnabled: true })
  onTestFinished(() => node.stop())
  await node.workflow('report', (run) => run.step('write', () => 'written')).ready
  await node.workflows.schedule('report', 'yearly', { cron: '0 0 1 1 *' })
  const command = async (verb: string, ...args: string[]) =>
    JSON.parse((await mpreg(['workflow', verb, 'report', ...args, '--url', node.url])).stdout)

  expect(await command('pause', 'yearly')).toEqual({ paused: true, changed: true })
  expect(await command('trigger', 'yearly', '--id', 'a')).toEqual({ id: 'a', is_new: true })
  expect(
    await command(
      'backfill',
      'yearly',
      '--allow-repeats',
      '--since',
      '2023-06-01 00:00',
      '--until',
      '2024-06-01 00:00',
    ),
  ).toMatchObject({ scheduled_for: '2024-01-01T00:00:00.000Z', is_new: true })
  expect(await command('resume', 'yearly')).toEqual({ paused: false, changed: true })
  await node.workflows.get('report', 'a').result()
  const { plan } = await command('fork', 'a', 'write', '--dry-run')
  expect(plan.repeats).toEqual([{ step: 'write', kind: 'step' }])
  expect(await command('fork', 'a', 'write', '--id', 'b', '--run-timeout', '600')).toEqual({
    id: 'b',
    is_new: true,
    plan,
  })
  expect(await command('fork', 'a', 'write', '--replace')).toMatchObject({ id: 'a', is_new: true })

  const audit = async () => JSON.stringify((await json('/mgmt/v1/audit')).body)
  await expect.poll(audit, { timeout: 10_000 }).toContain("forked at step 'write' as run b")
  await expect.poll(audit, { timeout: 10_000 }).toContain('in its own place')
  for (const text of ['triggered', 'backfilled', 'mpreg workflow resume report yearly'])
    expect(await audit()).toContain(text)
})

it('the action lets a fork replace its original', async () => {
  const { json, node, stop } = await startManaged('ada')
  onTestFinished(stop)
  let writes = 0
  await node.workflow('report', (run) => run.step('write', () => ++writes)).ready
  await (await node.workflows.start('report', null, { id: 'a' })).result()
  const { body } = await json('/mgmt/v1/queue/workflow.report/job-fork', {
    method: 'POST',
    headers: { authorization: `Bearer ${OPERATOR}`, 'content-type': 'application/json' },
    body: JSON.stringify({ job_id: 'a', step: 'write', replace: true }),
  })
  expect(JSON.stringify(body)).toContain('in its own place')
  expect(await node.workflows.get('report', 'a').result()).toBe(2)
})

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  const database = useDatabase()

  it('a schedule follows the model, also through the database client', async () => {
    const url = await database.another()
    const otherClient = async (clusterId: string) =>
      (await clientOf({ databaseUrl: url, clusterId })).workflows
    await checkSchedule(inPostgres(url), { seed: 1, operations: 24, otherClient })
  })

  it('the database client forks a run', async () => {
    let count = 0
    await using worker = database.node.workflow('count', async (run) => [
      await run.step('a', () => ++count),
      await run.step('b', () => ++count),
    ])
    await worker.ready
    const { workflows } = await clientOf(database.url)
    const run = await workflows.start('count', null)
    await run.result()
    expect(await (await workflows.fork('count', run.id, { from: 'b' })).result()).toEqual([1, 3])
  })
})
