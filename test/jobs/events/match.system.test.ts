/** The option `match` with real storages, encryption, transactions and workers without a node. */
import { expect, it, onTestFinished } from 'vitest'
import * as mpreg from '../../../src/index.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { OPERATOR, SECRET, startManaged } from '../../observe/monitoring/job-browser.ts'
import { inPostgres, STORAGES } from '../../support/nodes.ts'
import { mpreg as command } from '../../support/run-mpreg.ts'
import { checkMatches, type EventNode } from './match-streams.ts'
import { connectionTo } from './worlds.ts'

const QUIET = {
  host: '127.0.0.1',
  port: 0,
  logLevel: 'CRITICAL',
  monitoringEnabled: false,
} as const
const encryption = { current: 'k1', keys: { k1: Buffer.alloc(32, 7) } }

it.each(STORAGES)('encrypted runs get their events in order in %s', async (_, create) => {
  const storage = await create()
  const nodes: EventNode[] = []
  while (nodes.length < (storage.databaseUrl ? 2 : 1)) {
    const node = await mpreg.createNode({ ...QUIET, ...storage }, { encryption })
    onTestFinished(() => node.stop())
    await node.start()
    nodes.push(node)
  }
  await checkMatches(nodes, 7)
})

it.runIf(isPostgresNeeded)('a match in a transaction counts from its send', async () => {
  const databaseUrl = `${(await inPostgres()).databaseUrl}`
  const worker = await connect({ databaseUrl })
  onTestFinished(() => worker.close())
  await worker.workflow('order', (run) => run.waitFor('end'), {
    on: { event: 'placed', key: 'order' },
    cancelOn: { event: 'left', match: 'user' },
  }).ready
  const transaction = await connectionTo(databaseUrl)
  await transaction.query('BEGIN')
  await worker.events.send('placed', { order: 1, user: 1 })
  await worker.events.send('placed', { order: 2, user: 1 }, { transaction })
  await worker.events.send('left', { user: 1 }, { transaction })
  await worker.events.send('placed', { order: 3, user: 1 }, { transaction })
  await transaction.query('COMMIT')
  do await worker.work({ forMs: 60_000 })
  while ((await worker.jobs.list('mpreg.events', { open: true })).jobs.length > 0)
  const { runs } = await worker.workflows.list()
  expect(runs.map(({ eventKey, state }) => `${eventKey} ${state}`).sort()).toEqual([
    '1 cancelled',
    '2 cancelled',
    '3 suspended',
  ])
})

it('shows operators the keys and tags of events and runs, but no matched value', async () => {
  const { node, stop, url } = await startManaged('ada')
  onTestFinished(stop)
  node.workflow('order', (run) => run.waitFor('end'), {
    on: { event: 'placed', key: 'order' },
    cancelOn: { event: 'left', match: 'user' },
  })
  const data = { order: 'o-17', user: SECRET }
  for (const name of ['placed', 'left'])
    await (await node.events.send(name, data, { id: 'e', tags: { shop: 'acme' } })).effects()
  const env = { MPREG_MONITORING_URL: url, MPREG_MONITORING_TOKEN: OPERATOR }
  for (const line of ['event list placed', 'event list left', 'job list workflow.order']) {
    const { stdout } = await command(line.split(' '), env)
    for (const text of ['o-17', 'shop=acme', 'placed~e']) expect(stdout).toContain(text)
    expect(stdout).not.toContain(SECRET)
  }
})
