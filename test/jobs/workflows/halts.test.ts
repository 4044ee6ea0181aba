/** Tests that a run which halts always ends, and that a step works inside another one. */
import { describe, expect, it } from 'vitest'
import type { RunContext, Step } from '../../../src/index.ts'
import { setUp } from './sim-world.ts'

const QUIET = { onError() {} }
const forever = () => new Promise<never>(() => {})

describe('a run that halts', () => {
  it('aborts its running steps, and stores those that end within their grace', async () => {
    const { fabric, node, pause, start } = await setUp()
    const signals: AbortSignal[] = []
    const deaf = ({ signal }: Step) => signals.push(signal) && forever()
    const define = (run: RunContext) =>
      Promise.all([
        run.step('deaf', deaf),
        run.step('quick', () => pause(1_000)),
        run.now('twice').then(() => run.now('twice')),
      ])
    node.workflow('order', define, QUIET)
    const run = await start('order')
    await expect(fabric.settle(run.result(), 3_500)).rejects.toThrow("two steps named 'twice'")
    expect(signals.map(({ aborted }) => aborted)).toEqual([true])
    const { steps = [] } = (await fabric.settle(node.jobs.details(run.queue, run.id))) ?? {}
    expect(steps.map(({ name }) => name).sort()).toEqual(['quick', 'twice'])
  })

  it('frees its worker after a cancellation, although a step ignores its signal', async () => {
    const { fabric, node, start } = await setUp()
    const work = (hangs: unknown) => (step: Step) => (hangs && step.signal ? forever() : 'done')
    node.workflow('order', (run, hangs) => run.step('s', work(hangs)), { concurrency: 1 })
    const [first, second] = [await start('order', true), await start('order', false)]
    await fabric.advance(1_000)
    await fabric.settle(first.cancel())
    expect(await fabric.settle(second.result(), 4_000)).toBe('done')
  })

  it('begins no cleanup if its first delivery finds it cancelled, as the node may end it', async () => {
    const { fabric, node, start } = await setUp()
    const log: string[] = []
    const define = (run: RunContext) =>
      run
        .step('work', () => log.push('work'))
        .finally(() => run.step('undo', () => log.push('undo')))
    const startWorker = () => node.workflow('order', define)
    const first = startWorker()
    await fabric.settle(first.ready)
    await fabric.settle(first.stop())
    const run = await start('order')
    // The run counts as running, so the node leaves its cancellation to a worker.
    const { promise, reject } = Promise.withResolvers()
    const holder = node.consume(run.queue, () => promise, QUIET)
    await fabric.advance(1_000)
    await fabric.settle(run.cancel())
    const stopped = holder.stop()
    reject(new Error('not for me'))
    await fabric.settle(stopped)
    startWorker()
    await expect(fabric.settle(run.result(), 60_000)).rejects.toThrow('cancelled')
    expect(log).toEqual([])
    await fabric.settle(run.retry())
    await fabric.settle(run.result())
    expect(log).toEqual(['work', 'undo'])
  })

  it.each([
    ['its function', forever],
    ['a shield', (run: RunContext) => run.shield((_) => forever())],
  ])('is cancelled although %s awaits something that never comes', async (_, define) => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow('order', define)
    const run = await start('order')
    await fabric.advance(1_000)
    await fabric.settle(run.cancel())
    await expect(fabric.settle(run.result(), 31_000)).rejects.toMatchObject({
      code: 'job_cancelled',
    })
    expect(warnings()).toContainEqual(expect.stringContaining('without the rest of its cleanup'))
  })

  it('has 30 seconds for a cleanup that awaits something else, however old its worker is', async () => {
    const { fabric, node, pause, start } = await setUp()
    await fabric.advance(60_000)
    const cleaned: string[] = []
    const clean = (run: RunContext) =>
      pause(20_000).then(() => run.step('clean', () => cleaned.push('clean')))
    node.workflow('order', (run) => run.waitFor('never').finally(() => clean(run)), {})
    const run = await start('order')
    await fabric.advance(1_000)
    await fabric.settle(run.cancel())
    await expect(fabric.settle(run.result())).rejects.toMatchObject({ code: 'job_cancelled' })
    expect(cleaned).toEqual(['clean'])
  })
})

describe('a step inside a step', () => {
  it('may act for the next attempt of its outer step while the worker stops', async () => {
    const { fabric, node, start } = await setUp()
    const attempts: string[] = []
    const inner = ({ attempt }: Step) =>
      attempts.push(`inner ${attempt}`) && attempt === 1 && Promise.reject(new Error('once'))
    const worker = node.workflow('order', (run) =>
      run.step(
        'outer',
        ({ attempt }) => {
          attempts.push(`outer ${attempt}`)
          const outcome = run.step('inner', inner, { retryDelayMs: 3_000 })
          return attempt === 1 ? Promise.reject(new Error('once')) : outcome
        },
        { retryDelayMs: 0 },
      ),
    )
    await start('order')
    await fabric.advance(1_000)
    await fabric.settle(worker.stop(), 10_000)
    expect(attempts.toSorted()).toEqual(['inner 1', 'inner 2', 'outer 1', 'outer 2'])
  })

  const inners: Record<string, (run: RunContext, effect: () => number) => Promise<unknown>> = {
    step: (run, effect) => run.step('inner', effect),
    'step two levels down': (run, effect) => run.step('middle', () => run.step('inner', effect)),
    uuid: (run) => run.uuid('inner'),
    sleep: (run) => run.sleep('inner', 2_000),
    wait: (run) => run.waitFor('go'),
    job: (run) => run.job('inner', 'pages', null),
    race: (run, effect) =>
      run.race({
        slow: (branch) => branch.sleep('slow', 60_000),
        quick: (branch) => branch.step('inner', effect),
      }),
  }
  describe.each(Object.entries(inners))('such as a %s', (_, inner) => {
    it.each(['at once', 'after a suspension', 'after a crash'])(
      'has the same outcome when the outer step is repeated %s',
      async (when) => {
        const { fabric, node, start } = await setUp((at) => ({ enableDefaultQueue: at === 0 }), 2)
        let effects = 0
        const outcomes: unknown[] = []
        await fabric.settle(node.declareQueue('pages'))
        node.consume('pages', () => ++effects)
        async function outer(run: RunContext) {
          if (outcomes.push(await inner(run, () => ++effects)) > 1) return
          await (when === 'after a crash' ? forever() : Promise.reject(new Error('overloaded')))
        }
        const steps = { retryDelayMs: when === 'at once' ? 0 : 5_000 }
        const work = () =>
          fabric.node(1).workflow('a', (run) => run.step('outer', () => outer(run)), { steps })
            .ready
        await fabric.settle(node.declareQueue('workflow.a'))
        await fabric.settle(work())
        const run = await start('a')
        for (const value of [1, 2]) await fabric.settle(run.signal('go', value))
        await fabric.advance(3_000)
        if (when === 'after a crash') {
          await fabric.restart(1)
          await fabric.until(() => fabric.converged(), 60_000)
          await fabric.settle(work())
        }
        await fabric.settle(run.result(), 120_000)
        expect(outcomes).toEqual([outcomes[0], outcomes[0]])
        expect(effects).toBeLessThan(2)
      },
    )
  })

  it('is awaited by the next attempt if the outer one has timed out', async () => {
    const { fabric, node, pause, start } = await setUp()
    let effects = 0
    const inner = () => pause(1_500).then(() => ++effects)
    const options = { timeoutMs: 1_000, retryDelayMs: 0 }
    node.workflow('a', (run) => run.step('outer', () => run.step('inner', inner), options))
    expect([await fabric.settle((await start('a')).result(), 2_000), effects]).toEqual([1, 1])
  })

  it('decides no race, but holds up the next step until it has been aborted', async () => {
    const { fabric, node, pause, start } = await setUp()
    const events: string[] = []
    const stubborn = () => pause(2_000).then(() => events.push('inner'))
    const first = (run: RunContext) =>
      run.race({
        quick: (own) => own.step('quick', () => pause(500)),
        nested: (own) => own.step('outer', () => own.step('inner', stubborn)),
      })
    node.workflow('a', async (run) => {
      const { name } = await run.race({
        first,
        second: (own) => own.step('slow', () => pause(1_000)),
      })
      await run.step('next', () => events.push(name))
      // The replay after this sleep does not begin the inner step.
      await run.sleep('rest', 10_000)
      return name
    })
    expect(await fabric.settle((await start('a')).result())).toBe('first')
    expect(events).toEqual(['inner', 'first'])
  })

  it.each(['inner', 'outer', ''])('fails the run at once if it is misnamed %j', async (name) => {
    const { fabric, node, start } = await setUp()
    const outer = (run: RunContext) => run.now('inner').then(() => run.now(name))
    node.workflow('a', (run) => run.step('outer', () => outer(run)), QUIET)
    await expect(fabric.settle((await start('a')).result(), 100)).rejects.toThrow(
      /two steps named|needs a name/,
    )
  })

  it.each([false, true])('ends with a cancellation (force: %s)', async (force) => {
    const { fabric, node, start } = await setUp()
    const seen: string[] = []
    async function outer(run: RunContext) {
      await run.waitFor('never').catch(() => seen.push('wait rejected'))
      await run.step('next', () => seen.push('next ran')).catch(() => seen.push('next rejected'))
    }
    node.workflow('a', (run) => run.step('outer', () => outer(run)))
    const run = await start('a')
    await fabric.advance(1_000)
    await fabric.settle(run.cancel('enough', { force }))
    await fabric.advance(1_500)
    expect((await fabric.settle(run.status())).state).toBe('cancelled')
    expect(seen).toEqual(['wait rejected', 'next rejected'])
  })

  it.each([0, 500])('does not hold up a run that has ended without it (%i ms)', async (ms) => {
    const { fabric, node, pause, start } = await setUp()
    node.workflow('a', async (run) => {
      void run.step('outer', () => pause(ms).then(() => run.waitFor('never')))
      await run.sleep('nap', 200)
      return 'done'
    })
    expect(await fabric.settle((await start('a')).result(), 1_000)).toBe('done')
  })

  it.each([
    ['finishes an outer step whose inner steps only work', false, 1],
    ['hands over an outer step that waits', true, 2],
  ])('a worker that stops %s', async (_, waits, expected) => {
    const { fabric, node, pause, start } = await setUp()
    let attempts = 0
    async function outer(run: RunContext) {
      attempts++
      await run.step('first', () => pause(1_000))
      await (waits ? run.sleep('second', 60_000) : run.step('second', () => pause(1_000)))
    }
    const work = () => node.workflow('a', (run) => run.step('outer', () => outer(run)))
    const worker = work()
    const run = await start('a')
    await fabric.advance(500)
    await fabric.settle(worker.stop(), 3_000)
    work()
    await fabric.settle(run.result(), 61_000)
    expect(attempts).toBe(expected)
  })
})
