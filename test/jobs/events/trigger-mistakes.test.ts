/** Triggers that do not say what their author means, and the values that triggers see. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { defineContract, type TriggerOptions } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { setUp } from '../workflows/sim-world.ts'

const on = { event: 'placed', key: 'order' }
const about = (text: string, lines: readonly string[]) => lines.filter((one) => one.includes(text))

it('refuses a match or a pair of keys that cannot mean what it says', async () => {
  const { node } = await setUp()
  const byUser = { event: 'left', match: 'user' }
  const debounce = { quietMs: 1, maxMs: 2 }
  const cases: [TriggerOptions, string][] = [
    [{ on, cancelOn: { event: 'left', key: 'user' } }, "write match: 'user'"],
    [{ on, cancelOn: { event: 'left', key: 'user', sameAs: 'cart' } }, "sameAs: 'order'"],
    [{ on: [on, { event: 'b', key: 'id' }], receives: { event: 'c', key: 'id' } }, 'sameAs'],
    [{ on, cancelOn: { ...byUser, key: 'id' } }, 'either key or match'],
    [{ on, cancelOn: { ...byUser, event: 'placed' } }, 'is in on too'],
    [{ on, cancelOn: byUser, receives: byUser }, 'both receives and cancelOn'],
    [{ on: 'placed', cancelOn: byUser }, 'needs a key'],
    [{ on: [on, { event: 'b', key: 'user' }].map((one) => ({ ...one, debounce })) }, 'sameAs'],
    [{ on, cancelOn: { ...byUser, match: 'event.data.id == async.data.id' } }, 'not an expression'],
    [{ on, cancelOn: { ...byUser, sameAs: 'owner' } }, 'the same name in both events'],
    [{ cancelOn: byUser }, 'needs the option on'],
    [{ on, cancelOn: [...'abcde'].map((event) => ({ event, match: event })) }, 'at most 4'],
  ]
  for (const [options, text] of cases)
    expect(() => node.workflow('w', () => {}, options)).toThrow(text)
  node.workflow('w', () => {}, { on, cancelOn: { event: 'paid', key: 'ref', sameAs: 'order' } })
})

it.each([0, 1])(
  'reports a wait for an event that node %i sends, and none for a signal',
  async (index) => {
    const { fabric, node, warnings } = await setUp({}, 2)
    node.workflow('cart', (run) => run.waitFor(['paid', 'approved', 'changed']), {
      on,
      receives: 'changed',
    })
    await fabric.advance(1_000)
    for (const name of ['placed', 'paid', 'changed']) {
      await fabric.settle(fabric.node(index).events.send(name, { order: name }))
      await fabric.advance(20_000)
    }
    expect(about('Add receives', warnings())).toEqual([expect.stringContaining("receives: 'paid'")])
  },
)

it('gives triggers and runs a value that is parsed once', async () => {
  const order = z.object({
    cart: z.object({ id: z.string().toLowerCase() }),
    user: z.string().trim(),
    plan: z.string().default('free'),
    cents: z.number().transform(async (euros) => euros * 100),
  })
  const contract = defineContract({
    events: { placed: order, moved: order },
    workflows: { w: { input: order } },
  })
  using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
  const node = fabric.node(0)
  const got: number[] = []
  node.workflow(
    'w',
    async (run, { cents }) => void got.push(cents, (await run.waitFor('moved')).cents),
    {
      on: { event: 'placed', key: 'cart.id', where: { plan: 'free' }, fairKey: 'plan' },
      receives: { event: 'moved', match: 'user' },
    },
  )
  const data = { cart: { id: 'AB' }, user: ' ada', cents: 2 }
  await fabric.settle(node.events.send('placed', data))
  await fabric.settle(node.events.send('moved', { ...data, user: 'ada ' }))
  await fabric.advance(5_000)
  expect(got).toEqual([200, 200])
  expect((await fabric.settle(node.jobs.list('workflow.w'))).jobs).toMatchObject([{ key: 'free' }])
  const { runs } = await fabric.settle(node.workflows.list())
  expect(runs).toMatchObject([{ eventKey: 'ab' }])
})

it('outlasts an outage of minutes with the retries that the guide for Inngest gives', async () => {
  const { fabric, node, start } = await setUp()
  const endMs = fabric.nowMs + 224_000
  const save = () => (fabric.nowMs < endMs ? Promise.reject(new Error('down')) : 'saved')
  node.workflow('w', (run) => run.step('save', save), {
    steps: { retries: 4, retryDelayMs: (attempt) => 15_000 * 2 ** (attempt - 1) },
    onError() {},
  })
  const run = await start('w')
  await fabric.advance(240_000)
  expect(await fabric.settle(run.result())).toBe('saved')
})

it('reports a wait in a workflow without triggers, if another node sends the event', async () => {
  const { fabric, node, start, warnings } = await setUp({}, 2)
  node.workflow('cart', (run) => run.waitFor('paid'))
  await fabric.settle(node.workflow('other', () => {}, { on }).ready)
  await start('cart')
  for (const name of ['seen', 'paid', 'paid']) {
    await fabric.advance(31_000)
    await fabric.settle(fabric.node(1).events.send(name, null))
  }
  await fabric.advance(1_000)
  expect(about('receives', warnings())).toEqual([expect.stringMatching(/'paid'.*'cart'/)])
})

it('says where a misplaced option belongs, and which sameAs is wrong', async () => {
  const { node } = await setUp()
  const cases: [object, string][] = [
    [{ on, debounce: { quietMs: 1 } }, 'on: { debounce }'],
    [{ on, match: 'user' }, 'cancelOn: { match }'],
    [{ on, requireEncryption: true }, 'queue: { requireEncryption }'],
    [{ on, retries: 3 }, 'steps: { retries }'],
    [{ on, timeoutMs: 3 }, 'on: { timeoutMs } or steps: { timeoutMs }'],
    [{ on, cancelOn: { event: 'left', key: 'ref', sameAs: 'odrer' } }, "is 'odrer'"],
  ]
  for (const [options, text] of cases)
    expect(() => node.workflow('w', () => {}, options)).toThrow(text)
})

it('warns once when a starting event lacks a field that later events match', async () => {
  const { fabric, node, warnings } = await setUp()
  const cancelOn = ['user', 'shop'].map((match) => ({ event: `${match}.left`, match }))
  node.workflow('w', () => {}, { on, cancelOn })
  const counts: number[] = []
  for (const [order, data] of [{ user: 1, shop: 1 }, { user: 1 }, { user: 2 }].entries()) {
    await fabric.settle(node.events.send('placed', { order, ...data }))
    await fabric.advance(1_000)
    counts.push(about("match: 'shop'", warnings()).length)
  }
  expect(counts).toEqual([0, 1, 1])
  expect(about("match: 'user'", warnings())).toEqual([])
})

it("says that the name of a field does not begin with 'data.'", async () => {
  const { fabric, node, warnings } = await setUp()
  node.workflow('w', () => {}, { on, cancelOn: { event: 'left', match: 'data.user' } })
  await fabric.settle(node.events.send('placed', { order: 1, user: 7 }))
  const left = await fabric.settle(node.events.send('left', { user: 7 }))
  await fabric.advance(1_000)
  expect(await fabric.settle(left.effects())).toMatchObject([
    { reason: expect.stringContaining("write 'user'") },
  ])
  expect(about("write 'user'", warnings())).toHaveLength(1)
})

it('takes no key from a field that the schema has cleared', async () => {
  const visit = z.object({
    user: z.string().transform(() => undefined),
    cart: z.object({ id: z.string() }).transform(() => null),
  })
  const workflows = { byUser: { input: visit }, byCart: { input: visit } }
  const contract = defineContract({ events: { visit }, workflows })
  using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
  const node = fabric.node(0)
  node.workflow('byUser', () => {}, { on: { event: 'visit', key: 'user' } })
  node.workflow('byCart', () => {}, { on: { event: 'visit', key: 'cart.id' } })
  const sent = await fabric.settle(node.events.send('visit', { user: 'guest', cart: { id: '0' } }))
  expect((await fabric.settle(sent.effects())).map(({ effect }) => effect)).toEqual([
    'none',
    'none',
  ])
})
