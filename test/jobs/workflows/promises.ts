/** Tests the guarantees of workflows, for every kind of queue storage. */

import { describe, expect, it } from 'vitest'
import {
  JobCancelledError,
  JobNotFoundError,
  type Node,
  type RunContext,
  type RunHandle,
  StepFailedError,
  WorkflowNotFoundError,
} from '../../../src/index.ts'
import { eventPromises } from '../events/promises.ts'
import { checkpointPromises } from './checkpoint-promises.ts'
import { completionPromises } from './completion-promises.ts'
import { deadlinePromises } from './deadline-promises.ts'
import { endingPromises } from './ending-promises.ts'
import { errorPromises } from './error-promises.ts'
import { failurePromises } from './failure-promises.ts'
import {
  connectForEachTest,
  type Definition,
  define,
  fail,
  sender,
  suspended,
  uniqueName,
  worker,
} from './flows.ts'
import { forkPromises } from './fork-promises.ts'
import { limitPromises } from './limit-promises.ts'
import { plainConsumerPromises } from './plain-consumer-promises.ts'
import { replacementPromises } from './replacement-promises.ts'
import { requestPromises } from './request-promises.ts'
import { slotPromises } from './slots/promises.ts'
import { storedWaitPromises } from './stored-wait-promises.ts'
import { tagPromises } from './tag-promises.ts'
import { treePromises } from './tree-promises.ts'
import { versionPromises } from './version-promises.ts'

const DAY = 86_400_000
const ONCE = { retries: 0 }

/** @param nodes Returns two nodes. The sender connects to the first, the worker to the second. */
export function workflowPromises(nodes: () => readonly [Node, Node]): void {
  connectForEachTest(nodes)
  // These list the runs of all workflows, of which there are still few.
  describe('events', eventPromises)
  describe('tags', () => tagPromises(nodes))
  describe('steps', () => stepPromises(nodes))
  describe('jobs as steps', jobStepPromises)
  describe('the jobs of steps', prunedJobPromises)
  describe('waiting', waitPromises)
  versionPromises()
  describe('runs in the hands of a plain consumer', plainConsumerPromises)
  describe('signals', signalPromises)
  describe('signals at the end of a run', endingPromises)
  describe('handles', handlePromises)
  describe('retries', retryPromises)
  describe('deploys', deployPromises)
  describe('operations', operationPromises)
  errorPromises(nodes)
  describe('a failure', failurePromises)
  describe('requests', requestPromises)
  describe('deadlines', deadlinePromises)
  describe('the completing write', completionPromises)
  describe('checkpoints', () => checkpointPromises(nodes))
  describe('forks', forkPromises)
  describe('forks that replace their original', replacementPromises)
  limitPromises()
  treePromises()
  slotPromises(nodes)
  storedWaitPromises(nodes)
}

function stepPromises(nodes: () => readonly [Node, Node]): void {
  it('run once each, and return the stored value also the first time', async () => {
    const ran: string[] = []
    const seen: unknown[] = []
    const { start } = await define(async (run, n: number) => {
      seen.push(await run.step('date', () => ran.push('date') && new Date(0)))
      seen.push(await run.step('nothing', () => void ran.push('nothing')))
      await run.waitFor('go')
      return run.step('double', () => n * 2)
    })
    const run = await start(21)
    await suspended(run)
    await run.signal('go', null)
    expect(await run.result()).toBe(42)
    expect(ran).toEqual(['date', 'nothing'])
    expect(seen.slice(0, 2)).toEqual([expect.stringMatching(/^1970-01-01/), undefined])
    expect(seen.slice(2)).toEqual(seen.slice(0, 2))
  })

  it('are retried under one idempotency key, after an error and after a timeout', async () => {
    const keys: string[] = []
    const reasons: unknown[] = []
    const { name, start } = await define((run) =>
      run.step(
        'flaky',
        ({ attempt, idempotencyKey, signal }) => {
          keys.push(idempotencyKey)
          if (attempt === 1) fail('busy')
          if (attempt === 3) return attempt
          return new Promise(() =>
            signal.addEventListener('abort', () => reasons.push(signal.reason)),
          )
        },
        { retryDelayMs: (attempt) => attempt * 80, timeoutMs: 50, abortGraceMs: 50 },
      ),
    )
    expect(await (await start(null, 'a')).result()).toBe(3)
    expect(keys).toEqual(Array(3).fill(`${name}/a/flaky`))
    expect(reasons).toMatchObject([{ code: 'handler_timeout' }])
  })

  it('run in parallel, and call functions of the fabric', async () => {
    const fun = uniqueName('add')
    nodes()[1].register(fun, (a: number, b: number) => a + b)
    const { promise: both, resolve } = Promise.withResolvers<string>()
    const { start } = await define((run) =>
      Promise.all([
        run.step('a', () => both),
        run.step('b', () => resolve('a')),
        run.call('c', fun, 1, 2),
      ]),
    )
    expect(await (await start()).result()).toEqual(['a', null, 3])
  })

  it('throw their stored failure into the function, which can compensate', async () => {
    let attempts = 0
    const { start } = await define(async (run) => {
      try {
        return await run.step('ship', () => fail(`no stock ${++attempts}`), {
          retries: 1,
          retryDelayMs: 0,
        })
      } catch (error) {
        await run.sleep('replay', 150)
        const { cause, step } = error as StepFailedError
        return [error instanceof StepFailedError, step, cause.name, cause.code, cause.message]
      }
    })
    expect(await (await start()).result()).toEqual([
      true,
      'ship',
      'RangeError',
      'E_TEST',
      'no stock 2',
    ])
    expect(attempts).toBe(2)
  })

  it('are replayed completely when their results exceed one answer', async () => {
    let ran = 0
    const { start } = await define(async (run) => {
      const large = (i: number) => run.step(`large-${i}`, () => `${++ran}`.padEnd(240_000, 'xé'))
      const texts = await Promise.all(Array.from({ length: 20 }, (_, i) => large(i)))
      await run.sleep('replay', 150)
      return texts.join('').length
    })
    expect(await (await start()).result()).toBe(4_800_000)
    expect(ran).toBe(20)
  })
}

function jobStepPromises(): void {
  it('are submitted once, and are awaited without a worker', async () => {
    const pages = uniqueName('pages')
    await worker.declareQueue(pages, { maxRetries: 0 })
    const { queue, start } = await define((run) =>
      Promise.all(
        [1, 2, 3].map((n) => run.job(`page-${n}`, pages, n).catch(({ cause }) => cause.code)),
      ),
    )
    const run = await start()
    await suspended(run)
    expect((await sender.jobs.list(queue)).jobs.map(({ job_id }) => job_id)).toEqual([run.id])
    worker.consume<number>(pages, ({ payload }) => (payload === 2 ? fail('torn') : payload * 10), {
      onError() {},
    })
    expect(await run.result()).toEqual([10, 'job_failed', 30])
    expect((await sender.jobs.list(pages)).jobs).toHaveLength(3)
  })
}

function prunedJobPromises(): void {
  it('give their results although their queue keeps only one ended job', async () => {
    const pages = uniqueName('pages')
    await worker.declareQueue(pages, { keepJobsMax: 1 })
    worker.consume(pages, ({ payload }) => payload, { concurrency: 20 })
    const numbers = [...Array(60).keys()]
    const { start } = await define((run) =>
      Promise.all(numbers.map((n) => run.job(`page-${n}`, pages, n))),
    )
    expect(await (await start()).result()).toEqual(numbers)
  })

  it('are refused as duplicates like any other job', async () => {
    const mails = uniqueName('mails')
    await worker.declareQueue(mails, { enableDeduplication: true })
    worker.consume(mails, ({ headers }) => Object.keys(headers))
    const { start } = await define(async (run) => [
      await run.job('first', mails, 'hello'),
      await run.job('second', mails, 'hello').catch(({ cause }) => cause.message),
    ])
    expect(await (await start()).result()).toEqual([
      ['traceparent', 'tracestate'],
      expect.stringContaining('Duplicate'),
    ])
  })
}

function waitPromises(): void {
  it('uses no worker, attempt or capacity of the queue', async () => {
    const { name, queue } = await define(
      async (run) => {
        await run.waitFor('go', { timeoutMs: 90 * DAY })
        await run.sleep('first', 120)
        await run.sleep('second', new Date(Date.now() - 1))
        return 'done'
      },
      { concurrency: 1, queue: { maxSize: 2, maxRetries: 0 } },
    )
    const runs: RunHandle[] = []
    for (let i = 0; i < 5; i++) {
      // Other nodes know the backlog in PostgreSQL only as of their last poll.
      const run = await worker.workflows.start(name, null)
      runs.push(run)
      await suspended(run)
    }
    expect(await sender.queues.peek(queue)).toEqual([])
    expect(await sender.queues.info(queue)).toMatchObject({ jobs: { suspended: 5, blocked: 0 } })
    for (const run of runs) {
      await run.signal('go', null)
      expect(await run.result()).toBe('done')
    }
  })

  it('begins only when the running steps have ended', async () => {
    let ran = 0
    const { promise: slow, resolve } = Promise.withResolvers<void>()
    const { start } = await define(async (run) => {
      const work = run.step('slow', () => ++ran && slow)
      await run.sleep('beside', 150)
      const signal = await run.waitFor('go')
      resolve()
      await work
      return signal
    })
    const run = await start()
    await run.signal('go', 'on')
    expect(await run.result()).toBe('on')
    expect(ran).toBe(1)
  })

  it('gives a race the same winner in each replay', async () => {
    const winners: unknown[] = []
    const { start } = await define(async (run) => {
      const late = run.sleep('late', 200).then(() => 'sleep')
      winners.push(await Promise.race([late, run.step('early', () => 'step')]))
      await late
      await run.sleep('replay', 150)
    })
    await (await start()).result()
    expect(winners.length).toBeGreaterThan(1)
    expect(new Set(winners)).toEqual(new Set(['step']))
  })
}

function signalPromises(): void {
  it('are kept in order if they come early, and are taken once under an id', async () => {
    const definition: Definition = async (run) => [
      await run.waitFor('vote', { step: 'first' }),
      await run.waitFor('vote', { step: 'second' }),
      await run.waitFor('vote', { step: 'third', timeoutMs: 0 }),
    ]
    const { name, start, stop } = await define(definition)
    await stop()
    const run = await start()
    await Promise.all([run.signal('vote', 'a', { id: 'x' }), run.signal('vote', 'a', { id: 'x' })])
    await run.signal('other', 'c')
    expect(await run.signal('vote', { b: '\0' })).toBe(true)
    await define(definition, {}, name)
    expect(await run.result()).toEqual(['a', { b: '\0' }, null])
    expect(await run.signal('vote', 'late')).toBe(false)
    await expect(sender.workflows.get(name, 'none').signal('vote', 1)).rejects.toThrow(
      JobNotFoundError,
    )
  })

  it('either win against the timeout or are kept for the next wait', async () => {
    const { start } = await define(async (run) => {
      const first = await run.waitFor('go', { timeoutMs: 120 })
      const second = await run.waitFor('go', { step: 'again', timeoutMs: first ? 0 : DAY })
      return [first, second].filter(Boolean)
    })
    const race = async (delayMs: number) => {
      const run = await start()
      await new Promise((resolve) => setTimeout(resolve, delayMs))
      await run.signal('go', 'signal')
      return run.result()
    }
    const results = await Promise.all(Array.from({ length: 30 }, (_, i) => race(i * 8)))
    expect(results).toEqual(Array(30).fill(['signal']))
  })

  it('lose against a timeout that passed before they came, however late a worker looks', async () => {
    const definition: Definition = async (run) =>
      (await run.waitFor('go', { timeoutMs: 1_000 })) ?? 'late'
    const { name, queue, start } = await define(definition)
    const run = await start()
    await suspended(run)
    await worker.queues.pause(queue)
    for await (const { state } of run.watch()) if (state !== 'suspended') break
    await sender.workflows.get(name, run.id).signal('go', 'signal')
    await worker.queues.resume(queue)
    expect(await run.result()).toBe('late')
  })
}

function handlePromises(): void {
  it('start a run once for each id', async () => {
    const { name, start } = await define(async (run, input) => [input, await run.waitFor('go')])
    const first = await start('first', 'order-7')
    await suspended(first)
    const second = await start('second', 'order-7')
    expect([first.isNew, second.isNew]).toEqual([true, false])
    await sender.workflows.get(name, 'order-7').signal('go', 1)
    expect(await second.result()).toEqual(['first', 1])
  })

  it('show progress across waits, without the reports of replays', async () => {
    const { queue, start } = await define(async (run) => {
      run.reportProgress('started')
      await run.step('one', () => 1)
      run.reportProgress({ waits: true })
      await run.waitFor('go')
      run.reportProgress('done')
    })
    const run = await start()
    await suspended(run)
    expect(await run.status()).toMatchObject({ state: 'suspended', progress: { waits: true } })
    await run.signal('go', null)
    await run.result()
    const reports: unknown[] = []
    for await (const report of run.progress()) reports.push(report)
    expect(reports).toEqual(['started', { waits: true }, 'done'])
    expect(await sender.queues.info(queue)).toMatchObject({ jobs: { suspended: 0 } })
  })

  it('cancel a suspended run by force, which a retry then continues', async () => {
    let ran = 0
    const { start } = await define(async (run) => [
      await run.step('one', () => ++ran),
      await run.waitFor('go'),
    ])
    const run = await start()
    await suspended(run)
    expect(await run.cancel('no longer needed', { force: true })).toBe(true)
    await expect(run.result()).rejects.toThrow(JobCancelledError)
    expect(await run.retry()).toBe(true)
    await run.signal('go', 'on')
    expect(await run.result()).toEqual([1, 'on'])
  })

  it('cancel a running step through its signal, and no further step begins', async () => {
    const begun = Promise.withResolvers<void>()
    const ran: string[] = []
    const { start, stop } = await define(async (run) => {
      await run.step('hang', ({ signal }) => {
        begun.resolve()
        return new Promise((resolve) =>
          signal.addEventListener('abort', () => resolve(ran.push('aborted'))),
        )
      })
      await run.step('next', () => ran.push('next'))
    })
    const run = await start()
    await begun.promise
    await run.cancel()
    await expect.poll(() => ran, { timeout: 20_000 }).toEqual(['aborted'])
    await stop()
    expect(ran).toEqual(['aborted'])
  })

  it('start runs on a schedule', async () => {
    const { promise, resolve } = Promise.withResolvers()
    const { name } = await define(async (run, input) =>
      resolve(await run.step('echo', () => input)),
    )
    await sender.workflows.schedule(name, 'often', { cron: '* * * * * *', input: { n: 1 } })
    expect(await promise).toEqual({ n: 1 })
    expect(await sender.workflows.unschedule(name, 'often')).toBe(true)
  })

  it('give the runs of a schedule their user, and let each replace the one before', async () => {
    const { promise, resolve } = Promise.withResolvers<unknown>()
    const { name } = await define((run) => run.waitFor('never'), {
      onCancelled: ({ user }) => resolve(user),
    })
    const options = { cron: '* * * * * *', user: 'ada', replaceKey: 'latest' }
    await sender.workflows.schedule(name, 'often', options)
    expect(await promise).toEqual({ id: 'ada' })
    const long = { ...options, user: 'a'.repeat(100) }
    await expect(sender.workflows.schedule(name, 'often', long)).rejects.toThrow('shorter user id')
    await sender.workflows.unschedule(name, 'often')
  })
}

function retryPromises(): void {
  it('continue from the failed step, and keep failures that were handled', async () => {
    const ran: string[] = []
    let isBroken = true
    const { start } = await define(async (run) => {
      await run
        .step('optional', () => ran.push('optional') && fail('skipped'), ONCE)
        .catch(() => {})
      await run.step('charge', () => ran.push('charge'))
      return run.step(
        'ship',
        () => ran.push('ship') && (isBroken ? fail('no truck') : 'shipped'),
        ONCE,
      )
    })
    const run = await start()
    await expect(run.result()).rejects.toThrow("step 'ship' failed: no truck")
    isBroken = false
    expect(await run.retry()).toBe(true)
    expect(await run.result()).toBe('shipped')
    expect(ran).toEqual(['optional', 'charge', 'ship', 'ship'])
  })

  it('are refused once a compensation has run', async () => {
    const { start } = await define(async (run) => {
      try {
        await run.step('ship', () => fail('no truck'), ONCE)
      } catch (cause) {
        await run.step('refund', () => true)
        throw new Error('the order is off', { cause })
      }
    })
    const run = await start()
    await expect(run.result()).rejects.toThrow('the order is off')
    await expect(run.retry()).rejects.toThrow("step 'refund' has run since step 'ship' failed")
  })
}

function deployPromises(): void {
  it('hand a run over between two steps, and let new code add and reorder steps', async () => {
    const ran: string[] = []
    const step = (run: RunContext, name: string) => run.step(name, () => ran.push(name) && name)
    const [begun, stopping] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const old = await define(
      async (run) => {
        await step(run, 'a')
        await run.step('b', () => {
          begun.resolve()
          return stopping.promise
        })
        await step(run, 'old')
      },
      { queue: { maxRetries: 0 } },
    )
    const run = await old.start()
    await begun.promise
    const stopped = old.stop()
    stopping.resolve()
    await stopped
    await define(
      async (run) => [await step(run, 'new'), await step(run, 'b'), await step(run, 'a')],
      {},
      old.name,
    )
    expect(await run.result()).toEqual(['new', null, 'a'])
    expect(ran).toEqual(['a', 'new'])
  })

  it.each([
    [
      'a duplicate name',
      (run: RunContext) => run.step('first', () => 2),
      "two steps named 'first'",
    ],
    [
      'a large result',
      (run: RunContext) => run.step('big', () => 'x'.repeat(250_000)),
      "step 'big' has 250002 characters",
    ],
    [
      'a result that is not data',
      (run: RunContext) => run.step('odd', () => () => 1),
      "step 'odd' cannot be stored",
    ],
  ])('fail a run for %s, and continue it on corrected code', async (_, mistake, text) => {
    let ran = 0
    const first = (run: RunContext) => run.step('first', () => ++ran)
    const old = await define(async (run) => [
      await first(run),
      await mistake(run).catch(() => 'caught'),
    ])
    const run = await old.start()
    await expect(run.result()).rejects.toThrow(text)
    await old.stop()
    await define(
      async (run) => [await first(run), await run.step('big', () => 'small')],
      {},
      old.name,
    )
    await run.retry()
    expect(await run.result()).toEqual([1, 'small'])
  })

  it('refuse to start a workflow that no worker has defined', async () => {
    await define(() => {})
    await expect(sender.workflows.start('misspelled', 1)).rejects.toThrow(WorkflowNotFoundError)
    expect(await sender.queues.list('workflow.misspelled')).toEqual([])
  })
}

function operationPromises(): void {
  it('show a run as a timeline of steps, attempts, waits and signals', async () => {
    const { queue, start } = await define(async (run) => {
      await run.step('flaky', ({ attempt }) => (attempt === 1 ? fail('busy') : 'fine'), {
        retryDelayMs: 0,
      })
      await run.waitFor('go')
      await run.sleep('long', DAY)
    })
    const run = await start({ n: 1 })
    await run.signal('go', 'on')
    await suspended(run)
    const details = await worker.jobs.details(queue, run.id)
    expect(details).toMatchObject({
      state: 'suspended',
      payload: { n: 1 },
      ended_at: null,
      signals: [{ name: 'go' }],
      steps: [
        {
          name: 'flaky',
          state: 'completed',
          result: 'fine',
          attempts: [{ error: 'busy' }, { error: null }],
        },
        { name: 'go', kind: 'wait', state: 'completed', result: 'on' },
        { name: 'long', kind: 'sleep', state: 'waiting', ended_at: null },
      ],
    })
    const { started_at = 0, wake_at = 0 } = details?.steps[2] ?? {}
    expect(Number(wake_at) - started_at).toBeCloseTo(86_400)
    expect((await sender.jobs.list(queue, { state: 'suspended' })).jobs).toHaveLength(1)
  })

  it('remove suspended runs when their queue is purged', async () => {
    const { queue, start } = await define((run) => run.waitFor('go'))
    const run = await start()
    await suspended(run)
    expect(await worker.queues.purge(queue)).toBe(1)
    expect(await run.status()).toMatchObject({ state: 'removed' })
  })

  it('prune finished runs with their steps, and never a waiting one', {
    timeout: 90_000,
  }, async () => {
    let ran = 0
    const { start } = await define(
      async (run, waits: boolean) => [
        await run.step('count', () => ++ran),
        waits && (await run.waitFor('go')),
      ],
      { queue: { keepJobsMax: 1 } },
    )
    const waiting = await start(true)
    await suspended(waiting)
    const oldest = await start(false, 'oldest')
    await oldest.result()
    for (let i = 0; i < 2; i++) await (await start(false)).result()
    await expect
      .poll(async () => (await oldest.status()).state, { timeout: 80_000 })
      .toBe('unknown')
    await waiting.signal('go', 'on')
    expect(await waiting.result()).toEqual([1, 'on'])
  })
}
