/** A wait that has lost a race still tells the code behind it, and no signal counts twice. */
import { describe, expect, it, vi } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { exportRun, replay } from '../../../src/testing.ts'
import { setUp } from './sim-world.ts'

type Define = (run: RunContext, input?: unknown) => Promise<unknown>
type Note = (value: unknown) => unknown
type Listen = (run: RunContext, note: Note, step?: string) => Promise<unknown>

const noop = () => {}
const wait = (run: RunContext, step = 'in time') => run.waitFor('paid', { step })
const late = (run: RunContext) => run.waitFor('paid', { step: 'late', timeoutMs: 5_000 })
const due = (run: RunContext, name = 'due') => run.sleep(name, 500)
const rest = (run: RunContext) => run.sleep('rest', 2_000)
const isOpen = (run: RunContext) => run.step('is open', () => true)

const LISTENERS: [string, Listen][] = [
  ['a callback', (run, note, step) => wait(run, step).then(note)],
  ['a helper', async (run, note, step) => void note(await wait(run, step))],
]

/** Takes time in the present trial, like I/O. */
let pause: (ms: number) => Promise<void>

describe.each([false, true])('with a new worker around each signal: %s', (isReplayed) => {
  /** The values of the signals count from 49. */
  async function paid(define: Define, times = [1_000]) {
    const world = await setUp()
    const { fabric, node, start } = world
    pause = world.pause
    let worker = node.workflow('invoice', define, { onError: noop })
    async function replace() {
      if (!isReplayed) return
      await fabric.settle(worker.stop())
      worker = node.workflow('invoice', define, { onError: noop })
    }
    const run = await start('invoice')
    for (const [at, time] of times.entries()) {
      await fabric.advance(time - (times[at - 1] ?? 0))
      await replace()
      await fabric.settle(run.signal('paid', 49 + at))
      await fabric.advance(50)
      await replace()
    }
    const outcome = () => fabric.settle(run.result().catch(String), 60_000)
    const retried = () => fabric.settle(run.retry()).then(outcome)
    const result = await outcome()
    const exported = await fabric.settle(exportRun(node, 'invoice', run.id))
    const warnings = world.warnings()
    return { exported, result, retried, warnings }
  }

  describe.each(LISTENERS)('a lost wait with %s', (_, listen) => {
    /** Loses the race after 500 ms, and goes on after 2,500 ms. */
    const afterRace =
      (goOn: (run: RunContext, seen: unknown[]) => Promise<unknown>): Define =>
      async (run) => {
        const seen: unknown[] = []
        await Promise.race([listen(run, (value) => seen.push(value)), due(run)])
        await rest(run)
        return goOn(run, seen)
      }

    it.each<[string, Parameters<typeof afterRace>[0]]>([
      ['the result', async (_, seen) => seen],
      [
        'the result after that of a step',
        async (run, seen) => [...(await run.step('load', () => [])), ...seen],
      ],
      [
        'the result after a step whose result no dry run can guess',
        async (run, seen) => (await run.step('name', () => 'Ada')).toUpperCase() && seen,
      ],
      ['the work of a step', (run, seen) => run.step('book', () => seen)],
      [
        'the choice between a step and a later wait',
        (run, seen) => (seen.length > 0 ? run.step('book', () => seen) : late(run)),
      ],
    ])('sets a variable that decides %s', async (_, goOn) => {
      const { exported, ...outcome } = await paid(afterRace(goOn))
      expect(outcome).toMatchObject({ result: [49], warnings: [] })
      const report = await replay(exported, (node) => node.workflow('invoice', afterRace(goOn)))
      expect(report.differences).toEqual([])
    })

    it('sets it in a branch of run.race', async () => {
      const one = afterRace(async (_, seen) => seen)
      expect((await paid(async (run) => (await run.race({ one })).value)).result).toEqual([49])
    })

    it('sets it after a loop of races', async () => {
      const { result } = await paid(
        async (run) => {
          const seen: unknown[] = []
          for (const day of ['one', 'two', 'three'])
            await Promise.race([listen(run, (one) => seen.push(one), day), due(run, `${day} ends`)])
          await rest(run)
          return seen
        },
        [2_000],
      )
      expect(result).toEqual([49])
    })

    it('wakes a function that awaits only what it resolves', async () => {
      const { result } = await paid(async (run) => {
        const { promise, resolve } = Promise.withResolvers()
        await Promise.race([listen(run, resolve), due(run)])
        const value = await promise
        return run.step('book', () => value)
      })
      expect(result).toBe(49)
    })

    it('keeps a signal on which the function has acted from a later wait', async () => {
      const define = afterRace(async (run, seen) => {
        if (seen.length > 0) await run.step('thank', noop)
        return [...seen, await late(run)]
      })
      expect((await paid(define, [1_000, 4_000])).result).toEqual([49, 50])
    })

    it('leaves the signal to a wait that depends on the result of a step', async () => {
      const define = afterRace(async (run, seen) => {
        if (!(await isOpen(run))) return undefined
        seen.push(await late(run))
        return run.step('book', () => seen)
      })
      const { exported, ...outcome } = await paid(define)
      expect(outcome).toMatchObject({ result: [49], warnings: [] })
      const report = await replay(exported, (node) => node.workflow('invoice', define))
      expect(report.differences).toEqual([])
    })

    it('repeats no step that runs beside the later wait', async () => {
      const work = vi.fn(() => pause(1_000))
      const define = afterRace(async (run, seen) => {
        if (!(await isOpen(run))) return undefined
        const [value] = await Promise.all([late(run), run.step('beside', work)])
        return [...seen, value]
      })
      expect((await paid(define)).result).toEqual([49])
      expect(work).toHaveBeenCalledTimes(1)
    })

    it.each([[[1_000]], [[1_000, 1_200]], [[200, 3_000, 3_500]]])(
      'books each signal once in a loop whose steps read the variable: %j',
      async (times) => {
        const { result, warnings } = await paid(async (run) => {
          const booked: unknown[] = []
          const seen: unknown[] = []
          for (let day = 0; day < 5; day++) {
            const listening = listen(run, (value) => seen.push(value), `paid ${day}`)
            await Promise.race([listening, due(run, `due ${day}`)])
            await run.sleep(`rest ${day}`, 2_000)
            booked.push(...(await run.step(`book ${day}`, () => seen)))
            seen.length = 0
          }
          return booked
        }, times)
        expect({ result, warnings }).toEqual({
          result: times.map((_, at) => 49 + at),
          warnings: [],
        })
      },
    )

    it('books a signal once if the function looks into a result before the later wait', async () => {
      const define = afterRace(async (run, seen) => {
        const { order } = await run.step('book', () => ({ order: { seen } }))
        return [...order.seen, await late(run)]
      })
      expect((await paid(define)).result).toEqual([49])
    })

    it('books a signal once if the next generation waits for it', async () => {
      const booked: unknown[] = []
      const define: Define = (run, isNext) =>
        afterRace(async (run, seen) => {
          await run.step('book', () => void booked.push(...seen))
          return isNext ? booked : run.continueAsNew(true)
        })(run)
      expect((await paid(define)).result).toEqual([49])
    })

    it('keeps a signal that has won a second race from a later wait', async () => {
      const { result } = await paid(async (run) => {
        let seen: unknown
        const listening = listen(run, (value) => (seen = value))
        await Promise.race([listening, due(run)])
        await rest(run)
        await Promise.race([listening, due(run, 'due again')])
        const booked = await run.step('book', () => seen)
        await run.sleep('night', 2_000)
        return [booked, (await late(run)) ?? 'none']
      })
      expect(result).toEqual([49, 'none'])
    })

    it('leaves the signal to the next round of a loop that polls', async () => {
      const { result, warnings } = await paid(async (run) => {
        const seen: unknown[] = []
        for (let day = 0; seen.length === 0; day++) {
          if ((await run.step(`state ${day}`, () => 'open')) !== 'open') return 'closed'
          const listening = listen(run, (value) => seen.push(value), `paid ${day}`)
          await Promise.race([listening, due(run, `due ${day}`)])
          await run.sleep(`rest ${day}`, 2_000)
        }
        return seen
      })
      expect({ result, warnings }).toEqual({ result: [49], warnings: [] })
    })

    it.each<[string, Parameters<typeof afterRace>[0]]>([
      ['is inside a step', (run) => run.step('ask', () => late(run))],
      [
        'follows a certain result',
        async (run, seen) =>
          (await run.step('state', () => `${seen.length} paid`)) === '1 paid' && late(run),
      ],
    ])('fails the run, and keeps the signal, if a later wait %s', async (_, goOn) => {
      const { result, retried } = await paid(afterRace(goOn))
      expect(result).toMatch(/'in time' has taken the signal 'paid'.*'late'.*retry/)
      expect(await retried()).toBe(49)
    })

    it('is reported if it has left its signal to a wait that never comes', async () => {
      const define = afterRace(async (run) => ((await isOpen(run)) ? 'open' : late(run)))
      expect((await paid(define)).warnings).toEqual([expect.stringMatching(/without using 1 of/)])
    })

    it('gives the signal to an older loser that the function awaits again', async () => {
      const { result } = await paid(
        async (run) => {
          const older = run.waitFor('paid', { step: 'older', timeoutMs: 2_000 })
          await Promise.race([older, due(run, 'first due')])
          return afterRace(async (_, seen) => [await older, ...seen])(run)
        },
        [1_500],
      )
      expect(result).toEqual([49])
    })
  })

  describe('a lost wait that a step follows', () => {
    it.each<[string, (run: RunContext, ship: () => void) => Promise<unknown>]>([
      ['a callback', (run, ship) => wait(run).then(() => run.step('ship', ship))],
      ['a helper', async (run, ship) => [await wait(run), await run.step('ship', ship)]],
      [
        'a helper that first awaits something else',
        async (run, ship) => {
          await Promise.all([wait(run), run.sleep('packing', 1_500)])
          await run.step('ship', ship)
        },
      ],
      [
        'the cleanup of another branch',
        (run, ship) =>
          run.race({
            paid: (run) => wait(run),
            other: (run) => run.waitFor('other').catch(() => run.step('ship', ship)),
          }),
      ],
    ])('in %s stays where it is', async (_, branch) => {
      const ship = vi.fn()
      const { result } = await paid(async (run) => {
        await Promise.race([branch(run, ship), due(run)])
        await rest(run)
        return [ship.mock.calls.length, await late(run)]
      })
      expect(result).toEqual([0, 49])
    })
  })
})

it('does not replay a loop of races for each signal that an old loser sees', async () => {
  const { fabric, node, start } = await setUp()
  const define = vi.fn(async (run: RunContext) => {
    // A worker keeps a run with this many steps in memory.
    for (let step = 0; step < 32; step++) await run.step(`prepare ${step}`, noop)
    for (let day = 0; day <= 40; day++) {
      await Promise.race([wait(run, `paid ${day}`).then(noop), due(run, `due ${day}`)])
      await run.sleep(`rest ${day}`, 1_000)
    }
  })
  node.workflow('invoice', define)
  const run = await start('invoice')
  await fabric.advance(700)
  for (let day = 0; day < 40; day++) await fabric.settle(run.signal('paid', day))
  await fabric.settle(run.result(), 120_000)
  expect(define.mock.calls.length).toBeLessThan(15)
})
