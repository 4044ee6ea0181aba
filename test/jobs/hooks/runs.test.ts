/** What a hook learns of runs and their steps. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, it } from 'vitest'
import { aroundWork, type RunContext } from '../../../src/index.ts'
import { WorkflowCode } from '../../../src/jobs/replay/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { setUp } from '../workflows/sim-world.ts'
import { ACME, failing, forever, hookedWorld, QUIET, record, untilAborted } from './hooked-world.ts'

const CIRCLE: unknown[] = []
CIRCLE.push(CIRCLE)

describe('a hook around runs and steps', () => {
  it('knows a replay, and is not called for a step whose result is stored', async () => {
    const { fabric, lines, node, tenant, works } = await hookedWorld()
    node.workflow('order', async (run) => {
      const before = await run.step('charge', tenant)
      await run.sleep('pause', 60_000)
      return [before, tenant(), await run.step('ship', () => run.step('label', tenant))]
    })
    const run = await fabric.settle(node.workflows.start('order', null, ACME))
    expect(await fabric.settle(run.result(), 120_000)).toEqual(['acme', 'acme', 'acme'])
    expect(lines).toEqual([
      'step charge 1: completed',
      'run order 1: suspended',
      'step label 1: completed',
      'step ship 1: completed',
      'run order 1 replay: completed',
    ])
    const shared = { id: run.id, workflow: 'order', queue: run.queue, traceId: works[0]?.traceId }
    expect(works).toMatchObject(Array(5).fill(shared))
  })

  it.for<[string, string[], (run: RunContext) => Promise<unknown>]>([
    ['a step', ['step'], (run) => run.step('charge', failing(new Error('no')), { retries: 0 })],
    [
      'an inner step',
      ['step'],
      (run) => {
        const once = { retries: 0 }
        return run.step('ship', () => run.step('label', failing(new Error('no')), once), once)
      },
    ],
    ['a result that cannot be stored', ['step'], (run) => run.step('count', () => CIRCLE)],
    [
      'a job, which may have run without hooks',
      ['job', 'run'],
      (run) => run.job('mail', 'mails', null),
    ],
  ])('can report each failure once: %s', async ([, kinds, define]) => {
    const { fabric, node, start } = await setUp()
    const reported: string[] = []
    aroundWork(node, (work, next) =>
      next().catch(() => work.isLastAttempt && !work.isErrorOfStep && reported.push(work.kind)),
    )
    await fabric.settle(node.declareQueue('mails', { maxRetries: 0 }))
    node.consume('mails', failing(new Error('no')), QUIET)
    node.workflow('order', define, QUIET)
    const ending = (await start('order')).result().catch(({ name }) => name)
    expect(await fabric.settle(ending)).toBe('JobFailedError')
    expect(reported).toEqual(kinds)
  })

  it('gives a long run the context of its present call after each wait', async () => {
    const { fabric, node, start } = await setUp()
    const calls = new AsyncLocalStorage<number>()
    let count = 0
    aroundWork(node, (work, next) => (work.kind === 'run' ? calls.run(++count, next) : next()))
    node.workflow('poll', async (run) => {
      const seen: unknown[] = []
      for (let round = 0; round < 30; round++) {
        seen.push(await run.step(`look-${round}`, () => calls.getStore()))
        await run.sleep(`pause-${round}`, 1_000)
      }
      return seen
    })
    const result = await fabric.settle((await start('poll')).result(), 120_000)
    expect(result).toEqual(Array.from({ length: 30 }, (_, round) => round + 1))
  })

  it("sees a step's own error in each attempt, then that of the run, and wraps onFailed", async () => {
    const { errors, fabric, lines, node, tenant, works } = await hookedWorld()
    const error = new RangeError('no')
    const options = { retries: 1, retryDelayMs: 10 }
    const onFailed = () => lines.push(`failed for ${tenant()}`)
    node.workflow('order', (run) => run.step('s', failing(error), options), { ...QUIET, onFailed })
    await fabric.settle(node.workflows.start('order', null, ACME))
    await fabric.advance(10_000)
    expect(lines).toEqual([
      'step s 1: RangeError',
      'step s 2: RangeError for good',
      'run order 1: StepFailedError for good',
      'failed for acme',
      'onFailed order 1: completed',
    ])
    expect(errors.map((one) => one === error)).toEqual([true, true, false])
    expect(works.slice(1, 3).map(({ isLastAttempt }) => isLastAttempt)).toEqual([false, true])
  })

  it('sees the timeout of a step, and knows that Retry-After uses no retry', async () => {
    const { fabric, lines, node, start } = await hookedWorld()
    const busy = Object.assign(new Error('busy'), { status: 429, headers: { 'retry-after': '1' } })
    const attempts = [failing(new TypeError('no')), failing(busy), forever]
    const options = { retries: 1, retryDelayMs: 10, timeoutMs: 500 }
    node.workflow(
      'order',
      (run) => run.step('s', ({ attempt }) => attempts[attempt - 1]?.(), options),
      QUIET,
    )
    await start('order')
    await fabric.advance(20_000)
    expect(lines.filter((line) => line.startsWith('step'))).toEqual([
      'step s 1: TypeError',
      'step s 2: Error',
      'step s 3: HandlerTimeoutError for good',
    ])
  })

  it('wraps the cleanup of a cancelled run, and sees no error', async () => {
    const { fabric, lines, node, tenant } = await hookedWorld()
    const note = (what: string) => () => void lines.push(`${what} for ${tenant()}`)
    node.workflow(
      'order',
      (run) => run.step('work', untilAborted).finally(() => run.step('undo', note('undone'))),
      { onCancelled: note('cancelled') },
    )
    const run = await fabric.settle(node.workflows.start('order', null, ACME))
    await fabric.advance(1_000)
    await fabric.settle(run.cancel())
    await fabric.advance(5_000)
    expect(lines).toEqual([
      'step work 1: cancelled',
      'undone for acme',
      'step undo 1: completed',
      'run order 1: cancelled',
      'cancelled for acme',
      'onCancelled order 1: completed',
    ])
  })

  it('sees no error if a run without cleanup is cancelled', async () => {
    const { fabric, node, start } = await setUp()
    const { lines } = record(node)
    node.workflow('order', (run) => run.step('work', untilAborted), QUIET)
    const run = await start('order')
    await fabric.advance(1_000)
    await fabric.settle(run.cancel())
    await fabric.advance(5_000)
    expect(lines).toEqual(['step work 1: cancelled', 'run order 1: cancelled'])
  })

  it('sees no error if a branch loses, or the run continues as new', async () => {
    const { fabric, lines, node, start } = await hookedWorld()
    node.workflow('order', async (run: RunContext, isSecond) => {
      if (isSecond) return 'done'
      await run.race({
        slow: (branch) => branch.step('slow', untilAborted),
        late: (branch) => branch.sleep('late', 50),
      })
      return run.continueAsNew(true)
    })
    expect(await fabric.settle((await start('order')).result())).toBe('done')
    expect(lines).toEqual([
      'step slow 1: cancelled',
      'run order 1: continued',
      'run order 1: completed',
    ])
  })

  it('sees no error if a run moves to another worker', async () => {
    const { fabric, lines, node, start } = await hookedWorld()
    const define = (run: RunContext) => run.step('outer', () => run.sleep('inner', 600_000))
    const worker = node.workflow('order', define)
    await start('order')
    await fabric.advance(1_000)
    await fabric.settle(worker.stop())
    expect(lines).toEqual(['step outer 1: interrupted', 'run order 1: interrupted'])
  })

  it('does not begin a step that was cancelled while the hook awaited', async () => {
    const { fabric, lines, node, pause, start } = await hookedWorld()
    aroundWork(node, (work, next) => (work.step ? pause(2_000).then(next) : next()))
    node.workflow('order', (run) => run.step('charge', () => lines.push('charged')))
    const run = await start('order')
    await fabric.advance(500)
    await fabric.settle(run.cancel())
    await fabric.advance(10_000)
    expect(lines).toEqual(['step charge 1: cancelled', 'run order 1: cancelled'])
  })

  it('can be added to the placeholder of a node, as in the check before a deploy', () => {
    const remove = aroundWork(new WorkflowCode().createNode({}) as never, failing(new Error('no')))
    expect(remove()).toBeUndefined()
  })

  it('gives the tenant to scheduled, triggered and child runs, and to resumable steps', async () => {
    const encryption = { current: 'key', keys: { key: 'ab'.repeat(32) } }
    await using fabric = await createTestFabric({ nodes: 1, seed: 1, encryption })
    const node = fabric.node(0)
    const { errors, tenant } = record(node)
    const seen: string[] = []
    const note = (what: string) => () => void seen.push(`${what} ${tenant()}`)
    const workers = [
      node.workflow('nightly', async (run) => {
        await run.step('scheduled', note('scheduled'))
        await run.sendEvent('tell', 'night.fell', null)
      }),
      node.workflow('triggered', (run) => run.child('ask', 'child', null).then(note('triggered')), {
        on: 'night.fell',
      }),
      node.workflow('child', (run) => run.step('import', note('resumable'), { checkpoint: 0 }), {
        onFailed: note('failed'),
      }),
      node.workflow('broken', failing(new Error('no')), { ...QUIET, onFailed: note('failed') }),
    ]
    await fabric.settle(Promise.all(workers.map(({ ready }) => ready)))
    await fabric.settle(node.workflows.schedule('nightly', 'a', { cron: '0 0 1 1 *', ...ACME }))
    await fabric.settle(node.workflows.triggerSchedule('nightly', 'a'))
    await fabric.advance(10_000)
    await fabric.settle(node.workflows.start('broken', null, ACME))
    await fabric.advance(10_000)
    expect(seen).toEqual(['scheduled acme', 'resumable acme', 'triggered acme', 'failed acme'])
    expect(errors).toHaveLength(1)
  })
})
