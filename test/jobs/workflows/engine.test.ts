/**
 * Tests, mostly in virtual time, what the engine does about refusals, mistakes, lost races and
 * crashes.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { RunContext, StepFailedError } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { STORED, setUp } from './sim-world.ts'

const ONCE = { retries: 0 }
const QUIET = { onError() {} }

it.each([function* () {}, async function* () {}])(
  'a step that is a generator fails its run, because its code would never run (%#)',
  async (work) => {
    const { fabric, node, start } = await setUp()
    node.workflow('a', (run) => run.step('b', work as () => unknown), QUIET)
    const result = fabric.settle((await start('a')).result())
    await expect(result).rejects.toThrow(/'b' returned a generator.*output\.write/)
  },
)

describe('a job that its queue refuses', () => {
  it('waits for room without a worker, while the step beside it runs once', async () => {
    const { fabric, node, pause, start } = await setUp()
    await fabric.settle(node.declareQueue('pages', { maxSize: 1 }))
    await fabric.settle(node.send('pages', 0))
    let charged = 0
    const charge = () => pause(1_000).then(() => ++charged)
    node.workflow('order', (run) =>
      Promise.all([run.step('charge', charge), run.job('print', 'pages', 7)]),
    )
    const run = await start('order')
    await fabric.advance(900_000)
    expect(await fabric.settle(node.jobs.details(run.queue, run.id))).toMatchObject({
      state: 'suspended',
      steps: expect.arrayContaining([
        expect.objectContaining({ error: 'Queue at maximum capacity' }),
      ]),
    })
    node.consume('pages', ({ payload }) => payload)
    expect(await fabric.settle(run.result())).toEqual([1, 7])
  })

  it.each([
    [
      'a missing workflow',
      30_000,
      (run: RunContext) => run.child('j', 'nowhere', 1),
      'does not exist',
    ],
    ['a key', 100, (run: RunContext) => run.job('j', 'plain', 1, { fairKey: 'a' }), 'fair_share'],
    [
      'an option',
      100,
      (run: RunContext) => run.job('j', 'plain', 1, { priority: 0.5 }),
      'priority',
    ],
  ])('fails its step for %s, which the function can catch', async (_, limitMs, submit, text) => {
    const { fabric, node, start } = await setUp({ queuePreset: 'reliable' })
    await fabric.settle(node.declareQueue('plain'))
    node.workflow('order', (run) => submit(run).catch(({ message }: Error) => message))
    expect(await fabric.settle((await start('order')).result(), limitMs)).toContain(text)
  })

  it('waits for a queue that is declared late, and the doctor says so', async () => {
    const { fabric, node, start } = await setUp({ queuePreset: 'reliable' }, 1, true)
    node.workflow('order', (run) =>
      Promise.all([run.job('print', 'pages', 7), run.now('a').then(() => run.sleep('b', 600_000))]),
    )
    const run = await start('order')
    await fabric.advance(600_000)
    expect(fabric.problems(0)).toMatchObject([
      {
        code: 'runs_need_queue',
        summary: "1 run of workflow 'order' waits for queue 'pages', which does not exist.",
      },
    ])
    await fabric.settle(node.declareQueue('pages'))
    node.consume('pages', ({ payload }) => payload)
    expect(await fabric.settle(run.result(), 40_000)).toEqual([7, null])
    await fabric.advance(60_000)
    expect(fabric.problems(0)).toEqual([])
  })

  it('finds its queue within 30 seconds after hours, and stores no record for each try', async () => {
    const { fabric, node, start } = await setUp({ queuePreset: 'reliable' })
    node.workflow('order', (run) => run.job('print', 'pages', 7))
    const run = await start('order')
    const history = () => fabric.settle(node.call('queue_job_history', 'workflow.order', run.id))
    await fabric.advance(120_000)
    const { steps } = (await history()) as { steps: string[] }
    fabric.skew(0, 40_000)
    await fabric.advance(300_000)
    expect(await history()).toMatchObject({ steps })
    await fabric.settle(node.declareQueue('pages'))
    node.consume('pages', ({ payload }) => payload)
    expect(await fabric.settle(run.result(), 31_000)).toBe(7)
  })

  it('fails its step if its queue is still missing after a day', async () => {
    const { fabric, node, start } = await setUp({ queuePreset: 'reliable' })
    node.workflow('order', (run) => run.job('print', 'pages', 7).catch(({ message }) => message))
    const run = await start('order')
    await fabric.advance(60_000)
    fabric.skew(0, 86_400)
    expect(await fabric.settle(run.result(), 60_000)).toContain('does not exist')
  })

  it('can be cancelled while its queue is missing', async () => {
    const { fabric, node, start } = await setUp({ queuePreset: 'reliable' })
    node.workflow('order', (run) => run.job('print', 'pages', 7))
    const run = await start('order')
    await fabric.advance(60_000)
    await fabric.settle(run.cancel())
    await expect(fabric.settle(run.result(), 40_000)).rejects.toMatchObject({
      code: 'job_cancelled',
    })
  })
})

describe('a worker', () => {
  it('continues a run with many steps without a replay after each sleep', async () => {
    const { fabric, node, start } = await setUp()
    let calls = 0
    node.workflow('order', async (run) => {
      calls++
      for (let round = 0; round < 60; round++) await run.sleep(`rest ${round}`, 1_000)
    })
    await fabric.settle((await start('order')).result(), 120_000)
    expect(calls).toBe(32)
  })

  it('gives a signal to its wait while another step of the run is at work', async () => {
    const { fabric, node, pause, start } = await setUp()
    const events: string[] = []
    node.workflow('order', (run) =>
      Promise.all([
        run.step('long', () => pause(20_000)),
        run.waitFor('go').then(() => run.step('next', () => events.push('next'))),
      ]),
    )
    const run = await start('order')
    await fabric.advance(1_000)
    await fabric.settle(run.signal('go', null))
    await fabric.advance(500)
    expect(events).toEqual(['next'])
  })
})

describe('the limits of a run', () => {
  it('count the results of its jobs', async () => {
    const { fabric, node, start } = await setUp(STORED)
    await fabric.settle(node.declareQueue('pages'))
    node.consume('pages', () => 'x'.repeat(249_000))
    node.workflow(
      'book',
      async (run) => {
        for (let page = 0; ; page++) await run.job(`page-${page}`, 'pages', page)
      },
      QUIET,
    )
    const run = await start('book')
    await expect(fabric.settle(run.result())).rejects.toThrow("'page-129' exceeds the limit")
  })

  it('do not keep a run with 10,000 signals from its cancellation', async () => {
    const { fabric, node, start } = await setUp()
    const worker = node.workflow('order', (run) => run.waitFor('go'))
    const run = await start('order')
    await fabric.advance(1_000)
    await fabric.settle(worker.stop())
    const jobs = node.queues?.get(run.queue)?.jobs
    await jobs?.addParts([{ id: run.id, name: 'signals', value: '10000' }])
    await expect(fabric.settle(run.signal('go', 0))).rejects.toThrow('at most 10000')
    await fabric.settle(run.cancel())
    expect(await fabric.settle(run.status())).toMatchObject({ state: 'waiting' })
  })
})

describe('a step that fails', () => {
  const lookUpOrder = () => {
    throw new Error('no carrier', { cause: new TypeError('no parcel') })
  }

  it('shows where, in the log and in the error that the function catches', async () => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow('tool', async (run) => {
      const error = await run
        .step('look up', lookUpOrder, ONCE)
        .catch((one: StepFailedError) => one)
      await run.sleep('replay', 1_000)
      return [error.cause.stack, (error.cause.cause as Error).name]
    })
    expect(await fabric.settle((await start('tool')).result())).toEqual([
      expect.stringMatching(/^Error: no carrier\n {4}at lookUpOrder \(.*\)$/),
      'TypeError',
    ])
    expect(warnings()).toEqual([
      expect.stringMatching(
        /^step 'look up' .* for good: .*at lookUpOrder .*Caused by: TypeError/s,
      ),
    ])
  })

  it('stores a stack trace only for its first attempts and its last one', async () => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow(
      'tool',
      (run) => run.step('look up', lookUpOrder, { retries: 9, retryDelayMs: 0 }),
      QUIET,
    )
    const run = await start('tool')
    await fabric.settle(run.result().catch(() => {}))
    const { steps } = (await fabric.call(0, 'queue_job_history', run.queue, run.id)) as {
      steps: string[]
    }
    const traced = steps.flatMap((text) => JSON.parse(text)).filter(({ error }) => error?.stack)
    expect(traced.map(({ attempt }) => attempt)).toEqual([1, 2, 3, 10])
    expect(warnings().filter((line) => line.startsWith('step'))).toHaveLength(4)
  })

  it('is not repeated if its retryDelayMs throws', async () => {
    const { fabric, node, start } = await setUp()
    let attempts = 0
    const options = { retryDelayMs: lookUpOrder }
    node.workflow('tool', (run) => run.step('s', () => Promise.reject(++attempts), options), QUIET)
    await expect(fabric.settle((await start('tool')).result())).rejects.toThrow(
      'retryDelayMs of step',
    )
    expect(attempts).toBe(1)
  })

  it('by a timeout is tried again only when the attempt has ended or its grace is over', async () => {
    const { fabric, node, pause, start } = await setUp()
    const startsMs: number[] = []
    const work = ({ attempt }: { attempt: number }) =>
      startsMs.push(fabric.nowMs) && pause([1_000, 60_000, 0][attempt - 1] as number)
    node.workflow('tool', (run) => run.step('slow', work, { timeoutMs: 100, retryDelayMs: 0 }))
    await fabric.settle((await start('tool')).result())
    const [first = 0] = startsMs
    expect(startsMs.map((ms) => Math.round((ms - first) / 100))).toEqual([0, 10, 41])
  })
})

describe('a rejection that nobody handles', () => {
  const broken = async (run: RunContext) => {
    await run.step('read', () => 1)
    throw new TypeError('not a picture')
  }

  it('can still be caught by the function that awaits it later', async () => {
    const { fabric, node, pause, start } = await setUp()
    node.workflow('upload', async (run) => {
      const thumbnail = broken(run)
      await run.step('scan', () => pause(1_000))
      return thumbnail.catch(() => 'caught')
    })
    expect(await fabric.settle((await start('upload')).result())).toBe('caught')
  })

  it('is only reported if the process has a listener of its own', async () => {
    const heard: unknown[] = []
    const listener = (error: unknown) => heard.push(error)
    process.on('unhandledRejection', listener)
    onTestFinished(() => void process.off('unhandledRejection', listener))
    const { fabric, node, start } = await setUp()
    const errors: unknown[] = []
    node.workflow(
      'upload',
      (run) => [broken(run), run.sleep('scan', 1_000).then(() => 'done')][1],
      {
        onError: (error) => errors.push(error),
      },
    )
    expect(await fabric.settle((await start('upload')).result())).toBe('done')
    expect([errors, heard]).toMatchObject([[{ message: 'not a picture' }], []])
  })

  it('is otherwise logged at once, and fails the run when the function ends', async () => {
    const ofTestRunner = process.listeners('unhandledRejection')
    process.removeAllListeners('unhandledRejection')
    onTestFinished(() => {
      for (const listener of ofTestRunner) process.on('unhandledRejection', listener)
    })
    const { fabric, node, start, warnings } = await setUp()
    node.workflow('upload', (run) => [broken(run), run.waitFor('go')][1], QUIET)
    const run = await start('upload')
    await fabric.advance(1_000)
    expect(warnings()).toEqual([
      expect.stringContaining('unless it awaits this rejection: TypeError'),
    ])
    await fabric.settle(run.signal('go', null))
    await expect(fabric.settle(run.result())).rejects.toThrow('not a picture')
  })

  it('in the work of a step is reported, and the result of the step counts', async () => {
    const { fabric, node, start } = await setUp()
    const errors: unknown[] = []
    const charge = () => [Promise.reject(new Error('no receipt')), 'charged'][1]
    node.workflow('order', (run) => run.step('charge', charge), {
      onError: (error) => errors.push(error),
    })
    expect(await fabric.settle((await start('order')).result())).toBe('charged')
    expect(errors).toMatchObject([{ message: 'no receipt' }])
  })
})

describe('the function', () => {
  it('is resumed if it awaits a timer of its own while its run is suspended', async () => {
    const { fabric, node, pause, start, warnings } = await setUp()
    let asked = 0
    node.workflow('approval', async (run) => {
      const approval = run.waitFor('approval')
      await pause(700)
      await run.step('ask', () => ++asked)
      return approval
    })
    const run = await start('approval')
    await fabric.advance(10_000)
    expect([asked, (await fabric.settle(run.status())).state]).toEqual([1, 'suspended'])
    expect(warnings()).toEqual([expect.stringContaining('awaited something that is not a step')])
    await fabric.settle(run.signal('approval', 'Ada'))
    expect(await fabric.settle(run.result())).toBe('Ada')
  })

  it('goes on although its worker has ended while it awaited I/O outside a step', async () => {
    const { fabric, node, start } = await setUp()
    const define = (io: () => unknown) => async (run: RunContext) => {
      const approval = run.waitFor('approval')
      await io()
      await run.step('ask', () => ++asked)
      return approval
    }
    let asked = 0
    const worker = node.workflow(
      'approval',
      define(() => new Promise(() => {})),
    )
    await start('approval')
    await fabric.advance(1_000)
    await fabric.settle(worker.stop())
    node.workflow(
      'approval',
      define(() => {}),
    )
    await fabric.advance(15_000)
    expect(asked).toBe(1)
  })

  it('passes its async context on to its steps', async () => {
    const { fabric, node, start } = await setUp()
    const tenant = new AsyncLocalStorage<string>()
    node.workflow('order', (run) =>
      tenant.run('acme', () => run.step('read', () => tenant.getStore())),
    )
    expect(await fabric.settle((await start('order')).result())).toBe('acme')
  })

  it('has its last step run unawaited', async () => {
    const { fabric, node, pause, start } = await setUp()
    let audited = 0
    const audit = () => pause(500).then(() => ++audited)
    node.workflow('order', (run) => void run.step('audit', audit))
    await fabric.settle((await start('order')).result())
    expect(audited).toBe(1)
  })

  it('gets the signals that came before a deadline first, however late a worker looks', async () => {
    const { fabric, node, start } = await setUp()
    const poll = async (run: RunContext) => {
      const deadline = run.sleep('deadline', 10_000)
      const answers: unknown[] = []
      for (let answer: unknown = 0; answer !== undefined; answers.push(answer))
        answer = await Promise.race([
          deadline,
          run.waitFor('answer', { step: `${answers.length}` }),
        ])
      return answers.slice(0, -1)
    }
    const worker = node.workflow('poll', poll)
    const run = await start('poll')
    await fabric.advance(1_000)
    await fabric.settle(worker.stop())
    for (const answer of [1, 2, 3, 4]) {
      await fabric.advance(2_500)
      await fabric.settle(run.signal('answer', answer))
    }
    node.workflow('poll', poll)
    expect(await fabric.settle(run.result())).toEqual([1, 2, 3])
  })
})

describe('a wait that has lost a plain Promise.race', () => {
  type Wait = (run: RunContext, name: string, step: string) => Promise<unknown>
  const forms: [string, Wait][] = [
    ['directly', (run, name, step) => run.waitFor(name, { step })],
    ['through then', (run, name, step) => run.waitFor(name, { step }).then((value) => value)],
    ['through a helper', async (run, name, step) => await run.waitFor(name, { step })],
  ]

  it.each(forms)('gives way to a newer wait, if it was raced %s', async (_, wait) => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow('rounds', async (run) => {
      const seen: unknown[] = []
      for (const round of [1, 2, 3, 4])
        seen.push(
          await Promise.race(
            ['done', 'refused'].map((name) => wait(run, name, `${name}-${round}`)),
          ),
        )
      return seen
    })
    const run = await start('rounds')
    const sent = ['refused', 'refused', 'done', 'refused']
    for (const name of sent) {
      await fabric.advance(1_000)
      await fabric.settle(run.signal(name, name))
    }
    expect([await fabric.settle(run.result()), warnings()]).toEqual([sent, []])
  })

  it.each(forms)('is told from one that is still needed, which is awaited %s', async (_, wait) => {
    const { fabric, node, start } = await setUp()
    node.workflow('votes', async (run) => {
      const first = wait(run, 'vote', 'first')
      await run.step('invite', () => {})
      const later = run.sleep('pause', 200).then(() => wait(run, 'vote', 'third'))
      return Promise.all([first, wait(run, 'vote', 'second'), later])
    })
    const run = await start('votes')
    await fabric.advance(1_000)
    for (const vote of [1, 2, 3]) await fabric.settle(run.signal('vote', vote))
    expect(await fabric.settle(run.result())).toEqual([1, 2, 3])
  })
})

describe('a run that crashes its workers', () => {
  const QUICK_RETURN = { defaultVisibilityTimeoutSeconds: 20, retryBackoffSeconds: 0.001 }

  it('fails after five deliveries, and the runs beside it complete', async () => {
    const settings = (index: number) => ({ enableDefaultQueue: index === 0 })
    using fabric = await createTestFabric({ nodes: 2, seed: 1, settings })
    await fabric.until(() => fabric.converged(), 60_000)
    /** For each crash, the number of other steps that were running. */
    const bystanders: number[] = []
    const failed: string[] = []
    function work(): Promise<void> {
      const { timers } = fabric.env(1)
      let running = 0
      const step = (isPoison: boolean) =>
        new Promise<void>((resolve) => {
          if (isPoison) timers.after(100, () => bystanders.push(running) && fabric.crash(1))
          else if (++running) timers.after(1_000, () => resolve(void running--))
        })
      const options = {
        queue: QUICK_RETURN,
        onFailed: ({ id }: { id: string }) => failed.push(id),
        onError() {},
      }
      return fabric
        .node(1)
        .workflow('order', (run, is: boolean) => run.step('s', () => step(is)), options).ready
    }
    await fabric.settle(work())
    const { workflows } = fabric.node(0)
    const runs = await fabric.settle(
      Promise.all([0, 1, 2, 3].map((at) => workflows.start('order', at === 1, { id: `${at}` }))),
    )
    while (await fabric.until(() => fabric.state(1) === 'down', 120_000)) {
      await fabric.start(1)
      void work()
    }
    const statuses = await fabric.settle(Promise.all(runs.map((run) => run.status())))
    expect(statuses.map(({ state }) => state)).toEqual([
      'completed',
      'failed',
      'completed',
      'completed',
    ])
    expect(statuses[1]?.error).toContain('has lost its worker 5 times in a row')
    expect([bystanders, failed]).toEqual([[3, 3, 3, 0, 0], ['1']])
  })

  it('is told from a long step whose workers are killed again and again', async () => {
    const settings = (index: number) => ({ enableDefaultQueue: index === 0 })
    using fabric = await createTestFabric({ nodes: 2, seed: 1, settings })
    await fabric.until(() => fabric.converged(), 60_000)
    let starts = 0
    const step = () => ++starts === 9 || new Promise(() => {})
    const options = { queue: QUICK_RETURN }
    const work = () =>
      fabric.node(1).workflow('film', (run) => run.step('render', step), options).ready
    await fabric.settle(work())
    const run = await fabric.settle(fabric.node(0).workflows.start('film', null))
    for (let kills = 0; kills < 8; kills++) {
      await fabric.until(() => starts > kills, 120_000)
      await fabric.advance(6_000)
      await fabric.restart(1)
      void work()
    }
    expect(await fabric.settle(run.result())).toBe(true)
  })
})

describe('a cancellation', () => {
  it.each([
    ['ends soon', 1_000, {}, 1_000],
    ['hangs', 60_000, {}, 3_500],
    ['has a grace of its own', 10_000, { abortGraceMs: Number.POSITIVE_INFINITY }, 10_000],
  ])(
    'cleans up after a step that ignores its signal and %s',
    async (_, ms, options, expectedMs) => {
      const { fabric, node, pause, start } = await setUp()
      let releasedMs = 0
      function release(): void {
        releasedMs = fabric.nowMs
      }
      node.workflow('order', (run) =>
        run.step('hold', () => pause(ms), options).finally(() => run.step('release', release)),
      )
      const run = await start('order')
      const startedMs = fabric.nowMs
      await fabric.advance(500)
      await fabric.settle(run.cancel())
      await expect(fabric.settle(run.result())).rejects.toThrow('was cancelled')
      expect(releasedMs - startedMs).toBeCloseTo(expectedMs, -2)
    },
  )

  it('calls its hook again if that throws', async () => {
    const { fabric, node, start, warnings } = await setUp()
    let calls = 0
    const onCancelled = () => ++calls > 1 || Promise.reject(new Error('the mail server is down'))
    node.workflow('order', (run) => run.waitFor('go'), { onCancelled })
    await fabric.settle((await start('order')).cancel())
    await fabric.advance(120_000)
    expect([calls, warnings()]).toEqual([2, [expect.stringContaining('the mail server is down')]])
  })
})
