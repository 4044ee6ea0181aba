/** A node without keys shares a database with a worker that encrypts its events. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { QueueFront } from '../../../src/jobs/server/front/queue-front.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { newName, startNode, useDatabase } from '../database-client/database.ts'

const encryption = { current: 'k1', keys: { k1: Buffer.alloc(32, 1) } }
const OLDER_KEY = { encryption: { current: 'k0', keys: { k0: Buffer.alloc(32, 2) } } }
const PATIENTLY = { timeout: 60_000, interval: 100 }
/** The node looks at the queue several times in this time. */
const LOOKS_MS = 2_500

interface NodeKeys {
  readonly encryption?: typeof OLDER_KEY.encryption
}

describe.skipIf(!isPostgresNeeded)('a node without keys', () => {
  const database = useDatabase()

  async function besideKeylessNode(options: NodeKeys = {}) {
    const place = { databaseUrl: database.url, clusterId: newName() }
    const worker = await connect({ ...place, encryption })
    onTestFinished(() => worker.close())
    const welcomed: unknown[] = []
    worker.workflow('welcome', (run, data) => run.step('mail', () => welcomed.push(data)), {
      on: 'user.created',
    })
    await worker.setUp()
    const settings = { clusterId: place.clusterId }
    const node = await startNode(database.url, settings, options)
    onTestFinished(() => node.stop())
    await worker.events.send('user.created', 'first')
    await vi.waitFor(() => expect(node.diagnosis().key_faults).toHaveLength(1), PATIENTLY)
    await worker.work({ forMs: 60_000 })
    expect(welcomed).toEqual(['first'])
    const rows = () =>
      database.sql(
        `SELECT m.xmin::text, due FROM mpreg.message m JOIN mpreg.queue q ON number = queue
        WHERE cluster = $1 AND q.name = 'mpreg.events' ORDER BY m.id`,
        [place.clusterId],
      )
    return { node, place, rows, welcomed, worker }
  }

  it.each([
    ['no keys', {}],
    ['only an older key', OLDER_KEY],
  ] as const)(
    'leaves encrypted events ready for the worker that has their key, if it has %s',
    async (_, options) => {
      const { rows, welcomed, worker } = await besideKeylessNode(options)
      for (const name of ['ada', 'bob', 'cy']) await worker.events.send('user.created', name)
      const sent = await rows()
      expect(sent).toMatchObject([{ due: null }, { due: null }, { due: null }])
      await sleep(LOOKS_MS)
      expect(await rows()).toEqual(sent)
      await worker.work({ forMs: 60_000 })
      expect(welcomed.toSorted()).toEqual(['ada', 'bob', 'cy', 'first'])
    },
  )

  it('with other keys defers an abandoned event, and does not poll', async () => {
    const { node, rows, worker } = await besideKeylessNode(OLDER_KEY)
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 600_000 })
    await worker.events.send('user.created', 'lost').finally(() => vi.useRealTimers())
    await vi.waitFor(
      async () => expect(await rows()).toMatchObject([{ due: expect.anything() }]),
      PATIENTLY,
    )
    const receive = vi.spyOn(QueueFront.prototype, 'receive')
    onTestFinished(() => receive.mockRestore())
    await vi.waitFor(
      () => expect(receive.mock.lastCall?.[0].waitSeconds).toBeGreaterThan(0),
      PATIENTLY,
    )
    expect(node.diagnosis().key_faults).toHaveLength(1)
  })

  it('reports no fault for the ended events that it only lists', async () => {
    const { node, place } = await besideKeylessNode()
    await node.stop()
    const later = await startMonitored({ ...place, port: 0 })
    onTestFinished(later.stop)
    expect(JSON.stringify((await later.json('/mgmt/v1/workflow-events')).body)).toContain(
      'encrypted',
    )
    expect(later.node.diagnosis().key_faults).toBeUndefined()
  })

  it.each([1, 150])('still delivers a plain event behind %i old encrypted ones', async (count) => {
    const { node, worker } = await besideKeylessNode()
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 600_000 })
    try {
      for (let sent = 0; sent < count; sent++) await worker.events.send('user.created', sent)
    } finally {
      vi.useRealTimers()
    }
    for (const queue of ['mpreg.events', 'workflow.welcome'])
      await node.declareQueue(queue, { requireEncryption: false })
    await node.events.send('user.created', 'plain')
    await vi.waitFor(async () => {
      const { jobs } = await node.jobs.list('workflow.welcome', { state: 'waiting' })
      expect(jobs).toHaveLength(1)
    }, PATIENTLY)
  })
})
