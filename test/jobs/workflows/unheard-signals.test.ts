/** A run never goes on without a signal that the loser of a race has taken. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { exportRun, replay } from '../../../src/testing.ts'
import { setUp } from './sim-world.ts'

type Define = (run: RunContext) => Promise<unknown>
type Members = readonly Promise<unknown>[]

const noop = () => {}
const first = (run: RunContext) => run.waitFor('paid', { step: 'in time' })
const late = (run: RunContext) => run.waitFor('paid', { step: 'late', timeoutMs: 20_000 })
const due = (run: RunContext) => run.sleep('due', 500)
const rest = (run: RunContext) => run.sleep('rest', 2_000)
const viaHelper = async (wait: Promise<unknown>) => await wait
const byHand = (members: Members) =>
  new Promise((resolve) => members.map((one) => one.then((value) => resolve(value), noop)))
const plain: Define = (run) => Promise.race([first(run), due(run)])
const handWritten: Define = (run) => byHand([first(run), due(run)])

function handled(promise: Promise<unknown>): Promise<unknown> {
  promise.catch(noop)
  return promise
}

/** The race is decided after 500 ms, and the late wait begins after 2,500 ms. */
const invoice =
  (race: Define, again: Define = late): Define =>
  async (run) => {
    if (await race(run)) return 'in time'
    await rest(run)
    return (await again(run)) ?? 'collector'
  }

interface Trial {
  /** The times of the signals, whose values count from 49. */
  readonly times?: readonly number[]
  /** Whether a new worker takes over before and after each signal. */
  readonly isReplayed?: boolean
  /** Without async stack traces, as in some browsers, nothing shows who awaits a promise. */
  readonly isTraced?: boolean
}

/** Takes time in the present trial, like I/O. */
let pause: (ms: number) => Promise<void>

async function paid(define: Define, { times = [1_000], isReplayed, isTraced = true }: Trial = {}) {
  if (!isTraced) {
    const { stackTraceLimit } = Error
    vi.stubEnv('MPREG_DISABLED_PATCHES', 'stack-depth')
    Error.stackTraceLimit = 0
    onTestFinished(() => {
      Error.stackTraceLimit = stackTraceLimit
      vi.unstubAllEnvs()
    })
  }
  const world = await setUp()
  const { fabric, node, start } = world
  pause = world.pause
  let worker = node.workflow('invoice', define, { onError: noop })
  async function deploy(next: Define) {
    await fabric.settle(worker.stop())
    worker = node.workflow('invoice', next, { onError: noop })
  }
  const run = await start('invoice')
  for (const [at, time] of times.entries()) {
    await fabric.advance(time - (times[at - 1] ?? 0) - (at === 0 ? 0 : 50))
    if (isReplayed) await deploy(define)
    await fabric.settle(run.signal('paid', 49 + at).catch(noop))
    await fabric.advance(50)
    if (isReplayed) await deploy(define)
  }
  const outcome = () => fabric.settle(run.result().catch(String), 60_000)
  return { deploy, fabric, node, outcome, result: await outcome(), run }
}

const REFUSAL = /the wait 'in time' has taken the signal 'paid'.*race.*'late'.*retry/
const SETTINGS = [false, true].flatMap((isReplayed) =>
  [true, false].map((isTraced) => ({ isReplayed, isTraced })),
)

const RACES: [string, Define][] = [
  ['a hand-written race', handWritten],
  ['a hand-written race of helpers', (run) => byHand([first(run), due(run)].map(viaHelper))],
  [
    'a race that passes on its resolve function',
    (run) => new Promise((resolve) => [first(run), due(run)].map((one) => one.then(resolve))),
  ],
  ['a race, with a second handler', (run) => Promise.race([handled(first(run)), due(run)])],
  [
    'two races at once',
    async (run) => {
      const [wait, sleep] = [first(run), due(run)]
      return (await Promise.all([Promise.race([wait, sleep]), Promise.race([wait, sleep])]))[0]
    },
  ],
  [
    'a hand-written race around a plain one',
    (run) => byHand([Promise.race([first(run), run.waitFor('other')]), due(run)]),
  ],
  ['a hand-written race around run.race', (run) => byHand([run.race({ first }), due(run)])],
  [
    'a race against a promise that had settled',
    (run) => due(run).then(() => byHand([viaHelper(first(run)), Promise.resolve()])),
  ],
  [
    'a hand-written race in a branch',
    (run) =>
      run.race({ one: (run) => handWritten(run).then(() => run.sleep('stay', 3_000)) }).then(noop),
  ],
  ['a race in a shield', (run) => Promise.race([run.shield(first), due(run)])],
  ['a race in a step', (run) => Promise.race([run.step('ask', () => first(run)), due(run)])],
  ['a plain race', plain],
  ['a race inside a step that has ended', (run) => run.step('ask', () => handWritten(run))],
]

describe.each(SETTINGS)('replayed: $isReplayed, traced: $isTraced', (setting) => {
  describe.each(RACES)('a wait that has lost %s', (name, race) => {
    it.each([1_000, 3_000])('does not hide a signal that comes after %i ms', async (time) => {
      const { result } = await paid(invoice(race), { ...setting, times: [time] })
      const isKnownLoser = name === 'a plain race' && setting.isTraced
      const givesWay = name.includes('resolve function') && setting.isTraced && time > 2_500
      if (isKnownLoser || givesWay || name.endsWith('has ended')) expect(result).toBe(49)
      else expect(result).toMatch(REFUSAL)
    })
  })

  it.each<[string, Define]>([
    ['has no timeout', (run) => run.waitFor('paid', { step: 'late' })],
    ['only looks', (run) => run.waitFor('paid', { step: 'late', timeoutMs: 0 })],
    ['has a list', (run) => run.waitFor(['refused', 'paid'], { step: 'late' })],
    ['is inside a step', (run) => run.step('ask', () => late(run))],
    ['is in run.race', (run) => run.race({ late, end: (run) => run.sleep('end', 900) })],
    [
      'is awaited with another one, in a branch that loses',
      (run) =>
        run.race({
          both: (run) => Promise.all([late(run), run.waitFor('other')]),
          end: (run) => run.sleep('end', 900),
        }),
    ],
    ['is awaited with a shorter sleep', (run) => Promise.all([late(run), run.sleep('too', 900)])],
    ['is awaited with a longer sleep', (run) => Promise.all([late(run), run.sleep('too', 30_000)])],
    [
      'has no timeout, and is awaited with a sleep beside a listener',
      (run) => {
        void run.waitFor('other')
        return Promise.all([run.waitFor('paid', { step: 'late' }), run.sleep('too', 900)])
      },
    ],
  ])('the run fails if the later wait %s', async (_, again) => {
    expect((await paid(invoice(handWritten, again), setting)).result).toMatch(REFUSAL)
  })

  it('the run fails if the race is in a branch that loses later', async () => {
    const one: Define = (run) => handWritten(run).then(() => run.sleep('stay', 5_000))
    const race: Define = (run) =>
      run.race({ one, two: (run) => run.sleep('two', 2_000) }).then(noop)
    expect((await paid(invoice(race), setting)).result).toMatch(REFUSAL)
  })

  it('the run fails although a second signal is there for the later wait', async () => {
    const { result } = await paid(invoice(handWritten), { ...setting, times: [1_000, 1_500] })
    expect(result).toMatch(REFUSAL)
  })

  it('the run fails if the race and both waits are inside one step', async () => {
    const define: Define = (run) => run.step('all', () => invoice(handWritten)(run))
    expect((await paid(define, setting)).result).toMatch(REFUSAL)
  })

  it.each<[string, (members: Members) => Promise<unknown>]>([
    ['by hand', byHand],
    ['with a second handler', (members) => Promise.race(members.map(handled))],
  ])('the run fails if the work of a step races the wait against I/O %s', async (_, race) => {
    const { result } = await paid(
      (run) =>
        run.step('all', async () => {
          const early = await race([first(run), pause(500)])
          if (early) return early
          await pause(2_000)
          return late(run)
        }),
      setting,
    )
    // A new worker repeats the step, whose wait then gets the signal in time.
    if (!setting.isReplayed) expect(result).toMatch(REFUSAL)
    else expect(String(result)).toMatch(/^49$|has taken the signal/)
  })

  it('the run fails if its function awaits I/O before the race', async () => {
    const race: Define = (run) => pause(5).then(() => handWritten(run))
    expect((await paid(invoice(race), setting)).result).toMatch(REFUSAL)
  })

  it('the run fails before it continues as a new one', async () => {
    const define: Define = async (run, ...[isNext]: unknown[]) =>
      isNext ? late(run) : invoice(handWritten, async () => run.continueAsNew(true))(run)
    expect((await paid(define, setting)).result).toMatch(/'in time' has taken.*next generation/)
  })

  const other = (run: RunContext) => run.sleep('other', 2_000)
  const nth = (run: RunContext, n: number) => run.waitFor('paid', { step: `paid ${n}` })

  it.each<[string, Define]>([
    [
      'awaits a promise with a handler',
      async (run) => [await handled(first(run)), await late(run)],
    ],
    ['awaits two waits together', (run) => Promise.all([first(run), late(run)].map(handled))],
    [
      'awaits two helpers together',
      async (run) => {
        const all = await Promise.allSettled([1, 2].map(async (n) => await nth(run, n)))
        return all.map((one) => one.status === 'fulfilled' && one.value)
      },
    ],
    [
      'awaits a wait together with a sleep',
      async (run) => [(await Promise.all([handled(first(run)), other(run)]))[0], await late(run)],
    ],
    [
      'awaits two steps that wait',
      (run) => Promise.all([1, 2].map((n) => run.step(`ask ${n}`, () => nth(run, n)))),
    ],
    [
      'waits twice inside a step',
      (run) => run.step('ask', async () => [await handled(first(run)), await late(run)]),
    ],
    [
      'awaits a step that waits together with a sleep',
      async (run) => {
        const [early] = await Promise.all([run.step('ask', () => first(run)), other(run)])
        return [early, await late(run)]
      },
    ],
    [
      'awaits a helper after its signal has come',
      async (run) => {
        const early = viaHelper(first(run))
        await rest(run)
        return [await early, await late(run)]
      },
    ],
    ...[first, (run: RunContext) => run.step('ask', () => first(run))].map(
      (wait, at): [string, Define] => [
        `awaits an early ${at === 0 ? 'wait' : 'step'} last`,
        async (run) => {
          const early = handled(wait(run))
          await rest(run)
          const second = await late(run)
          return [await early, second]
        },
      ],
    ),
    ...[0, 1_500, 3_000].map((ms): [string, Define] => [
      `awaits a wait together with one that begins after ${ms} ms, and with a sleep`,
      async (run) => {
        const second = run.sleep('pause', ms).then(() => late(run))
        return (await Promise.all([handled(first(run)), second, run.sleep('other', 3_500)])).slice(
          0,
          2,
        )
      },
    ]),
    ...[
      (run: RunContext) => run.sleep('other', 30_000),
      (run: RunContext) => run.waitFor('other', { timeoutMs: 30_000 }),
    ].map((longer, at): [string, Define] => [
      `awaits a wait together with a later one, and with a ${at === 0 ? 'sleep' : 'wait'} that outlasts both`,
      async (run) => {
        const second = rest(run).then(() => late(run))
        return (await Promise.all([handled(first(run)), second, longer(run)])).slice(0, 2)
      },
    ]),
    [
      'awaits a wait together with a later step that waits',
      (run) =>
        Promise.all([handled(first(run)), rest(run).then(() => run.step('ask', () => late(run)))]),
    ],
    [
      'awaits a wait together with a later one that further steps follow',
      (run) => {
        const tidy = () => run.sleep('one', 100).then(() => run.sleep('two', 100))
        return Promise.all([handled(first(run)), rest(run).then(() => late(run).finally(tidy))])
      },
    ],
    [
      'has a listener that begins again',
      async (run) => {
        const seen: unknown[] = []
        const listen = (n: number): unknown => nth(run, n).then((one) => listen(seen.push(one)))
        listen(0)
        await run.sleep('listen', 6_000)
        return seen
      },
    ],
    [
      'acts on what a listener has heard',
      async (run) => {
        let early: unknown
        void first(run).then((value) => (early = value))
        await rest(run)
        if (early) await run.step('thank', noop)
        return [early, await late(run)]
      },
    ],
    [
      'races one wait against several sleeps',
      async (run) => {
        const wait = first(run)
        for (let day = 1; ; day++) {
          const early = await byHand([wait, run.sleep(`day ${day}`, 200)])
          if (early) return [early, await late(run)]
          await run.sleep(`night ${day}`, 1_500)
        }
      },
    ],
    [
      'passes what a listener has heard to its next generation',
      async (run, ...[before]: unknown[]) => {
        if (before) return [before, await late(run)]
        let early: unknown
        void first(run).then((value) => (early = value))
        await rest(run)
        return run.continueAsNew(early)
      },
    ],
  ])('a function gets each signal once if it %s', async (_, define) => {
    expect((await paid(define, { ...setting, times: [1_000, 4_000] })).result).toEqual([49, 50])
  })
})

describe('a run that has failed for a signal that it did not hear', () => {
  const withBranches: Define = async (run) => (await run.race({ first, due })).value
  const keepsPromise: Define = async (run) => {
    const wait = first(run)
    return invoice(
      () => byHand([wait, due(run)]),
      () => wait,
    )(run)
  }

  describe.each([1_000, 3_000])('after %i ms', (time) => {
    it.each<[string, Define]>([
      ['Promise.race', invoice(plain)],
      ['run.race', invoice(withBranches)],
      ['the first promise again', keepsPromise],
    ])('gets it in a retry on code that uses %s', async (_, corrected) => {
      const { deploy, fabric, outcome, run } = await paid(invoice(handWritten), { times: [time] })
      await fabric.advance(60_000)
      await deploy(corrected)
      await fabric.settle(run.retry())
      expect(await outcome()).toBe(49)
    })
  })

  it('gets it in a retry if a step had lost the race', async () => {
    const ask: Define = (run) => run.step('ask', () => first(run))
    const lost: Define = (run) => Promise.race([ask(run), due(run)])
    const { deploy, fabric, outcome, run } = await paid(invoice(lost))
    await deploy(invoice(async (run) => (await run.race({ ask, due })).value))
    await fabric.settle(run.retry())
    expect(await outcome()).toBe(49)
  })

  it('fails again on the same code, and keeps the signal as unused', async () => {
    const { deploy, fabric, node, outcome, run } = await paid(invoice(handWritten))
    await fabric.settle(run.retry())
    expect(await outcome()).toMatch(REFUSAL)
    const details = await fabric.settle(node.jobs.details('workflow.invoice', run.id))
    expect(details?.signals).toMatchObject([{ name: 'paid', is_unused: true }])
    await deploy(invoice(plain))
    await fabric.settle(run.retry())
    expect(await outcome()).toBe(49)
  })

  it('asks for a retry only once in its error', async () => {
    const { result } = await paid(invoice(handWritten))
    expect(String(result).match(/retry the run/g)).toHaveLength(1)
  })

  it('passes it to a fork that replaces the run', async () => {
    const { fabric, node, outcome, run } = await paid(invoice(handWritten))
    await fabric.settle(node.workflows.fork('invoice', run.id, { from: 'in time', replace: true }))
    expect(await outcome()).toBe('in time')
  })

  it('fails in the same way in the replay of its export', async () => {
    const { fabric, node, run } = await paid(invoice(handWritten))
    const exported = await fabric.settle(exportRun(node, 'invoice', run.id))
    const report = await replay(exported, (node) => node.workflow('invoice', invoice(handWritten)))
    expect(report).toMatchObject({
      differences: [],
      ending: expect.stringContaining("the wait 'in time' has taken the signal"),
    })
  })
})

it('lets a function ignore which branch has won, while the other one takes time to end', async () => {
  const slow: Define = (run) => run.step('slow', () => pause(1_500))
  const define: Define = async (run) => {
    const { value } = await run.race({ first: (run) => handled(first(run)), slow })
    return [value, await late(run)]
  }
  expect((await paid(define, { times: [1_000, 4_000] })).result).toEqual([49, 50])
})

it('neither fails nor delays a function that awaits I/O around a step that waits', async () => {
  const define: Define = async (run) => {
    const startedMs = Number(await run.now('start'))
    await pause(5)
    const early = await run.step('ask', () => first(run))
    await pause(5)
    return [early, await late(run), Number(await run.now('end')) - startedMs < 5_000]
  }
  expect((await paid(define, { times: [1_000, 4_000] })).result).toEqual([49, 50, true])
})

it('checks each signal once, however often the run is replayed', async () => {
  let calls = 0
  const times = [1, 2, 3, 4, 5, 6].map((round) => round * 3_000 - 2_000)
  const { result } = await paid(
    async (run) => {
      calls++
      for (const round of times.keys()) {
        const wait = run.waitFor('paid', { step: `paid ${round}` })
        await Promise.all([wait, run.sleep(`pause ${round}`, 3_000)])
      }
      return 'done'
    },
    { times, isReplayed: true, isTraced: false },
  )
  expect(result).toBe('done')
  expect(calls).toBeLessThanOrEqual(5 * times.length)
})

it.each<[string, Define]>([
  ['a wait', (run) => run.waitFor('paid', { step: 'cleanup' })],
  ['a race', (run) => run.race({ paid: (run) => run.waitFor('paid', { step: 'cleanup' }) })],
])('gives a signal to %s in a cleanup, although a race around it is lost', async (_, cleanUp) => {
  const branch: Define = (run) => rest(run).finally(() => cleanUp(run))
  const { result } = await paid(async (run) => {
    await Promise.race([run.race({ branch }), due(run)])
    return 'done'
  })
  expect(result).toBe('done')
})
