/** Tests workflows in virtual time: long waits, long runs, contracts, merges and diagnosis. */
import { describe, expect, expectTypeOf, it, vi } from 'vitest'
import { z } from 'zod'
import { defineContract, type RunContext, type RunHandle } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { STORED, setUp } from './sim-world.ts'
import { problemsAfterFault } from './step-problems.ts'

const DAY = 86_400_000

describe.each([
  ['in memory', {}],
  ['with storage', STORED],
])('a workflow %s', (_, settings) => {
  it('waits for a week in less than a minute of simulated work', async () => {
    const { fabric, node, start } = await setUp(settings, 2)
    const wallDays = () => (fabric.env(0).clock.wall() * 1000) / DAY
    const first = wallDays()
    const reminded: number[] = []
    node.workflow('trial', async (run) => {
      for (const day of [1, 2, 3]) {
        await run.sleep(`day-${day}`, DAY)
        await run.step(`remind-${day}`, () => reminded.push(wallDays() - first))
      }
      return (await run.waitFor('paid', { timeoutMs: 4 * DAY })) ?? 'expired'
    })
    const run = await start('trial')
    const startedMs = fabric.nowMs
    await fabric.skip(6.9 * DAY)
    expect(await fabric.settle(run.status())).toMatchObject({ state: 'suspended' })
    await fabric.skip(0.11 * DAY)
    expect(await fabric.settle(run.status())).toMatchObject({ result: 'expired' })
    expect(reminded).toEqual([1, 2, 3].map((day) => expect.closeTo(day, 3)))
    expect(fabric.nowMs - startedMs).toBeLessThan(60_000)
    expect(fabric.converged()).toBe(true)
  })
})

describe('a long run', () => {
  it('runs each step once while it moves between workers that keep it in memory', async () => {
    const { fabric, start } = await setUp({}, 3)
    const ran: [step: number, worker: number][] = []
    for (const index of [0, 1, 2])
      await fabric.settle(
        fabric.node(index).workflow('long', async (run) => {
          let sum = 0
          for (let i = 0; i < 60; i++) {
            sum += await run.step(`work-${i}`, () => ran.push([i, index]) && i)
            await (i % 2 === 0
              ? run.sleep(`rest-${i}`, 150)
              : run.waitFor('go', { step: `go-${i}`, timeoutMs: 150 }))
          }
          return sum
        }).ready,
      )
    expect(await fabric.settle((await start('long')).result())).toBe(1_770)
    expect(ran.map(([step]) => step)).toEqual([...Array(60).keys()])
    expect(new Set(ran.slice(30).map(([, worker]) => worker)).size).toBeGreaterThan(1)
  })

  it('needs one storage operation for each step, and fails clearly at the limit', async () => {
    const { fabric, node, start } = await setUp(STORED)
    let operations = 0
    const counts: number[] = []
    node.workflow(
      'endless',
      async (run) => {
        for (let i = 0; ; i++) await run.step(`s${i}`, () => void counts.push(operations))
      },
      { onError() {} },
    )
    fabric.machine(0).onStorage = () => operations++
    const run = await start('endless')
    await expect(fabric.settle(run.result())).rejects.toThrow(
      "'s10000' exceeds the limit of 10000 steps",
    )
    for (const from of [100, 9_000])
      expect((Number(counts[from + 900]) - Number(counts[from])) / 900).toBeCloseTo(1, 1)
  })
})

describe('a contract', () => {
  const contract = defineContract({
    richValues: true,
    functions: { tomorrow: { params: [z.date()], returns: z.date() } },
    workflows: {
      trip: {
        input: z.object({ from: z.date() }),
        result: z.array(z.date()),
        signals: { back: z.object({ on: z.date(), late: z.boolean().default(false) }) },
      },
    },
  })

  it('types and checks inputs and signals, and keeps rich values', async () => {
    using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const node = fabric.node(0)
    node.register('tomorrow', (date) => new Date(date.getTime() + DAY))
    node.workflow('trip', async (run, { from }) => {
      const kept = await run.step('keep', () => new Set([from]))
      const next = await run.call('next', 'tomorrow', from)
      const back = await run.waitFor('back')
      expectTypeOf(back).toEqualTypeOf<{ on: Date; late: boolean }>()
      return back.late === false ? [...kept, next, back.on] : []
    })
    const [from, on] = [new Date(0), new Date(7 * DAY)]
    // @ts-expect-error The input needs a date.
    const refused = node.workflows.start('trip', { from: 1 })
    await expect(fabric.settle(refused)).rejects.toThrow('from')
    const run = await fabric.settle(node.workflows.start('trip', { from }))
    await fabric.advance(1_000)
    // @ts-expect-error The signal needs a date.
    await expect(fabric.settle(run.signal('back', { on: 'never' }))).rejects.toThrow('signal back')
    const client = await fabric.client(0)
    const other = await fabric.settle(node.workflows.start('trip', { from }))
    await fabric.settle(
      client.untyped.call('queue_job_signal', other.queue, other.id, 'back', 'unchecked'),
    )
    await expect(fabric.settle(other.result())).rejects.toThrow('signal that the contract refuses')
    await fabric.settle(run.signal('back', { on }))
    const result = await fabric.settle(run.result())
    expectTypeOf(result).toEqualTypeOf<Date[]>()
    expect(result).toEqual([from, new Date(DAY), on])
  })
})

describe('a merge of two queues of a workflow', () => {
  it.each([
    ['in memory', {}],
    ['with storage', STORED],
  ])('carries the steps and signals of its runs, %s', async (_, settings) => {
    const { fabric, start } = await setUp(
      { ...settings, gossipInterval: 0.5, enableDefaultQueue: true },
      2,
    )
    const ran: unknown[] = []
    const define = (index: number) =>
      fabric.node(index).workflow('order', async (run, kind) => {
        await run.step('first', () => ran.push(kind))
        if (kind === 'sleeps') await run.sleep('rest', 200_000)
        return [await run.waitFor('early'), await run.waitFor('late')]
      })
    fabric.partition([0], [1])
    await fabric.until(() => [0, 1].every((at) => fabric.node(at).listPeers().length === 0), 60_000)
    for (const index of [0, 1]) {
      await fabric.call(index, 'queue_create', 'workflow.order')
      await fabric.advance(1_000)
    }
    const worker = define(1)
    const runs: RunHandle[] = []
    for (const kind of ['sleeps', 'waits', 'cancelled', 'queued'])
      runs.push(await start('order', kind, 1))
    for (const run of runs.slice(0, 3)) await fabric.settle(run.signal('early', 1))
    await fabric.advance(1_000)
    await fabric.settle(Promise.all([worker.stop(), runs[2]?.cancel('enough', { force: true })]))
    await fabric.settle(Promise.resolve(runs[3]?.signal('early', 1)))
    fabric.heal()
    expect(await fabric.until(() => fabric.node(1).queues?.list().length === 0, 60_000)).toBe(true)
    define(0)
    await fabric.settle(Promise.resolve(runs[2]?.retry()))
    for (const run of runs) await fabric.settle(run.signal('late', 2))
    const results = await fabric.settle(Promise.all(runs.map((run) => run.result())), 300_000)
    expect(results).toEqual(Array(4).fill([1, 2]))
    expect(ran).toEqual(['sleeps', 'waits', 'cancelled', 'queued'])
  })
})

describe('a run that was interrupted inside a step', () => {
  it.each([
    ['in memory', {}],
    ['with storage', STORED],
  ])('keeps the old path of a change after a merge, %s', async (_, settings) => {
    const { fabric, node, start } = await setUp(
      { ...settings, gossipInterval: 0.5, enableDefaultQueue: true },
      2,
    )
    fabric.partition([0], [1])
    await fabric.until(() => [0, 1].every((at) => fabric.node(at).listPeers().length === 0), 60_000)
    for (const index of [0, 1]) {
      await fabric.call(index, 'queue_create', 'workflow.order')
      await fabric.advance(1_000)
    }
    const run = await start('order', null, 1)
    // This stands for a worker that takes the run, and dies inside its first step.
    await fabric.call(1, 'queue_receive', run.queue)
    fabric.heal()
    expect(await fabric.until(() => fabric.node(1).queues?.list().length === 0, 600_000)).toBe(true)
    node.workflow('order', (own) => own.patched('new provider'))
    expect(await fabric.settle(run.result())).toBe(false)
  })
})

describe('a signal after the last timeout', () => {
  it.each([
    ['wins within a second', 500, 'second'],
    ['loses after that', 1_500, 'expired'],
  ])('%s, if the run has had one before', async (_, lateMs, result) => {
    const { fabric, node, start } = await setUp()
    const approve = async (run: RunContext) => {
      await run.waitFor('approval')
      return (await run.waitFor('approval', { step: 'second', timeoutMs: 10_000 })) ?? 'expired'
    }
    const worker = node.workflow('pay', approve)
    const run = await start('pay')
    await fabric.settle(run.signal('approval', 'first'))
    await fabric.advance(1_000)
    await fabric.settle(worker.stop())
    await fabric.advance(9_000 + lateMs)
    await fabric.settle(run.signal('approval', 'second'))
    node.workflow('pay', approve)
    expect(await fabric.settle(run.result())).toBe(result)
  })

  it('leaves no wait behind that makes a new run look old', async () => {
    const { fabric, node, start } = await setUp()
    node.workflow('poll', async (run) => {
      if (await run.waitFor('a', { timeoutMs: 0 })) return run.patched('new')
      await run.waitFor('b', { timeoutMs: 0 })
      void node.workflows.get('poll', run.id).signal('a', true)
      return 'none'
    })
    expect(await fabric.settle((await start('poll')).result())).toBe(true)
  })
})

describe('a run that has closed for signals', () => {
  it('takes a signal once the delivery of its lost worker has ended', async () => {
    const { fabric, node, start } = await setUp()
    await fabric.settle(node.declareQueue('workflow.lost', { defaultVisibilityTimeoutSeconds: 15 }))
    const run = await start('lost')
    const ask = (fun: string, more: object) =>
      fabric.settle(
        node.callWith({ kwargs: { queue_name: run.queue, subscriber_id: 'one', ...more } }, fun),
      )
    const [{ attempt }] = (await ask('queue_receive', { wait_seconds: 5 })) as [{ attempt: number }]
    await ask('queue_job_close', { job_id: run.id, attempt, signals: 0 })
    await expect(fabric.settle(run.signal('go', 'early'))).rejects.toThrow('was not stored')
    expect(await fabric.settle(run.signal('go', 'later'))).toBe(true)
    node.workflow('lost', (again) => again.waitFor('go'))
    expect(await fabric.settle(run.result())).toBe('later')
  })

  it('completes although it has signalled itself', async () => {
    const { fabric, node, start } = await setUp()
    const client = await fabric.client(0)
    let answer: Promise<boolean> | undefined
    const ask = client.callWith.bind(client)
    vi.spyOn(client, 'callWith').mockImplementation(async (...call) => {
      const result = await ask(...call)
      if (call[1] === 'queue_job_close')
        answer = client.workflows.get('own', run.id).signal('go', 2)
      return result
    })
    await fabric.settle(client.workflow('own', (own) => own.waitFor('go')).ready)
    const run = await start('own')
    const startedMs = fabric.nowMs
    await fabric.settle(node.workflows.get('own', run.id).signal('go', 1))
    expect(await fabric.settle(run.result())).toBe(1)
    expect(await fabric.settle(Promise.resolve(answer))).toBe(false)
    expect(fabric.nowMs - startedMs).toBeLessThan(1_000)
  })
})

describe('a run that ends with a signal that it has not used', () => {
  it('is named in a warning when the next run of startOrSignal has no room for it', async () => {
    const { fabric, node, warnings } = await setUp(STORED)
    const fails = (run: RunContext) => run.waitFor('go').then(() => Promise.reject(new Error('no')))
    node.workflow('digest', fails, { queue: { keepFailedRuns: false }, onError() {} })
    const send = (signal: string, value = '') =>
      fabric.settle(node.workflows.startOrSignal('digest', null, { id: 'ada', signal, value }))
    await send('small')
    await send('small')
    for (let count = 0; count < 66; count++) await send('large', 'x'.repeat(245_000))
    await send('go')
    await fabric.advance(5_000)
    await send('next')
    expect(warnings().filter((line) => line.includes('signals are dropped'))).toEqual([
      expect.stringContaining('without using 3 of its signals ("small", "large")'),
    ])
  })

  it('is named in a warning', async () => {
    const { fabric, node, start, warnings } = await setUp(STORED)
    node.workflow('order', (run) => run.waitFor('paid'))
    const reports = () => warnings().filter((line) => line.includes('without using'))
    for (const signals of [['paid'], ['address', 'paid']]) {
      expect(reports()).toEqual([])
      const run = await start('order')
      for (const name of signals) await fabric.settle(run.signal(name, null))
      await fabric.settle(run.result())
      await fabric.advance(1_000)
    }
    expect(reports()).toEqual([
      expect.stringContaining('without using 1 of its signals ("address")'),
    ])
  })
})

describe('a merge that waits for a running step', () => {
  /** The younger queue is on node 1, and one of its runs is in a step until `endStep` is called. */
  async function beginMerge(define: (run: RunContext) => unknown) {
    const world = await setUp({ ...STORED, gossipInterval: 0.5, enableDefaultQueue: true }, 2)
    const { fabric, start } = world
    fabric.partition([0], [1])
    await fabric.until(() => [0, 1].every((at) => fabric.node(at).listPeers().length === 0), 60_000)
    const { promise: longStep, resolve: endStep } = Promise.withResolvers<void>()
    let longSteps = 0
    const order = (run: RunContext, isLong: boolean) =>
      isLong ? run.step('long', () => ++longSteps && longStep).then(() => longSteps) : define(run)
    for (const index of [0, 1]) {
      await fabric.call(index, 'queue_create', 'workflow.order')
      await fabric.settle(fabric.node(index).workflow('order', order).ready)
      await fabric.advance(1_000)
    }
    await fabric.call(1, 'queue_create', 'prints')
    const runs: RunHandle[] = []
    // The runs need several requests to move, and their relays are newer than they are.
    for (let count = 0; count < 12; count++) runs.push(await start('order', false, 1))
    const long = await start('order', true, 1)
    await fabric.advance(1_000)
    fabric.heal()
    const isLeaving = () => fabric.node(1).queues?.get('workflow.order')?.moves?.isLeaving === true
    expect(await fabric.until(isLeaving, 60_000)).toBe(true)
    await fabric.advance(1_000)
    const outcomes = () =>
      fabric.settle(
        Promise.all([long, ...runs].map((run) => run.result().catch(({ code }) => code))),
      )
    return { fabric, runs, endStep, outcomes }
  }

  it('wakes the runs whose jobs have completed meanwhile', async () => {
    const { endStep, fabric, outcomes } = await beginMerge(async (run) => {
      await run.step('load', () => 'x'.repeat(60_000))
      return run.job('print', 'prints', 'printed')
    })
    fabric.node(1).consume('prints', ({ payload }) => payload)
    await fabric.advance(2_000)
    fabric.conditions(1, 0, { latency: { kind: 'uniform', minMs: 200, maxMs: 200 } })
    endStep()
    expect(await outcomes()).toEqual([1, ...Array(12).fill('printed')])
  })

  it('takes signals and cancellations for the runs that wait, through either node', async () => {
    const { endStep, fabric, outcomes, runs } = await beginMerge((run) => run.waitFor('go'))
    for (const [at, { id }] of runs.entries()) {
      const run = fabric.node(at % 2).workflows.get('order', id)
      expect(await fabric.settle(at < 6 ? run.signal('go', 'on') : run.cancel(), 1_000)).toBe(true)
    }
    endStep()
    expect(await outcomes()).toEqual([1, ...Array(6).fill('on'), ...Array(6).fill('job_cancelled')])
  })
})

describe('the list of problems', () => {
  it('names a step that fails', async () => {
    const listed = await problemsAfterFault(
      (isBroken) => isBroken && Promise.reject(new Error('card declined')),
    )
    expect(listed).toEqual([
      expect.stringMatching(/step 'charge-\*' of workflow 'order' .*fail.*card declined/),
    ])
  })
})

describe('a scheduled run', () => {
  it('knows when it was due, also if it begins late and is replayed', async () => {
    const { fabric, node, start } = await setUp()
    await fabric.settle(node.declareQueue('workflow.digest'))
    const { dueAt } = await fabric.settle(
      node.workflows.schedule('digest', 'nightly', { cron: '0 2 * * *' }),
    )
    await fabric.skip(86_400_000)
    const seen: unknown[] = []
    node.workflow('digest', (run) =>
      run.sleep('pause', 500).then(() => seen.push(run.scheduledFor)),
    )
    await fabric.advance(2_000)
    await fabric.settle((await start('digest')).result())
    expect(seen).toEqual([new Date(dueAt * 1000), undefined])
  })
})
