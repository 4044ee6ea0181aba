/** Lists and polls that cover several tenants while the key service of one hangs. */
import { expect, it, onTestFinished } from 'vitest'
import { isEncryptionError } from '../../../src/index.ts'
import { reportEvents } from '../../../src/jobs/server/events/events-report.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { secretOf } from './keys.ts'

const TENANTS = ['slow', 'quick']
const HANGING_MS = 3_600_000
const SOON_MS = 1_000

async function setUp(defaults: '0.7' | '0.8' = '0.8') {
  let slowMs = 0
  const keys = (id: string): Promise<Buffer> =>
    new Promise((resolve) => {
      fabric.env(0).timers.after(id === 'slow' ? slowMs : 0, () => resolve(secretOf(id)))
    })
  const lines: string[] = []
  const fabric = await createTestFabric({
    nodes: 1,
    seed: 1,
    encryption: { current: 'shared', keyFor: ({ tags }) => tags.tenant, keys },
    log: (line) => void lines.push(JSON.stringify(line)),
    settings: { defaults, enableDefaultQueue: true },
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

it.each([
  ['0.7', {}],
  ['0.8', { tags: { tenant: 'slow' } }],
  ['0.8', { error: 'Ada of' }],
] as const)('with %s, a list of %j waits for a slow key', async (defaults, query) => {
  const { fabric, list, node, slowDown } = await setUp(defaults)
  node.consume('work', fail)
  await slowDown(3_000)
  expect(await fabric.settle(list('queue_job_list', { query }))).toContain('Ada of slow')
})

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
