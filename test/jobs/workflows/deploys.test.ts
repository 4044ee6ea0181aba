/** Tests what becomes of open runs when code and contracts change, and the types. */
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { connect } from '../../../src/client-node.ts'
import { type Contract, createNode, defineContract, type RunContext } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { suspended } from './flows.ts'
import { setUp } from './sim-world.ts'

describe('patched', () => {
  it('is false only for a run that had passed its place', async () => {
    const { fabric, node, start } = await setUp()
    const ran: string[] = []
    const refund = (isNew: boolean) => async (run: RunContext, who: string) => {
      const added = (name: string) =>
        isNew && run.patched(name) && run.step(name, () => ran.push(`${name} ${who}`))
      await added('moderate')
      await run.waitFor('ok')
      await added('audit')
      await run.sleep('replay', 1_000)
      return [run.patched('moderate'), run.patched('audit')]
    }
    const worker = node.workflow('refund', refund(false))
    const old = await start('refund', 'old')
    await fabric.advance(1_000)
    await fabric.settle(worker.stop())
    node.workflow('refund', refund(true))
    const runs = [old, await start('refund', 'new')]
    for (const run of runs) await fabric.settle(run.signal('ok', true))
    expect(await fabric.settle(Promise.all(runs.map((run) => run.result())))).toEqual([
      [false, true],
      [true, true],
    ])
    expect(ran.sort()).toEqual(['audit new', 'audit old', 'moderate new'])
  })
})

describe('steps that a deploy has inserted', () => {
  async function deployed(insert: (run: RunContext) => Promise<unknown>) {
    const world = await setUp()
    const pay = (isNew: boolean) => async (run: RunContext) => {
      if (isNew) await insert(run)
      const isPatched = isNew && run.patched('provider')
      await run.step(isPatched ? 'charge anew' : 'charge', () => {})
      await run.waitFor('ok')
      await run.sleep('replay', 1_000)
      return [isPatched, run.patched('later')]
    }
    const worker = world.node.workflow('pay', pay(false))
    const run = await world.start('pay')
    await world.fabric.advance(1_000)
    await world.fabric.settle(worker.stop())
    world.node.workflow('pay', pay(true))
    return { ...world, run }
  }

  it('do not make an old run take the new side of a change', async () => {
    const { fabric, run } = await deployed((run) => run.now('began').then(() => run.uuid('id')))
    await fabric.settle(run.signal('ok', true))
    expect(await fabric.settle(run.result())).toEqual([false, true])
  })

  it('do not run after a cancellation, which warns that it came early', async () => {
    const ran: string[] = []
    const { fabric, run, warnings } = await deployed((run) => run.step('new', () => ran.push('')))
    await fabric.settle(run.cancel('no'))
    await expect(fabric.settle(run.result())).rejects.toMatchObject({ code: 'job_cancelled' })
    expect(ran).toEqual([])
    expect(warnings()).toContainEqual(expect.stringContaining("the stored step 'charge'"))
  })
})

describe('a worker that starts', () => {
  it('calls its hooks soon, and reports nothing, if it is defined before its node starts', async () => {
    const node = await createNode({ port: 0, logLevel: 'CRITICAL', monitoringEnabled: false })
    onTestFinished(() => node.stop())
    const errors: unknown[] = []
    const { promise, resolve } = Promise.withResolvers()
    node.workflow('early', () => Promise.reject(new Error('broken')), {
      onFailed: ({ error }) => resolve(error.cause?.stack),
      onError: (error, id) => id ?? errors.push(error),
    })
    await node.start()
    await node.workflows.start('early', null)
    expect(await promise).toContain('deploys.test.ts')
    expect(errors).toEqual([])
  })

  it('does not count the failures of a schema as crashes', async () => {
    let failures = 0
    const validate = async (value: unknown) => {
      if (failures-- > 0) throw new Error('the database is down')
      return { value }
    }
    const input = { '~standard': { version: 1, vendor: 'test', validate } } as const
    const contract = defineContract({ workflows: { checked: { input } } })
    using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const node = fabric.node(0)
    await fabric.settle(node.declareQueue('workflow.checked', { maxRetries: 20 }))
    const run = await fabric.settle(node.workflows.start('checked', null))
    failures = 16
    const errors: unknown[] = []
    node.workflow('checked', () => 'done', { onError: (error) => errors.push(error) })
    expect(await fabric.settle(run.result(), 600_000)).toBe('done')
    expect(errors.length).toBeGreaterThan(5)
  })
})

describe('now and uuid', () => {
  it("give the storage's time and a UUID, and the same ones in each replay", async () => {
    const { fabric, node } = await setUp({}, 2)
    await fabric.settle(node.declareQueue('workflow.stamp'))
    fabric.skew(1, 3_600)
    const seen: [number, string, string][] = []
    fabric.node(1).workflow('stamp', async (run) => {
      seen.push([await run.now('asked'), await run.uuid('order'), await run.uuid('invoice')])
      await run.sleep('replay', 5_000)
    })
    const startedMs = fabric.env(0).clock.wall() * 1000
    await fabric.settle((await fabric.settle(node.workflows.start('stamp', null))).result())
    const uuid = expect.stringMatching(
      /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/,
    )
    expect(seen).toEqual([[expect.closeTo(startedMs, -3), uuid, uuid], seen[0]])
    expect(new Set(seen[0]).size).toBe(3)
  })
})

describe('a contract that changes while a run waits', () => {
  const contractOf = (input: z.ZodType, ok: z.ZodType = z.boolean()) =>
    defineContract({ workflows: { refund: { input, signals: { ok, end: z.null() } } } })

  /** Resolves with the inputs that the function got before and after the deploy. */
  async function deploy(before: Contract, after: Contract, input: unknown): Promise<unknown[]> {
    const node = await createNode({ port: 0, logLevel: 'CRITICAL' })
    onTestFinished(() => node.stop())
    await node.start()
    const inputs: unknown[] = []
    const refund = async (run: RunContext, given: unknown) => {
      await run.waitFor('ok')
      inputs.push(given)
      await run.waitFor('end')
    }
    await using old = await connect({ url: node.url, contract: before })
    await using fresh = await connect({ url: node.url, contract: after })
    const worker = old.untyped.workflow('refund', refund)
    const run = await old.untyped.workflows.start('refund', input)
    await run.signal('ok', true)
    await expect.poll(() => inputs.length).toBe(1)
    await suspended(run)
    await worker.stop()
    fresh.untyped.workflow('refund', refund)
    await run.signal('end', null)
    await run.result()
    return inputs
  }

  const first = z.object({
    on: z.coerce.date(),
    link: z.string().transform((text) => new URL(text)),
    draws: z.array(z.object({ lot: z.number().default(Math.random) })),
  })
  const input = { on: '2026-01-01', link: 'https://example.com/', draws: [{}] }

  it('does not refuse its input or the signals that it has taken', async () => {
    const stricter = contractOf(z.object({ order: z.string(), locale: z.string() }), z.string())
    const inputs = await deploy(contractOf(z.object({ order: z.string() })), stricter, {
      order: '7',
    })
    expect(inputs).toEqual([{ order: '7' }, { order: '7' }])
  })

  it('leaves it what the first schema made of its input', async () => {
    const [before, after] = await deploy(contractOf(first), contractOf(z.never()), input)
    expect(after).toEqual({ ...(before as object), link: input.link })
  })

  it('adds a new default, and keeps a random one and the class of a value', async () => {
    const next = first.extend({ locale: z.string().default('en') })
    const [before, after] = await deploy(contractOf(first), contractOf(next), input)
    expect(after).toStrictEqual({ ...(before as object), locale: 'en' })
  })

  it('still refuses the input of a run that has not begun, and of a continuation', async () => {
    using fabric = await createTestFabric({
      nodes: 1,
      seed: 1,
      contract: contractOf(z.number().max(1)),
    })
    const node = fabric.node(0).untyped
    node.workflow('refund', (run, count: number) => run.continueAsNew(count + 1), { onError() {} })
    const run = await fabric.settle(node.workflows.start('refund', 0))
    await expect(fabric.settle(run.result())).rejects.toThrow('Too big')
    const { job_id } = (await fabric.call(0, 'queue_job_submit', run.queue, 'text')) as {
      job_id: string
    }
    await expect(fabric.settle(node.job(run.queue, job_id).result())).rejects.toThrow(
      'expected number',
    )
  })
})

describe('the types', () => {
  class Parcel {
    readonly sent = new Date(0)
    weigh(): void {}
  }
  const parcels = () => ({
    parcel: new Parcel(),
    sizes: new Map([['a', 1]]),
    tags: new Set(['x']),
    gaps: [undefined, 1],
  })

  it("of a step's result are those that arrive", async () => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow(
      'plain',
      async (run) => {
        const stored = await run.step('read', parcels)
        expectTypeOf(stored).toEqualTypeOf<{
          parcel: { readonly sent: string }
          sizes: Record<string, number>
          tags: string[]
          gaps: (number | null)[]
        }>()
        return stored
      },
      { onFailed: ({ id }) => id },
    )
    expect(await fabric.settle((await start('plain')).result())).toEqual({
      parcel: { sent: '1970-01-01T00:00:00.000Z' },
      sizes: { a: 1 },
      tags: ['x'],
      gaps: [null, 1],
    })
    expect(warnings()).toEqual([])
  })

  it('of children, races, signals and hooks come from the contract', async () => {
    const contract = defineContract({
      richValues: true,
      workflows: {
        research: { input: z.string(), result: z.date() },
        answer: {
          input: z.number(),
          result: z.date(),
          signals: { stop: z.null(), superseded: z.object({ by: z.string() }) },
        },
      },
    })
    using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const node = fabric.node(0)
    node.workflow('research', async (run) => {
      const { parcel, sizes } = await run.step('read', parcels)
      expectTypeOf(sizes).toEqualTypeOf<Map<string, number>>()
      expectTypeOf(parcel).toEqualTypeOf<{ readonly sent: Date }>()
      return parcel.sent
    })
    node.workflow(
      'answer',
      async (run, rounds) => {
        // @ts-expect-error The child takes a text.
        const wrong = () => run.child('wrong', 'research', 1)
        const winner = await run.race({
          found: (branch) => branch.child('research', 'research', `${wrong.name}`),
          stopped: (branch) => branch.waitFor(['stop', 'superseded']),
        })
        if (winner.name === 'found')
          return rounds > 1 ? run.continueAsNew(rounds - 1) : winner.value
        expectTypeOf(winner.value).toEqualTypeOf<
          | { readonly name: 'stop'; readonly value: null }
          | { readonly name: 'superseded'; readonly value: { by: string } }
        >()
        throw new Error('stopped')
      },
      { onCancelled: ({ input }) => expectTypeOf(input).toEqualTypeOf<number>() },
    )
    const run = await fabric.settle(node.workflows.start('answer', 2))
    expect(await fabric.settle(run.result())).toEqual(new Date(0))
  })
})
