/**
 * The bounds of docs/reference/deployment.md#memory hold for the largest entries that an
 * application can cause. Each test measures the real heap, so it also checks the code's estimates.
 */
import { expect, it } from 'vitest'
import { createVirtualEnv, traceIdOf } from '../../../src/core/base/index.ts'
import { type WorkMeter, WorkTable } from '../../../src/core/telemetry/index.ts'
import {
  attributesFrom,
  type KeptSpan,
  type Problem,
  type WorkRow,
} from '../../../src/core/wire/index.ts'
import { Handovers } from '../../../src/node/diagnosis/degradations/handovers.ts'
import { Judges } from '../../../src/node/diagnosis/degradations/judges.ts'
import { ProblemTraces } from '../../../src/node/management/evidence/problem-traces.ts'
import { WorkJudge } from '../../../src/observe/diagnosis/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { Bench, healthy, row, slow, timed } from '../../support/judge-bench.ts'
import { reachableBytes } from '../../support/reachable-bytes.ts'

const MB = 1e6

/** Returns a text without digits that shares no memory with any other. */
function text(number: number, characters: number): string {
  const word = [...String(number)].map((digit) => 'ghijklmnop'[Number(digit)]).join('')
  return Buffer.from(`${word}-`.padEnd(characters, 'x')).toString()
}

async function growthOf(work: () => unknown): Promise<number> {
  const before = reachableBytes()
  await work()
  return reachableBytes() - before
}

async function times(count: number, work: (number: number) => Promise<unknown>): Promise<void> {
  await Promise.allSettled(Array.from({ length: count }, (_, number) => work(number)))
}

async function twoNodes() {
  const settings = { enableDefaultCache: true, logLevel: 'CRITICAL' } as const
  const fabric = await createTestFabric({ nodes: 2, seed: 1, monitored: true, settings })
  await fabric.advance(10_000)
  return fabric
}

it('keeps no huge name or error of a nested call in a trace', async () => {
  using fabric = await twoNodes()
  const node = fabric.node(0)
  node.register('reserve', (number: number) => {
    throw new Error(text(number, MB))
  })
  node.register('order', async (number: number) => {
    await Promise.allSettled([node.call(text(number, MB)), node.call('reserve', number)])
    throw new Error('out of stock')
  })
  const order = () => fabric.settle(times(30, (number) => node.call('order', number)))
  expect(await growthOf(order)).toBeLessThan(10 * MB)
})

it('keeps no arguments of the calls that it has run for another node', async () => {
  using fabric = await twoNodes()
  fabric.register(1, 'measure', async (given: string) => given.length)
  await fabric.advance(10_000)
  async function call(): Promise<void> {
    for (let number = 0; number < 60; number++)
      expect(await fabric.call(0, 'measure', text(number, MB / 2))).toBe(MB / 2)
  }
  expect(await growthOf(call)).toBeLessThan(10 * MB)
})

it('keeps no huge key that the cache of no node has', async () => {
  using fabric = await twoNodes()
  const { cache } = fabric.node(0)
  async function read(): Promise<void> {
    for (let number = 0; number < 200; number++)
      expect(await fabric.settle(cache.get(`page:${text(number, MB / 10)}`))).toBeUndefined()
  }
  expect(await growthOf(read)).toBeLessThan(10 * MB)
})

it('limits the gossip that waits for a peer', async () => {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  const node = fabric.node(0)
  async function announce(): Promise<void> {
    for (let number = 0; number < 2_000; number++) {
      const patterns = Array.from({ length: 50 }, (_, at) => text(50 * number + at, 500))
      const unsubscribe = node.subscribe(patterns, () => {})
      await fabric.advance(100)
      unsubscribe()
    }
  }
  expect(await growthOf(announce)).toBeLessThan(36 * MB)
})

function largeSpan(number: number, kind: number): KeptSpan {
  const steps = Array.from({ length: 50 }, (_, at) => ({
    ...{ id: '', offset_ms: 0, ms: 1 },
    ...{ name: text(at, 1_000), error: kind === 0 ? '' : text(at, 300) },
  }))
  const [id, name] = [text(number, 30), text(number % 50, 30)]
  const subject = { kind: 'call', name } as const
  const error = kind === 0 ? '' : 'failed'
  return { id, name, at: 1, ms: 1, error, steps, trace: id, subject, is_refused: kind === 2 }
}

it('limits its kept traces and its list of calls, even if every span is large', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const { examples } = new WorkTable(env, () => 'web')
  const keeper = { keepProblemTrace() {} }
  const traces = new ProblemTraces({ clock: env.clock, examples, keeper })
  examples.tap.watch({ names: [], wantsOrdinary: true })
  function record(): void {
    let number = 0
    for (let problem = 0; problem < 200; problem++) {
      const trace = text(problem, 40)
      for (let at = 0; at < 6; at++) examples.add({ ...largeSpan(number++, at % 3), trace }, true)
      traces.keep({ traces: { bad: traceIdOf(trace) } } as Problem)
    }
    for (let call = 0; call < 1_000; call++)
      examples.list({ span: largeSpan(number++, 1), caller: 'web', outcome: 'failed' })
    for (let call = 0; call < 100; call++) examples.keepSlowCommand(largeSpan(number++, 0))
  }
  expect(await growthOf(record)).toBeLessThan(28 * MB)
  expect(examples.listed().length).toBeGreaterThan(10)
  expect(examples.pinned.has(traceIdOf(text(199, 40)))).toBe(true)

  const fresh = { ...largeSpan(0, 1), name: 'fresh', subject: undefined, trace: text(200, 40) }
  for (let at = 0; at < 6; at++) examples.add({ ...fresh, id: text(at, 40) } as never, true)
  const offered = traces.offer({ kind: 'call', name: 'fresh', since: 0, symptom: 'failed' })
  expect(offered?.bad).toBe(traceIdOf(fresh.trace))
  expect(examples.pinned.has(traceIdOf(fresh.trace))).toBe(true)
})

it('limits its sampled cases, even if each has many long attributes', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const { cases } = new WorkTable(env, () => 'web')
  async function sample(): Promise<void> {
    for (let number = 0; number < 12_000; number++) {
      if (number % 1_000 === 0) await env.advance(10_000)
      if (!cases.draws('call', text(number % 400, 30), 1, false, env.clock.monotonic())) continue
      const entries = Array.from({ length: 16 }, (_, at) => [text(at, 100), text(at, 100)] as const)
      const attributes = attributesFrom('application', entries)
      cases.keep({ id: text(number, 30), ms: 1, error: '', labels: {}, attributes })
    }
  }
  expect(await growthOf(sample)).toBeLessThan(18 * MB)
  expect(cases.of({ kind: 'call', name: text(0, 30) })[0]?.cases.length).toBeGreaterThan(3)
})

it('measures hundreds of failing functions with long names within its bound', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const table = new WorkTable(env, () => 'web')
  const series = table.series('call')
  const programs = Array.from({ length: 8 }, (_, at) => ({ program: text(at, 200) }))
  table.onInterval(() => {})
  function record(meter: WorkMeter): void {
    for (let doubling = 0; doubling < 20; doubling++) meter.done(2 ** doubling / 100)
    for (let kind = 0; kind < 5; kind++) meter.failed(`${text(kind, 4)} has failed`.repeat(20))
  }
  async function measure(): Promise<void> {
    for (let interval = 0; interval < 31; interval++) {
      for (let number = 0; number < 250; number++)
        for (const labels of programs) record(series.meter(text(number, 200), labels))
      await env.advance(10_000)
    }
  }
  expect(await growthOf(measure)).toBeLessThan(100 * MB)
  expect(table.recent('call').total().count).toBeGreaterThan(1_000_000)
})

/** Returns the rows of functions that 30 programs call, each with five long errors. */
function largeRows(functions: number): WorkRow[] {
  const errors = () =>
    Object.fromEntries(
      [1, 2, 3, 4, 5].map((kind) => [text(kind, 200), { count: 1, example: text(kind, 300) }]),
    )
  return Array.from({ length: 30 * functions }, (_, at) => {
    const cell = { ...timed(500, 9), failures: 5, errors: errors() }
    return row('call', text(at % functions, 200), cell, {
      program: text(Math.floor(at / functions), 200),
    })
  })
}

it('limits the series of its detectors, and goes on judging the oldest', async () => {
  const bench = new Bench()
  bench.run(6, [healthy])
  const judge = () => bench.vary(13, () => [healthy, ...largeRows(170)])
  expect(await growthOf(judge)).toBeLessThan(100 * MB)
  expect(bench.judge.overflows).toBeGreaterThan(0)
  expect(bench.run(4, [slow])).toContainEqual(expect.stringContaining("'quote' on api-1 take 480"))
})

it("limits its copies of other nodes' baselines", async () => {
  const judge = new WorkJudge(0)
  for (let at = 0; at < 3; at++) judge.judge({ start: 10 * at, rows: largeRows(1) })
  const [saved] = judge.save(() => true)
  const handovers = new Handovers('ws://web', new WorkJudge(0))
  function receive(): void {
    for (let number = 0; number < 4_000; number++) {
      const series = { kind: 'call', name: text(number, 200) }
      const watches = JSON.parse(JSON.stringify([{ ...saved, series }]))
      handovers.receive({ sent_at: 0, watched_since: 0, watches, changes: [] }, 0)
    }
  }
  const inTransit = await growthOf(receive)
  expect(inTransit).toBeLessThan(132 * MB)
  const endInterval = () => handovers.adoptOwn(new Judges(['ws://other']), 0)
  expect(inTransit + (await growthOf(endInterval))).toBeLessThan(32 * MB)
  expect(handovers.isEmpty).toBe(false)
})
