/** Keys, tenants and workflows do not hold each other up, and each key keeps its order. */
import { expect, it, onTestFinished } from 'vitest'
import type { TriggerOptions, WorkflowOptions } from '../../../src/index.ts'
import { EventRetries } from '../../../src/jobs/server/events/event-retries.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { DAY } from './model.ts'

type Data = { readonly n: number }

const numbers = (length: number) => Array.from({ length }, (_, n) => n)

async function setUp(
  more: Partial<Pick<Parameters<typeof createTestFabric>[0], 'encryption' | 'monitored'>> = {},
) {
  const fabric = await createTestFabric({ nodes: 1, seed: 1, ...more })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  async function define(name: string, options: TriggerOptions & WorkflowOptions) {
    const got: number[] = []
    const note = (_: unknown, input: Data | Data[]) => got.push(...[input].flat().map(({ n }) => n))
    const worker = node.workflow(name, note, options)
    await fabric.settle(worker.ready)
    return { got, stop: () => fabric.settle(worker.stop()) }
  }
  const send = (name: string, all: number[], tenant = 'acme') =>
    fabric.settle(
      node.events.sendMany(all.map((n) => ({ name, data: { key: 'x', n }, tags: { tenant } }))),
    )
  const log = () =>
    fabric
      .records(0)
      .map(({ message }) => message)
      .join('\n')
  const service = () => node.system(queueSystem)?.service ?? expect.unreachable()
  return { define, fabric, log, node, send, service }
}

it.each([
  ['a', 'bob'],
  ['b', 'acme'],
] as const)(
  'starts a debounce of %s for %s before one with a later event',
  async (name, tenant) => {
    const { define, fabric, send } = await setUp()
    const debounce = { quietMs: 5_000, maxMs: 6_000 }
    const { got } = await define('w', {
      on: ['a', 'b'].map((event) => ({ event, key: 'key', debounce })),
    })
    await send('a', [1])
    await fabric.advance(4_000)
    await send(name, [2], tenant)
    await send('a', [3])
    await fabric.advance(10_000)
    expect(got).toEqual([2, 3])
  },
)

it('does not end a debounce early for an older event, or for another tenant without a key', async () => {
  const { define, fabric, send } = await setUp()
  const on = Object.entries({ slow: DAY, fast: 1_000 }).map(([event, quietMs]) => ({
    event,
    debounce: { quietMs, maxMs: DAY },
  }))
  const { got } = await define('w', { on })
  await send('slow', [1], 'bob')
  await send('fast', [2])
  await send('slow', [3])
  await fabric.advance(5_000)
  expect(got).toEqual([2])
})

it('runs the batches of other tenants while the encryption key of one is missing', async () => {
  const keys = new Map(['all', 'bob', 'acme'].map((id, n) => [id, Buffer.alloc(32, n + 1)]))
  const { define, fabric, node, send } = await setUp({
    encryption: { current: 'all', keyFor: ({ tags }) => tags.tenant, keys: (id) => keys.get(id) },
  })
  const { got } = await define('w', { on: { event: 'a', batch: { max: 3, maxMs: 70_000 } } })
  await send('a', [1, 2], 'bob')
  await fabric.advance(1_000)
  keys.delete('bob')
  await fabric.advance(75_000)
  const sent = await send('a', [3, 4, 5])
  await fabric.advance(1_000)
  expect(got).toEqual([3, 4, 5])
  const [run] = (await fabric.settle(node.workflows.list())).runs
  expect(run?.tags).toEqual({ tenant: 'acme' })
  expect(await fabric.settle(Promise.all(sent.map((one) => one.effects())))).toEqual(
    Array(3).fill([{ workflow: 'w', effect: 'collected', runId: run?.id }]),
  )
  keys.set('bob', Buffer.alloc(32, 2))
  await fabric.advance(40_000)
  expect(got).toEqual([3, 4, 5, 1, 2])
})

it.each([
  {},
  { key: 'key' },
  { batch: { max: 2, maxMs: 5_000 } },
  { batch: { max: 9, maxMs: 500 } },
])(
  'serves other workflows beside a full one with %j, and loses none of its events',
  async (how) => {
    const { define, fabric, log, node, send } = await setUp()
    const on = { event: 'a', ...how }
    await (await define('old', { on, queue: { maxSize: 2 } })).stop()
    const renamed = await define('new', { on: 'a' })
    await fabric.settle(node.call('queue_update', 'mpreg.events', { max_size: 20 }))
    for (const n of numbers(30)) await send('a', [n]).then(() => fabric.advance(2_000))
    expect(renamed.got).toEqual(numbers(30))
    expect(log()).toMatch(/'old' is full.*its events fail.*mpreg queue delete workflow\.old/)
    const { got } = await define('old', { on, queue: { maxSize: 100 } })
    await fabric.settle(node.call('queue_update', 'mpreg.events', { max_size: 100 }))
    await fabric.settle(node.call('queue_redrive', 'mpreg.events'))
    await fabric.advance(60_000)
    expect(got.sort((a, b) => a - b)).toEqual(numbers(30))
  },
)

it('keeps the events of a full workflow while another one fills their queue', async () => {
  const { define, fabric, node, send } = await setUp()
  const options = (event: string) => ({ on: { event, key: 'key' }, queue: { maxSize: 1 } })
  for (const name of 'ab') await (await define(name, options(name))).stop()
  await fabric.settle(node.call('queue_update', 'mpreg.events', { max_size: 40 }))
  await send('a', numbers(20))
  await fabric.advance(30_000)
  await send('b', numbers(5))
  await fabric.advance(15_000)
  const { got } = await define('b', options('b'))
  await fabric.advance(20_000)
  expect(got).toEqual(numbers(5))
})

it('says how to retire a workflow without a worker while its events wait', async () => {
  const { define, fabric, log, node, send } = await setUp({ monitored: true })
  await (await define('old', { on: 'a', queue: { maxSize: 1 } })).stop()
  await fabric.settle(node.call('queue_update', 'mpreg.events', { max_size: 60 }))
  await send('a', numbers(6))
  await fabric.advance(150_000)
  expect(log()).toContain("'old' is full, so its events wait")
  expect(JSON.stringify(fabric.problems(0))).toContain('mpreg queue delete workflow.old')
  const failed = await fabric.settle(node.jobs.list('mpreg.events', { state: 'failed' }))
  expect(failed.jobs).toEqual([])
})

it('serves other workflows while the deliveries of one hang', async () => {
  const { define, fabric, send, service } = await setUp()
  const [hanging, other] = [await define('a', { on: 'a' }), await define('b', { on: 'b' })]
  const thawed = Promise.withResolvers<void>()
  const call = service().call.bind(service())
  service().call = async (...request) => {
    if (Object(request[1]).queue_name === 'workflow.a') await thawed.promise
    return call(...request)
  }
  await send('a', numbers(300))
  await send('b', [1])
  await fabric.advance(3_000)
  expect([hanging.got, other.got]).toEqual([[], [1]])
  thawed.resolve()
  await fabric.advance(10_000)
  expect(hanging.got.sort((a, b) => a - b)).toEqual(numbers(300))
})

it('spreads the retries of a workflow with many old events, but not of a new event', async () => {
  const env = (await setUp()).fabric.env(0)
  const retries = new EventRetries(env)
  const plan = (workflow: string, age: number) => retries.plan(workflow, env.clock.wall() - age)
  expect(
    numbers(5_000)
      .map(() => plan('full', 600))
      .at(-1),
  ).toBeCloseTo(100)
  expect(plan('full', 3)).toBeCloseTo(3)
  expect(plan('other', 600)).toBeLessThan(1)
})

it('takes and serves another workflow when single sends have flooded the queue', async () => {
  const { define, fabric, node, send } = await setUp()
  for (const on of 'ab') await define(on, { on })
  await fabric.settle(node.call('queue_update', 'mpreg.events', { max_size: 400 }))
  await fabric.settle(node.call('queue_pause', 'mpreg.events'))
  async function flood() {
    for (const n of numbers(400)) await node.events.send('a', { n })
  }
  await expect(fabric.settle(flood())).rejects.toThrow('a reserve for occasional events')
  const [other] = await send('b', [1])
  const next = await fabric.settle(node.call('queue_peek', 'mpreg.events', 60))
  expect(next).toContainEqual(expect.objectContaining({ message_id: `b~${other?.id}` }))
})
