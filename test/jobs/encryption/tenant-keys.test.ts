/** Keys of tenants and workflows, and what the log says with encryption, in virtual time. */
import { expect, it, onTestFinished } from 'vitest'
import { errorForms } from '../../../src/core/telemetry/index.ts'
import { type EncryptionOptions, isEncryptionError } from '../../../src/index.ts'
import { WorkTimeLimitError } from '../../../src/jobs/client/job-errors.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { secretOf } from './keys.ts'

const SLOW = { tags: { tenant: 'slow' } }

async function setUp(more?: Partial<EncryptionOptions>) {
  const vault = { delayMs: 0 }
  const lines: string[] = []
  const encryption: EncryptionOptions = {
    current: 'shared',
    keyFor: ({ tags }) => tags.tenant,
    keys: (id) =>
      new Promise((resolve) => {
        fabric.env(0).timers.after(id === 'slow' ? vault.delayMs : 0, () => resolve(secretOf(id)))
      }),
    ...more,
  }
  const log = (line: unknown) => void lines.push(JSON.stringify(line))
  const settings = { enableDefaultQueue: true }
  const fabric = await createTestFabric({ nodes: 1, seed: 1, encryption, log, settings })
  onTestFinished(() => fabric.close())
  return { fabric, lines, node: fabric.node(0), vault }
}

it("an event does not wait for another tenant's key", async () => {
  const { fabric, node, vault } = await setUp()
  const seen: unknown[] = []
  await fabric.settle(node.workflow('mail', (_, input) => seen.push(input), { on: 'asked' }).ready)
  vault.delayMs = 3_600_000
  const refused = node.events.send('asked', 1, SLOW).catch(isEncryptionError)
  await fabric.advance(10)
  void node.events.send('asked', 2)
  await fabric.advance(200)
  expect(seen).toEqual([2])
  expect(await fabric.settle<unknown>(refused)).toBe(true)
})

it('a send waits only behind those with its key or its order key', async () => {
  const { fabric, node, vault } = await setUp()
  await fabric.settle(node.declareQueue('line'))
  vault.delayMs = 4_000
  const all = [{ ...SLOW, orderKey: 'a' }, {}, SLOW, { orderKey: 'a' }]
  const seen: unknown[] = []
  node.consume('line', ({ payload }) => seen.push(payload))
  for (const [at, options] of all.entries()) void node.send('line', at, options)
  await fabric.advance(200)
  expect(seen).toEqual([1])
  await fabric.advance(5_000)
  expect(seen).toEqual([1, 0, 2, 3])
})

it("a delivery does not wait for another tenant's key, whose message keeps its attempt", async () => {
  const { fabric, lines, node, vault } = await setUp()
  await fabric.settle(node.declareQueue('line', { maxRetries: 0 }))
  for (const at of [1, 2, 3])
    await fabric.settle(node.send('line', at, at < 3 ? { ...SLOW, orderKey: 'a' } : {}))
  vault.delayMs = 3_600_000
  await fabric.advance(61_000)
  const seen: string[] = []
  node.consume('line', ({ attempt, payload }) => seen.push(`${payload}/${attempt}`))
  await fabric.advance(900)
  expect(seen).toEqual(['3/1'])
  await fabric.advance(10_000)
  expect(lines.join()).toContain("could not get the encryption key 'slow'")
  vault.delayMs = 2_000
  await fabric.advance(20_000)
  expect(seen).toEqual(['3/1', '1/1', '2/1'])
})

it('the keys of an event are chosen for the queues of its workflows', async () => {
  const asked = new Set<string>()
  const { fabric, node } = await setUp({ keyFor: ({ queue }) => void asked.add(queue) })
  const batch = { max: 5, maxMs: 100 }
  await fabric.settle(node.workflow('plain', () => null, { on: 'used' }).ready)
  await fabric.settle(node.workflow('batched', () => null, { on: { event: 'used', batch } }).ready)
  await fabric.settle(node.events.send('used', 1))
  await fabric.advance(2_000)
  expect([...asked].sort()).toEqual(['workflow.batched', 'workflow.plain'])
})

it('a continued run in memory outlives its first key', async () => {
  const ids = ['old']
  const keys = (id: string) => (ids.includes(id) ? secretOf(id) : undefined)
  const { fabric, node } = await setUp({ keyFor: () => ids[0], keys })
  node.workflow(
    'count',
    async (run, count: number) => {
      await run.sleep('pause', 70_000)
      return count === 0 ? run.continueAsNew(1) : run.waitFor('kept')
    },
    { queue: { requireEncryption: true } },
  )
  const run = await fabric.settle(node.workflows.start('count', 0))
  await fabric.settle(run.signal('kept', 'for the end'))
  ids.unshift('new')
  await fabric.advance(71_000)
  ids.pop()
  expect(await fabric.settle(run.result(), 80_000)).toBe('for the end')
})

it('a continued run goes on with its old key while the new one is missing', async () => {
  let next = 'old'
  const keys = (id: string) => (id === 'old' ? secretOf(id) : undefined)
  const { fabric, lines, node } = await setUp({ keyFor: () => next, keys })
  node.workflow('count', (run, count: number) => {
    next = 'new'
    return count < 2 ? run.continueAsNew(count + 1) : count
  })
  const run = await fabric.settle(node.workflows.start('count', 0))
  expect(await fabric.settle(run.result())).toBe(2)
  expect(lines.join()).toContain('keeps its encryption key')
})

it("a node without keys refuses the events of another node's workflow that requires them", async () => {
  const fabric = await createTestFabric({
    nodes: 2,
    seed: 1,
    log() {},
    settings: { enableDefaultQueue: true },
  })
  onTestFinished(() => fabric.close())
  await fabric.settle(fabric.node(0).workflow('open', () => null, { on: 'other' }).ready)
  const options = { on: 'asked', queue: { requireEncryption: true } }
  await fabric.settle(fabric.node(1).workflow('closed', () => null, options).ready)
  await expect(fabric.settle(fabric.node(0).events.send('asked', 1))).rejects.toThrow(
    "for workflow 'closed'",
  )
  expect(await fabric.settle(fabric.node(0).events.send('other', 1))).toMatchObject({ isNew: true })
})

it('the log says where a withheld message can be read', async () => {
  const { fabric, lines, node } = await setUp()
  node.workflow('mail', () => Promise.reject(new TypeError('Ada has no address')))
  await fabric.settle(node.workflows.start('mail', null, { id: 'm1' }))
  await fabric.advance(1_000)
  expect(lines.join()).toContain('mpreg workflow show mail m1')
  expect(lines.join()).not.toContain('Ada has')
})

it('the log keeps the advice about the time of a worker', () => {
  const error = new WorkTimeLimitError('raise forMs', { beganLate: false })
  expect(errorForms(true).copy(error).message).toBe('raise forMs')
})
