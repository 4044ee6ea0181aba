/** Tests the limits of steps in virtual time. limit-promises.ts runs them on real storage. */
import { describe, expect, it, vi } from 'vitest'
import type { RunContext, Step, StepOptions, WorkflowOptions } from '../../../src/index.ts'
import { JobArgumentError } from '../../../src/jobs/server/front/jobs/job-errors.ts'
import { NodeLimits } from '../../../src/jobs/server/limits/node-limits.ts'
import { sampled } from '../../support/sampled.ts'
import { seeds } from '../../support/sweeps.ts'
import { STORED, setUp } from './sim-world.ts'

const ONE = { name: 'model', concurrency: 1 }
const refusal = (ms: number) => ({ status: 429, headers: { 'retry-after-ms': `${ms}` } })

/** Node 0 has the queues. The input of a run is the time that its one step takes. */
async function withWorker(step: StepOptions, options: WorkflowOptions = {}) {
  const world = await setUp(STORED, 2)
  const { fabric, node, pause } = world
  for (const queue of ['workflow.a', 'workflow.b', 'mpreg.limits'])
    await fabric.settle(node.declareQueue(queue))
  const begun: number[] = []
  const work = (name: string, index: number) =>
    fabric.node(index).workflow(
      name,
      (run, input) =>
        run.step(
          'ask',
          ({ attempt }) => {
            begun.push(input as number)
            return pause(input as number, index).then(() => attempt)
          },
          step,
        ),
      options,
    )
  async function start(name: string, ms: number) {
    const run = await world.start(name, ms)
    await fabric.advance(100)
    return run
  }
  work('b', 0)
  return { ...world, begun, start, work, worker: work('a', 1) }
}

describe('a step with a limit', () => {
  it('waits without a worker, an attempt or its timeout, while a long step keeps its permit', async () => {
    const { begun, fabric, node, start } = await withWorker({
      limit: ONE,
      timeoutMs: 50_000,
      retries: 0,
    })
    await start('a', 40_000)
    await start('b', 40_001)
    const run = await start('a', 10)
    await fabric.advance(75_000)
    expect(begun).toEqual([40_000, 40_001])
    expect(await fabric.settle(run.status())).toMatchObject({ state: 'suspended' })
    expect(await fabric.settle(run.result(), 6_000)).toBe(1)
    const details = await fabric.settle(node.jobs.details(run.queue, run.id))
    const times = details?.steps?.[0]?.attempts.map((one) => one.ended_at - one.started_at)
    expect(times).toEqual([expect.closeTo(0.01)])
  })

  it('gets the permit of a killed worker', async () => {
    const { fabric, start } = await withWorker({ limit: ONE })
    await start('a', 1e6)
    const run = await start('b', 1)
    fabric.crash(1, { silent: true })
    await fabric.settle(run.result(), 16_000)
  })

  it('keeps its permit or its place through an outage of the node that has the limit', async () => {
    const { begun, fabric, start } = await withWorker({ limit: ONE })
    for (const ms of [45_000, 1, 2]) await start('a', ms)
    fabric.crash(0)
    await fabric.advance(20_000)
    await fabric.start(0)
    await fabric.advance(22_000)
    expect(begun).toEqual([45_000])
    await fabric.advance(6_000)
    expect(begun.slice(0, 3)).toEqual([45_000, 1, 2])
  })

  it.each([false, true])(
    'gives up its place at once when it is cancelled (force: %s)',
    async (force) => {
      const { begun, fabric, start } = await withWorker({ limit: ONE })
      await start('a', 1_000)
      const [cancelled, last] = [await start('a', 1), await start('a', 2)]
      await fabric.settle(cancelled.cancel('enough', { force }))
      await expect(fabric.settle(cancelled.result(), 200)).rejects.toThrow('cancelled')
      await fabric.settle(last.result(), 1_000)
      expect(begun).toEqual([1_000, 2])
    },
  )

  it('does not delay the stop of its worker, and then holds up no other workflow', async () => {
    const { begun, fabric, start, work, worker } = await withWorker({ limit: ONE })
    await start('b', 3_000)
    for (let at = 0; at < 20; at++) await start('a', at)
    await fabric.settle(worker.stop(), 100)
    await fabric.settle((await start('b', 1)).result(), 5_000)
    work('a', 1)
    await fabric.advance(3_000)
    expect(begun).toHaveLength(22)
  })

  it('counts its attempts across waits, at a rate below one a second', async () => {
    const { fabric, node, start } = await setUp()
    const seen: number[][] = []
    const ask = ({ attempt }: Step) => {
      seen.push([attempt, Math.floor(fabric.nowMs / 10_000)])
      throw new Error('no')
    }
    const steps = { limit: { name: 'model', perSecond: 0.1 }, retries: 2 }
    node.workflow('a', (run) => run.step('ask', ask), { steps, onError() {} })
    await expect(fabric.settle((await start('a')).result())).rejects.toThrow('no')
    expect(seen).toEqual([
      [1, 0],
      [2, 1],
      [3, 2],
    ])
  })

  it('is served in order among hundreds of parallel steps', async () => {
    const { fabric, node, start } = await setUp()
    const all = Array.from({ length: 400 }, (_, at) => at)
    let count = 0
    const limit = { name: 'model', perSecond: 150 }
    node.workflow('a', (run) =>
      Promise.all(all.map((at) => run.step(`${at}`, () => count++, { limit }))),
    )
    expect(await fabric.settle((await start('a')).result(), 2_500)).toEqual(all)
  })

  it.each([
    ['crashes without storage', {}, 'crash'],
    ['crashes with storage', STORED, 'crash'],
    ['stops with storage', STORED, 'stop'],
  ])('goes on under one limit if the node that has it %s', async (_, settings, end) => {
    const { fabric, node, pause, start } = await setUp(settings, 3)
    await fabric.settle(node.declareQueue('mpreg.limits'))
    let running = 0
    const ask = () => pause(++running * 1_000, 1).then(() => running--)
    for (const at of [1, 2])
      await fabric.settle(
        fabric.node(at).workflow(`w${at}`, (run) => run.step('ask', ask, { limit: ONE })).ready,
      )
    async function expectService(withinMs: number) {
      const runs = [await start('w1', null, 1), await start('w2', null, 2)]
      expect(await fabric.settle(Promise.all(runs.map((run) => run.result())), withinMs)).toEqual([
        1, 1,
      ])
    }
    await expectService(3_000)
    if (end === 'crash') fabric.crash(0, { silent: true })
    else await fabric.stop(0)
    await expectService(90_000)
    await fabric.start(0)
    await fabric.advance(60_000)
    await expectService(3_000)
    const discarding = fabric.node(1).call('queue_discard', 'mpreg.limits')
    expect(await fabric.settle(discarding)).toMatchObject({ discarded: [] })
  })

  it.each([false, true])(
    "takes turns with another tenant's descendants (detached: %s)",
    async (detached) => {
      const { fabric, node, pause } = await setUp()
      const begun: string[] = []
      node.workflow(
        'agent',
        async (run, [tenant, width, ...rest]: [string, ...number[]]) => {
          if (width === undefined)
            await run.step('ask', () => begun.push(tenant) && pause(1_000), { limit: ONE })
          const child = (_: unknown, at: number) =>
            run.child(`${at}`, 'agent', [tenant, ...rest], { detached })
          await Promise.all(Array.from({ length: width ?? 0 }, child))
        },
        { queue: { fairShare: true } },
      )
      for (const [fairKey, width] of [
        ['a', 60],
        ['b', 60],
        ['c', 1],
      ] as const) {
        await fabric.advance(100)
        await fabric.settle(node.workflows.start('agent', [fairKey, 2, width], { fairKey }))
      }
      await fabric.advance(9_500)
      expect(begun.slice(0, 6).sort().join('')).toBe('aabbcc')
      expect(begun.slice(6).join('')).toBe('abab')
    },
  )

  it.each([0, 1, 2])(
    'is refused for good inside its own limit, %i steps further in',
    async (between) => {
      const { fabric, node, start } = await setUp()
      let attempts = 0
      node.workflow('a', (run) => {
        const nest = async (left: number): Promise<unknown> =>
          left > 0
            ? run.step(`middle-${left}`, () => nest(left - 1))
            : run.step('inner', () => 1, { limit: ONE })
        return run
          .step('outer', () => Promise.resolve(attempts++).then(() => nest(between)), {
            limit: ONE,
          })
          .catch(({ message }) => run.step('next', () => message, { limit: ONE }))
      })
      expect(await fabric.settle((await start('a')).result(), 60_000)).toContain(
        "step 'inner' begins inside another step with limit 'model'",
      )
      expect(attempts).toBe(1)
    },
  )

  it('is reported once if it waits for a run that needs its permit', async () => {
    const { fabric, node, start, warnings } = await setUp()
    const inner = () => node.workflows.start('a', null).then((run) => run.result())
    node.workflow('a', (run) => run.step('ask', inner, { limit: ONE }))
    const { id } = await start('a')
    const reports = () => warnings().filter((text) => text.includes("all permits of limit 'model'"))
    await fabric.advance(55_000)
    expect(reports()).toEqual([])
    await fabric.advance(200_000)
    expect(reports()).toEqual([expect.stringContaining(`run ${id} of workflow a`)])
  })

  it.each([
    ['model', "'limit' of step must be"],
    [{ perSecond: 1 }, 'limit needs a name'],
    [{ name: 'a b' }, 'visible ASCII'],
    [{ name: 'a', perSecond: 0 }, 'from 0.001'],
    [{ name: 'a', concurrency: 1.5 }, 'whole number'],
    [{ name: 'a', perMinute: 1 }, "no option 'perMinute'"],
  ])('refuses the limit %j', async (limit, text) => {
    const { node } = await setUp()
    expect(() => node.workflow('a', () => {}, { steps: { limit: limit as never } })).toThrow(text)
  })
})

interface Call {
  readonly run: number
  readonly node: number
  readonly begunMs: number
  endedMs: number
  readonly pauseMs: number
}

/** Runs 40 generated runs of two workflows on three nodes, and returns what the provider saw. */
async function generated(seed: number, hasFaults: boolean) {
  const { fabric, pause } = await setUp(STORED, 3)
  const random = fabric.random(`limits ${seed}`)
  const limit = { name: 'model', perSecond: 1 + random.int(5), concurrency: 1 + random.int(6) }
  const calls: Call[] = []
  async function provider(run: number, node: number): Promise<void> {
    const pauseMs = random.int(10) === 0 ? 1_000 + random.int(4_000) : 0
    const call = { run, node, begunMs: fabric.nowMs, endedMs: Number.POSITIVE_INFINITY, pauseMs }
    calls.push(call)
    await pause(random.int(random.int(3) === 0 ? 3_000 : 100), node)
    call.endedMs = fabric.nowMs
    if (pauseMs > 0) throw refusal(pauseMs)
  }
  const steps = { limit, retries: hasFaults ? 20 : 0 }
  const work = (node: number, name: string) =>
    fabric
      .node(node)
      .workflow(
        name,
        (run, at: number) => run.step('ask', () => provider(at, node)).catch(() => {}),
        { steps },
      ).ready
  for (const node of [0, 1, 2]) await fabric.settle(work(node, 'w0'))
  for (const node of [1, 2, 0]) await fabric.settle(work(node, 'w1'))
  const startedMs: number[] = []
  for (let at = 0; at < 40; at++) {
    startedMs.push(fabric.nowMs)
    await fabric.settle(fabric.node(0).workflows.start(`w${at % 2}`, at, { id: `${at}` }))
    await fabric.advance(50 + random.int(hasFaults ? 10 : 400))
  }
  for (let faults = hasFaults ? 8 : 0; faults > 0; faults--) {
    const node = random.int(3)
    const fault = random.int(3)
    if (fault === 0) fabric.stall(node, random.int(3_000))
    else if (fault === 1)
      fabric.conditions(node, (node + 1) % 3, {
        latency: { kind: 'uniform', minMs: 0, maxMs: 900 },
      })
    else {
      for (const call of calls)
        if (call.node === node) call.endedMs = Math.min(call.endedMs, fabric.nowMs)
      await fabric.restart(node)
      for (const name of ['w0', 'w1']) void work(node, name)
    }
    await fabric.advance(random.int(3_000))
  }
  await fabric.until(() => fabric.converged(), 60_000)
  for (const at of startedMs.keys())
    await fabric.settle(
      fabric
        .node(0)
        .workflows.get(`w${at % 2}`, `${at}`)
        .result(),
      600_000,
    )
  await fabric.advance(90_000)
  expect(await fabric.call(0, 'queue_limit_list')).toEqual([])

  /** The plain model: the earliest time at which a call may begin after the ones before it. */
  const allowedMs = (at: number) =>
    Math.max(
      (calls[at - limit.perSecond]?.begunMs ?? -1_000) + 1_000,
      calls
        .slice(0, at)
        .map(({ endedMs }) => endedMs)
        .sort((a, b) => b - a)[limit.concurrency - 1] ?? 0,
    )
  for (const [at, { begunMs }] of calls.entries())
    expect(begunMs).toBeGreaterThanOrEqual(allowedMs(at))
  return { allowedMs, calls, startedMs }
}

describe.each(seeds(Number(process.env.SEEDS ?? sampled(4))))(
  'generated steps of seed %i',
  (seed) => {
    /** The time that the messages of a hand-over may take. */
    const LAG_MS = 50

    it('begin in order, outside pauses, and as soon as the model allows', async () => {
      const { allowedMs, calls, startedMs } = await generated(seed, false)
      const pausedUntil = (ms: number) =>
        Math.max(
          0,
          ...calls.map((one) => (one.pauseMs && one.endedMs <= ms ? one.endedMs + one.pauseMs : 0)),
        )
      /** After a pause, the first call begins at once, ten in the next second, and then twenty. */
      const resumedMs = (at: number) => {
        const endMs = pausedUntil((calls[at] as Call).begunMs)
        const before = calls.slice(0, at).filter(({ begunMs }) => begunMs >= endMs).length
        return endMs && endMs + 100 * Math.ceil(10 * Math.log2(1 + before / 10))
      }
      expect(calls).toHaveLength(40)
      for (const [at, { begunMs, run }] of calls.entries()) {
        const earliestMs = Math.max(allowedMs(at), resumedMs(at), startedMs[run] as number)
        expect(begunMs).toBeGreaterThanOrEqual(pausedUntil(begunMs - LAG_MS))
        expect(begunMs).toBeLessThan(earliestMs + 200 + LAG_MS)
        expect(calls.filter((one) => one.run > run && one.begunMs < begunMs - LAG_MS)).toEqual([])
      }
    })

    it('keep the limit and all end, through kills, freezes and late permits', async () => {
      await generated(seed, true)
    })
  },
)

it('gives back the earlier permits of a step whose later limit is refused', async () => {
  const { fabric, node, start } = await setUp()
  const { ask: askLimit } = NodeLimits.prototype
  using _refusal = vi.spyOn(NodeLimits.prototype, 'ask').mockImplementation(function (
    this: NodeLimits,
    limit,
    request,
  ) {
    if (limit.name === 'refused') throw new JobArgumentError('mpreg.limits', 'limit', 'valid')
    return askLimit.call(this, limit, request)
  })
  const earlier = [ONE, { ...ONE, name: 'other' }]
  const ask = (run: RunContext) => run.step('ask', () => 'done')
  const limit = [...earlier, { ...ONE, name: 'refused' }]
  node.workflow('broken', ask, { steps: { limit }, onError() {} })
  node.workflow('sound', ask, { steps: { limit: earlier } })
  const broken = await start('broken')
  await fabric.advance(100)
  expect(JSON.stringify(await fabric.settle(node.jobs.details(broken.queue, broken.id)))).toContain(
    "limit 'refused' cannot be used",
  )
  const run = await start('sound')
  await fabric.advance(100)
  expect((await fabric.settle(run.status())).state).toBe('completed')
})
