/** Lists and polls that cover several tenants while the key service of one hangs. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { isEncryptionError } from '../../../src/index.ts'
import { ConsumerCalls } from '../../../src/jobs/client/consumer-calls.ts'
import { reportEvents } from '../../../src/jobs/server/events/events-report.ts'
import { endsWait } from '../../../src/jobs/server/jobs/job-reports.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import type { JobReport } from '../../../src/jobs/wire/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { secretOf } from './keys.ts'

const TENANTS = ['slow', 'quick']
const HANGING_MS = 3_600_000
const SOON_MS = 1_000

async function setUp(nodes = 1) {
  let slowMs = 0
  const keys = (id: string): Promise<Buffer> =>
    new Promise((resolve) => {
      fabric.env(0).timers.after(id === 'slow' ? slowMs : 0, () => resolve(secretOf(id)))
    })
  const lines: string[] = []
  const fabric = await createTestFabric({
    nodes,
    seed: 1,
    encryption: { current: 'shared', keyFor: ({ tags }) => tags.tenant, keys },
    log: (line) => void lines.push(JSON.stringify(line)),
    settings: { enableDefaultQueue: true },
  })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  await fabric.settle(node.declareQueue('work', { maxRetries: 0 }))
  for (const tenant of TENANTS)
    await fabric.settle(
      node.submit('work', `Ada of ${tenant}`, {
        messageId: tenant,
        tags: { tenant, plan: 'free' },
      }),
    )
  /** Lets the cached keys expire, and sets the time of the slow tenant's next lookups. */
  async function slowDown(ms: number): Promise<void> {
    await fabric.advance(SOON_MS)
    slowMs = ms
    await fabric.advance(61_000)
  }
  const list = (fun: string, kwargs: object) =>
    node.callWith({ kwargs: { queue_name: 'work', ...kwargs } }, fun).then(JSON.stringify)
  return { fabric, lines, list, node, slowDown }
}

function fail({ payload }: { readonly payload: unknown }): never {
  throw new Error(`${payload} has no address`)
}

it.each([
  ['queue_peek', {}],
  ['queue_peek', { tags: { plan: 'free' } }],
  ['queue_dead_letters', {}],
  ['queue_dead_letters', { tags: { plan: 'free' } }],
  ['queue_job_list', { query: {} }],
])('%s with %j shows the other tenants, and uses no expired key', async (fun, kwargs) => {
  const { fabric, list, node, slowDown } = await setUp()
  if (fun !== 'queue_peek') node.consume('work', fail)
  await slowDown(HANGING_MS)
  const text = await fabric.settle(list(fun, kwargs), SOON_MS)
  expect(text).toContain('Ada of quick')
  expect(text).toContain('"slow"')
  expect(text).not.toContain('Ada of slow')
})

it.each([{ tags: { tenant: 'slow' } }, { error: 'Ada of' }] as const)(
  'a list of %j waits for a slow key',
  async (query) => {
    const { fabric, list, node, slowDown } = await setUp()
    node.consume('work', fail)
    await slowDown(3_000)
    expect(await fabric.settle(list('queue_job_list', { query }))).toContain('Ada of slow')
  },
)

it.each([
  ['arrives', 3_000, 'Ada of slow'],
  ['never arrives', HANGING_MS, true],
])("a result does not wait for another tenant's key, which %s", async (_, ms, outcome) => {
  const { fabric, node, slowDown } = await setUp()
  node.consume('work', ({ payload }) => payload)
  await slowDown(ms)
  const slow = node.job('work', 'slow').result().catch(isEncryptionError)
  expect(await fabric.settle(node.job('work', 'quick').result(), SOON_MS)).toBe('Ada of quick')
  expect(await fabric.settle(slow, 6_000)).toBe(outcome)
})

it('a result does not wait for the details of an error that has no secret text', async () => {
  const { fabric, node, slowDown } = await setUp()
  node.consume('work', ({ payload }) =>
    payload === 'Ada of slow' ? Promise.reject(new Error('failed')) : 1,
  )
  await slowDown(3_000)
  const slow = node.job('work', 'slow').result().catch(String)
  expect(await fabric.settle(node.job('work', 'quick').result(), SOON_MS)).toBe(1)
  expect(await fabric.settle(slow, 6_000)).toContain('JobFailedError')
})

it("the list of events does not wait for one tenant's key", async () => {
  const { fabric, node, slowDown } = await setUp()
  await fabric.settle(node.workflow('mail', () => null, { on: 'asked' }).ready)
  for (const tenant of TENANTS) {
    await fabric.settle(node.events.send('asked', 1, { tags: { tenant } }))
    await fabric.advance(10)
  }
  await slowDown(HANGING_MS)
  const { registry, service } = node.system(queueSystem) ?? expect.unreachable()
  const { recent } = await fabric.settle(reportEvents(service, new Map(), {}, registry), SOON_MS)
  expect(recent).toMatchObject([
    { effects: [{ workflow: 'mail' }] },
    { unfinished: [{ state: 'encrypted' }] },
  ])
})

it('the log says that a send without its key was refused', async () => {
  const { fabric, lines, node, slowDown } = await setUp()
  await slowDown(HANGING_MS)
  await expect(fabric.settle(node.send('work', 1, { tags: { tenant: 'slow' } }))).rejects.toThrow()
  expect(lines.join()).toContain('queue work has refused a new message, and has not stored it')
  expect(lines.join()).not.toContain('cannot go on')
})

it.each([
  [['slow', 'quick'], { result: null, unreadable: expect.stringContaining('ask again') }],
  [['slow', 'slow'], { result: 'Ada of slow' }],
] as const)('the status of %j has each job in its place', async (ids, slow) => {
  const { fabric, list, node, slowDown } = await setUp()
  node.consume('work', ({ payload }) => payload)
  await slowDown(3_000)
  const asking = list('queue_job_status', { job_ids: ids })
  const text = await fabric.settle(asking, slow.result === null ? SOON_MS : 4_000)
  expect(JSON.parse(text)).toMatchObject([slow, { result: `Ada of ${ids[1]}` }])
})

it('a late key is no change for a node that searches several queues before it waits', async () => {
  const { fabric, list, node, slowDown } = await setUp()
  node.consume('work', ({ payload }) => payload)
  await slowDown(3_000)
  const versions = { slow: '', quick: '' }
  const asking = list('queue_job_status', { job_ids: TENANTS, local_only: true })
  const reports: JobReport[] = JSON.parse(await fabric.settle(asking, SOON_MS))
  const request = { ids: TENANTS, versions, waitMs: 1, bytesMax: 1 }
  expect(reports.map((report) => endsWait(report, request))).toEqual([false, true])
})

it.each([0, 1])('a poll of node %i that cannot wait gets no error for a late key', async (at) => {
  const { fabric, node, slowDown } = await setUp(at + 1)
  node.consume('work', ({ payload }) => payload)
  await slowDown(3_000)
  const kwargs = { queue_name: 'work', job_ids: TENANTS, versions: { slow: '' } }
  const asking = fabric.node(at).callWith({ kwargs }, 'queue_job_status')
  expect(await fabric.settle(asking, SOON_MS)).toMatchObject([{ result: 'Ada of quick' }])
})

it("a worker's result is confirmed without waiting for another tenant's key", async () => {
  const { fabric, node, slowDown } = await setUp()
  const finished = Promise.withResolvers<number>()
  node.consume('work', () => finished.promise, { concurrency: 2 })
  await slowDown(3_000)
  using asked = vi.spyOn(ConsumerCalls.prototype, 'ask')
  const confirmed = () =>
    asked.mock.calls
      .filter(
        ([fun], at) =>
          fun.startsWith('queue_job_complete') &&
          asked.mock.settledResults[at]?.type === 'fulfilled',
      )
      .map(([, { job_id }]) => job_id)
  finished.resolve(7)
  await fabric.advance(SOON_MS)
  expect(confirmed()).toEqual(['quick'])
  await fabric.advance(3_000)
  expect(confirmed()).toEqual(TENANTS)
  expect(await fabric.settle(node.job('work', 'slow').result())).toBe(7)
})
