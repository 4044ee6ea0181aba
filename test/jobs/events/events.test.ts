/** The times, types, refusals and rights of events. promises.ts has what each storage must do. */
import { expect, expectTypeOf, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { defineContract, type ServerMethods, type TriggerOptions } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { startSite } from '../../cluster/users/users-world.ts'
import { fail } from '../workflows/flows.ts'
import { STORED, setUp } from '../workflows/sim-world.ts'

it('ends a debounce at its longest wait, and lets each run finish while events go on', async () => {
  const { fabric, node } = await setUp(STORED)
  const finished: unknown[] = []
  const on = { event: 'edited', debounce: { quietMs: 3_000, maxMs: 9_000 } }
  node.workflow('index', (run, n) => run.sleep('work', 15_000).then(() => finished.push(n)), { on })
  for (let n = 0; n < 12; n++) {
    await fabric.settle(node.events.send('edited', n))
    await fabric.advance(2_000)
  }
  await fabric.skip(3_600_000)
  expect(finished).toEqual([4, 9, 11])
})

it('takes its types, checks and rich values from the contract', async () => {
  const edit = z.object({ id: z.string(), at: z.date() })
  const contract = defineContract({
    richValues: true,
    events: { edited: edit, seen: edit, counted: z.number() },
    workflows: { digest: { input: z.array(edit), signals: { stop: z.null() } } },
  })
  using fabric = await createTestFabric({
    nodes: 1,
    seed: 1,
    contract,
  })
  const node = fabric.node(0)
  const got: unknown[] = []
  const batch = { max: 1, maxMs: 1_000 }
  node.workflow(
    'digest',
    async (run, edits) => {
      const seen = await run.waitFor('seen')
      expectTypeOf(seen.at).toEqualTypeOf<Date>()
      got.push(edits, seen)
    },
    { on: { event: 'edited', key: 'id', batch }, receives: 'seen' },
  )
  expectTypeOf(() => {
    // @ts-expect-error: The input is a list.
    node.workflow('digest', () => {}, { on: 'edited' })
    // @ts-expect-error: There is no such field.
    node.workflow('digest', () => {}, { on: { event: 'edited', key: 'page', batch } })
  }).toBeFunction()
  // @ts-expect-error: The data must be a number.
  await expect(node.events.send('counted', 'one')).rejects.toMatchObject({ name: 'SchemaError' })
  // @ts-expect-error: There is no such event.
  await expect(node.events.send('count', 1)).rejects.toThrow("no event 'count'")
  const data = { id: 'a', at: new Date(5) }
  await fabric.settle(
    node.events.sendMany([
      { name: 'edited', data },
      { name: 'seen', data },
    ]),
  )
  await fabric.advance(1_000)
  expect(got).toEqual([[data], data])
})

it('refuses wrong triggers at once', async () => {
  const { node } = await setUp()
  const cases: [object, string][] = [
    [{ on: 'user.*' }, "option 'event'"],
    [{ on: { key: 'id' } }, "option 'event'"],
    [{ on: { event: 'a', key: () => 1 } }, 'the name of a field'],
    [{ on: ['a', 'a'] }, 'twice'],
    [{ receives: 'b' }, 'needs a key'],
    [{ on: 'a', cancelOn: { event: 'b', key: 'id' } }, "'a' of on needs a key"],
    [{ on: { event: 'a', debounce: { quietMs: 5 } } }, "needs 'maxMs'"],
    [{ on: { event: 'a', batch: { max: 1_001, maxMs: 5 } } }, 'from 1 to 1000'],
  ]
  for (const [options, text] of cases)
    expect(() => node.workflow('wrong', () => {}, options as TriggerOptions)).toThrow(text)
})

it('refuses a fan-out past its limit, and stores none of a list with a wrong event', async () => {
  const { fabric, node } = await setUp()
  for (let n = 0; n <= 100; n++)
    node.workflow(`w${n}`, () => {}, { on: n < 11 ? ['all', 'some'] : 'all' })
  const send = (...names: string[]) =>
    fabric.settle(node.events.sendMany(names.map((name) => ({ name, data: null }))))
  await expect(send('some', 'all')).rejects.toThrow('at most 100 workflows')
  await expect(send('some', 'no name')).rejects.toThrow('at index 1')
  await expect(send(...Array(1_000).fill('some'))).rejects.toThrow('10000 copies')
  expect((await fabric.settle(node.jobs.list('mpreg.events'))).jobs).toEqual([])
})

it('cannot be sent by a user, whatever the rights', async () => {
  const { logIn, node } = await startSite()
  await node.workflow('refund', () => {}, { on: 'paid' }).ready
  const user = await logIn({ id: 'ada', submit: ['*'], call: ['*'] })
  for (const send of [
    () => (user as typeof user & ServerMethods).events.send('paid', null),
    () => user.submit('mpreg.events', { delivery: { workflow: 'refund', starts: {} } }),
  ])
    await expect(send()).rejects.toMatchObject({ code: 'forbidden' })
})

it('lets a test begin at a date, and shows each error of a step once', async () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const startAt = new Date('2030-03-29T16:00Z')
  using fabric = await createTestFabric({
    nodes: 1,
    seed: 1,
    startAt,
    showStepErrors: true,
    encryption: { current: 'k', keys: { k: new Uint8Array(32).map((_, at) => at) } },
  })
  const node = fabric.node(0)
  node.workflow('late', async (run) => {
    await run.step('mail', () => fail('no address')).catch(() => {})
    return new Date(await run.now('end')).toISOString()
  })
  const run = await fabric.settle(node.workflows.start('late', null))
  expect(await fabric.settle(run.result())).toMatch(/^2030-03-29T16:00/)
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/step 'mail'.*no address/)]])
})

it('does not pass the key of a run on to its children and events', async () => {
  const { fabric, node } = await setUp()
  const seen: unknown[] = []
  node.workflow(
    'sync',
    async (run, input) => {
      seen.push(run.tags)
      await run.sendEvent('tell', 'begun', null, { tags: run.tags })
      await (input ? run.child('folder', 'sync', null) : run.waitFor('changed'))
    },
    { on: { event: 'asked', key: 'id' }, receives: 'changed' },
  )
  await fabric.settle(node.events.send('asked', { id: 1 }, { tags: { a: 'b' } }))
  await fabric.advance(1_000)
  expect(seen).toEqual([{ a: 'b' }, { a: 'b' }])
  const sent = await fabric.settle(node.events.send('changed', { id: 1 }))
  expect(await fabric.settle(sent.effects())).toMatchObject([{ effect: 'signalled' }])
})

it('takes a bigint as a key', async () => {
  const contract = defineContract({
    richValues: true,
    events: { paid: z.object({ id: z.bigint() }) },
  })
  using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
  const node = fabric.node(0)
  node.workflow('order', () => {}, { on: { event: 'paid', key: 'id' }, receives: 'paid' })
  const sent = await fabric.settle(node.events.send('paid', { id: 17n }))
  expect(await fabric.settle(sent.effects())).toMatchObject([{ runId: '17' }])
})
