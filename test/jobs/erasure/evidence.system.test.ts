/** The errors of erased work leave the traces, logs and measurements of every node. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { Erasing, Node, SettingsInput } from '../../../src/index.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { createTimeLapse } from '../../observe/monitoring/time-lapse.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { useDatabase } from '../database-client/database.ts'
import { eventually, inSqlite } from '../encryption/nodes.ts'
import { readable } from '../personal-data/markers.ts'
import { dumpOf, filesIn } from './stored.ts'

const tags = { customer: 'c-17' }
const ERASED = ['Tagged', 'Named', 'Handled', 'Dead', 'Submitted'].map((word) => `Ada${word}`)
/** An erased run and another one have both failed with the last of these. */
const KEPT = ['BobOther', 'everybody']
const PAGES = ['traces?outcome=failed', 'logs', 'work', 'work?kind=step', 'problems', 'queues']

async function start(settings: SettingsInput): Promise<MonitoredNode> {
  const all = { port: 0, logLevel: 'WARNING', enableDefaultQueue: true, ...settings } as const
  const one = await startMonitored(all, undefined, { env: createTimeLapse(5), logSink() {} })
  onTestFinished(one.stop)
  return one
}

async function shownBy({ get }: MonitoredNode): Promise<string> {
  const pages = PAGES.map(async (page) => (await get(`/mgmt/v1/${page}`)).text())
  return (await Promise.all(pages)).join('\n')
}

const wordsIn = (text: string) => [...ERASED, ...KEPT].filter((word) => text.includes(word))

/** A failure shows the surroundings of each erased word. Base64 has shorter starts by chance. */
function expectOnlyKept(text: string): void {
  expect(text.match(/.{0,200}Ada(?:Tag|Nam|Han|Dea|Sub).{0,100}/gs)).toBeNull()
  expect(wordsIn(text)).toEqual(KEPT)
}

async function failSomeWork(one: MonitoredNode, worker: Node = one.node): Promise<void> {
  const { node } = one
  const fail = (name: unknown) =>
    Promise.reject(new Error(`no delivery to ${name}\nin this street`))
  await node.declareQueue('workflow.deliver')
  await worker.workflow('deliver', (run, name) =>
    run.step('label', () => fail(name), { retries: 0 }),
  ).ready
  for (const [name, options] of [
    ['AdaTagged', { tags }],
    ['AdaNamed', { id: 'named' }],
    ['BobOther', { tags: { customer: 'c-18' } }],
    ['everybody', { tags }],
    ['everybody', {}],
  ] as const)
    await expect((await node.workflows.start('deliver', name, options)).result()).rejects.toThrow(
      name,
    )
  await node.declareQueue('mails', { maxRetries: 1, retryBackoffSeconds: 0.01 })
  worker.consume(
    'mails',
    ({ attempt, payload }) => (payload === 'AdaHandled' && attempt > 1) || fail(payload),
  )
  for (const name of ['AdaHandled', 'AdaDead']) await node.send('mails', name, { tags })
  await expect((await node.submit('mails', 'AdaSubmitted', { tags })).result()).rejects.toThrow()
  await eventually(async () => {
    expect(await node.anywhere.queues.deadLetters('mails')).toHaveLength(2)
    expect(wordsIn(await shownBy(one))).toEqual([...ERASED, ...KEPT])
    expect(await (await one.get('/mgmt/v1/work?kind=step')).text()).toContain('deliver/label')
  })
}

async function erase(eraser: Erasing): Promise<void> {
  expect(await eraser.erase({ tags })).toMatchObject({ runs: 2, jobs: 1, deadLetters: 1 })
  expect(await eraser.erase({ workflow: 'deliver', id: 'named' })).toMatchObject({ runs: 1 })
}

it('erases them on SQLite, also from a node that only has the worker', async () => {
  const storages = [inSqlite(), { ...inSqlite(), name: 'worker' }] as const
  const first = await start(storages[0])
  const second = await start({ ...storages[1], peers: [first.node.url] })
  await failSomeWork(first, second.node)
  await erase(first.node)
  for (const one of [first, second]) expectOnlyKept(await shownBy(one))
  for (const one of [first, second]) await one.stop()
  for (const { persistenceConfig } of storages)
    expectOnlyKept(readable(await filesIn(String(persistenceConfig?.dataDir))))
})

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  const database = useDatabase()

  it.each(['a later replica', 'a client beside a replica', 'a client alone'])(
    'erases them through %s',
    async (way) => {
      const place = { databaseUrl: await database.another() }
      const stored = async () =>
        readable(await dumpOf({ ...database.server, url: place.databaseUrl }))
      let replica: MonitoredNode | undefined = await start(place)
      await failSomeWork(replica)
      if (way !== 'a client beside a replica') await replica.stop()
      if (way === 'a later replica') replica = await start(place)
      if (way === 'a client alone') replica = undefined
      await using client = await connect(place)
      await erase(way === 'a later replica' && replica ? replica.node : client)
      expectOnlyKept(await stored())
      replica ??= await start(place)
      expectOnlyKept(await shownBy(replica))
      await replica.stop()
      expectOnlyKept(await stored())
    },
  )

  it('erases them through a command that has only the database', async () => {
    const databaseUrl = await database.another()
    const replica = await start({ databaseUrl })
    await failSomeWork(replica)
    await replica.stop()
    for (const words of [
      'tags erase customer=c-17',
      'queue job-erase workflow.deliver --input job_id=named',
    ]) {
      const ended = await mpreg(['act', ...words.split(' '), '--yes'], {
        MPREG_URL: databaseUrl,
      })
      expect(ended.code, ended.stderr).toBe(0)
    }
    expectOnlyKept(readable(await dumpOf({ ...database.server, url: databaseUrl })))
  })
})
