/** The look at unfinished work, on simulated nodes. */
import { Value } from 'typebox/value'
import { expect, it } from 'vitest'
import type { WorkTable } from '../../../../src/core/telemetry/index.ts'
import { openWorkRow, problem as problemSchema } from '../../../../src/core/wire/index.ts'
import type { Node } from '../../../../src/index.ts'
import type { InvestigationViews } from '../../../../src/observe/http-api/index.ts'
import { simUrl } from '../../../../src/tools/sim/index.ts'
import { setUp } from '../../../jobs/workflows/sim-world.ts'
import { lockOn } from './generated-chain.ts'

const READER = { changes: false, payloads: false, profiles: false }
const never = () => new Promise<never>(() => {})
const sourcesOf = (node: Node) => (node.debugWork() as WorkTable).waits

async function application(nodes = 1) {
  const members = {
    coordinationMembers: [simUrl(0)],
    persistenceConfig: { mode: 'memory' as const },
  }
  const world = await setUp((at) => ({ name: `app-${at}`, ...(at === 0 && members) }), nodes, true)
  const { fabric, node } = world
  const views = node.debugManagement()?.investigations as InvestigationViews
  return {
    ...world,
    call: (name: string, ...args: unknown[]) => void node.call(name, ...args).catch(() => {}),
    open: (filter = {}) => fabric.settle(views.openWork(filter)),
    investigate: (name: string) => fabric.settle(views.investigate({ name, kind: 'call' }, READER)),
  }
}

it('lists the unfinished work of all nodes, the oldest first, until it has ended', async () => {
  const { call, fabric, node, open, pause } = await application(2)
  const other = fabric.node(1)
  other.register('price', () => other.measure('tax.test', () => pause(8_000, 1)))
  node.register('checkout', () => node.call('price'))
  await fabric.settle(node.workflow('ship', (run) => run.step('label', () => pause(9_000))).ready)
  await fabric.advance(3_000)
  await fabric.settle(node.workflows.start('ship', null, { id: 'first' }))
  await fabric.advance(1_000)
  call('checkout')
  call('checkout')
  await fabric.advance(2_000)
  const { open: rows } = await open()
  expect(rows.map((row) => [row.node, row.text, row.waits_for, row.held_by])).toEqual([
    ['app-0', "step 'label' in run first of workflow 'ship'", null, null],
    ['app-0', "2 calls of 'checkout'", "an answer of 'price'", "a call of 'price'"],
    ['app-1', "2 calls of 'price'", 'an answer from tax.test', null],
  ])
  expect(rows.flatMap((row) => [...Value.Errors(openWorkRow, row)])).toEqual([])
  expect(rows[1]?.ms).toBe(2_000)
  expect((await open({ name: 'ship' })).open).toMatchObject([{ name: 'ship/label' }])
  expect((await open({ node: 'app-1' })).open).toMatchObject([{ name: 'price' }])
  await fabric.advance(10_000)
  expect(await open()).toMatchObject({ open: [], is_partial: false })
})

it('ends within five seconds if a node and a source hang, and says so', async () => {
  const { call, fabric, node, open } = await application(2)
  let asked = 0
  sourcesOf(node).add({ report: () => (++asked > 0 ? never() : undefined) })
  node.register('slow', never)
  call('slow')
  fabric.stall(1, 60_000)
  const startMs = fabric.env(0).clock.monotonic()
  expect(await open()).toMatchObject({ open: [{ name: 'slow' }], answered: 1, is_partial: true })
  expect(fabric.env(0).clock.monotonic() - startMs).toBeLessThan(5_000)
  await open()
  expect(asked).toBe(1)
})

it('takes no look while all is well, even if a standby waits for a lock', async () => {
  const { call, fabric, node, pause } = await application()
  let looks = 0
  sourcesOf(node).add({ report: () => void looks++ })
  node.register('work', () => pause(2_000))
  await fabric.settle(lockOn(node, 'leader'))
  lockOn(node, 'leader').catch(() => {})
  fabric.env(0).timers.every(1_000, () => call('work'))
  await fabric.advance(120_000)
  expect(looks).toBe(0)
})

it('finds two functions that take their locks in different orders', async () => {
  const { call, fabric, investigate, node, pause } = await application()
  for (const [first, second] of [
    ['stock', 'cash'],
    ['cash', 'stock'],
  ] as const)
    node.register(`take.${first}`, async () => {
      await lockOn(node, first)
      await pause(1_000)
      await lockOn(node, second)
    })
  call('take.stock')
  call('take.cash')
  await fabric.advance(25_000)
  const { verdict, waits } = await investigate('take.stock')
  expect([verdict, waits?.end]).toEqual(['explained', 'circle'])
  expect(waits?.links.map(({ waits_for }) => waits_for)).toEqual([
    "lock 'cash'",
    "lock 'stock'",
    "lock 'cash'",
  ])
})

it('keeps the chain with its problem after the end, without the ids in a name', async () => {
  const { call, fabric, node } = await application()
  const lock = () => lockOn(node, 'account.4711')
  const leases: { release(): Promise<void> }[] = []
  node.register('pay', async () => (await lock()).release())
  node.register('audit', async () => void leases.push(await lock()))
  fabric.env(0).timers.every(1_000, () => call('pay'))
  await fabric.advance(60_000)
  call('audit')
  await fabric.advance(60_000)
  expect(fabric.problems(0)[0]?.remedy).toMatch(/^Make 'audit' release it/)
  await fabric.settle(Promise.all(leases.map((lease) => lease.release())))
  await fabric.advance(120_000)
  const ended = node
    .debugManagement()
    ?.problems.past()
    .find(({ waits }) => waits)
  expect(ended?.waits).toMatchObject({ end: 'leak', subject: 'audit', is_cause: true })
  expect(JSON.stringify(ended?.waits)).not.toContain('account.4711')
  expect([...Value.Errors(problemSchema, JSON.parse(JSON.stringify(ended)))]).toEqual([])
})

it('does not list a handler that has been given up', async () => {
  const { fabric, node, open } = await application()
  await fabric.settle(node.declareQueue('mails', { maxRetries: 0 }))
  node.consume('mails', never, { timeoutMs: 5_000 })
  await fabric.settle(node.send('mails', null))
  await fabric.advance(2_000)
  expect((await open()).open).toMatchObject([{ name: 'mails', count: 1 }])
  await fabric.advance(10_000)
  expect((await open()).open).toEqual([])
})

it('sees no circle in one call whose parts take turns at a lock', async () => {
  const { call, fabric, investigate, node, pause } = await application()
  async function part() {
    const lease = await lockOn(node, 'stock')
    await pause(7_000)
    await lease.release()
  }
  node.register('import', () => Promise.all([part(), part(), part(), part(), part()]))
  call('import')
  await fabric.advance(25_000)
  expect((await investigate('import')).waits).toMatchObject({ end: 'holder', is_cause: false })
})

it('ends within five seconds if the database is slow in every round', async () => {
  const { fabric, node, open, pause } = await application()
  const waiter = (id: string) => ({
    ...{ id, kind: 'session', name: 'app', ms: 1, holds: [] },
    waits: [{ kind: 'database', name: 'db', text: 'a lock', ms: 1, on: `${id}+` }],
  })
  sourcesOf(node).add({
    isShared: true,
    report: (report) => pause(1_400).then(() => report.add(waiter('first'))),
    lookUp: (report, [id = '']) => pause(1_400).then(() => report.add(waiter(id))),
  })
  const startMs = fabric.env(0).clock.monotonic()
  expect(await open()).toMatchObject({ open: [{ name: 'app' }], is_partial: true })
  expect(fabric.env(0).clock.monotonic() - startMs).toBeLessThan(5_000)
})

it('shows no argument, input, result or key of the work that it follows', async () => {
  const { call, fabric, investigate, node, open } = await application()
  const worker = node.workflow(
    'publish',
    async (run) => [await run.step('read', () => 'secret result'), await run.step('send', never)],
    { queue: { maxOpenPerKey: 1 } },
  )
  await fabric.settle(worker.ready)
  node.register('edit', async (text: string) =>
    (await node.workflows.start('publish', text, { fairKey: 'secret-key' })).result(),
  )
  for (let time = 0; time < 3; time++) call('edit', 'secret text')
  await fabric.advance(15_000)
  const { waits } = await investigate('edit')
  expect(waits?.links).toHaveLength(3)
  expect(JSON.stringify([waits, await open()])).not.toContain('secret')
})

it.each([
  ['one function', ['audit', 'audit'], 1],
  ['two functions', ['audit', 'export'], 2],
])('lists a problem for each end if two locks were leaked by %s', async (_, leakers, count) => {
  const { call, fabric, node } = await application()
  const victims = ['pay', 'ship']
  for (const name of new Set(leakers))
    node.register(name, async (lock: string) => void (await lockOn(node, lock)))
  for (const name of victims) {
    node.register(name, async () => (await lockOn(node, `${name}-lock`)).release())
    fabric.env(0).timers.every(1_000, () => call(name))
  }
  await fabric.advance(60_000)
  for (const [at, name] of leakers.entries()) call(name, `${victims[at]}-lock`)
  await fabric.advance(60_000)
  const problems = fabric.problems(0).filter(({ waits }) => waits)
  expect(problems.map(({ summary }) => summary)).toHaveLength(count)
})
