/** A signal that was confirmed takes effect, also after a lost race and a change of its schema. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { type Client, connect, defineContract, type RunContext } from '../../../src/index.ts'
import { AwaitProbe } from '../../../src/jobs/workflows/await-probe.ts'
import { exportRun, replay } from '../../../src/testing.ts'
import { startNode } from '../../support/nodes.ts'
import { setUp } from './sim-world.ts'

const DAY_MS = 86_400_000

type Define = (run: RunContext) => unknown
type Wait = (run: RunContext, timeoutMs?: number) => Promise<unknown>
type Race = (run: RunContext, wait: () => Promise<unknown>) => Promise<unknown>

const direct: Wait = (run, timeoutMs) => run.waitFor('paid', { step: 'in time', timeoutMs })
const WAITS: [string, Wait][] = [
  ['directly', direct],
  ['through then', (run, ms) => direct(run, ms).then((value) => value)],
  ['through a helper', async (run, ms) => await direct(run, ms)],
]
const RACES: [string, Race][] = [
  ['Promise.race', (run, wait) => Promise.race([wait(), run.sleep('due', 500)])],
  ['Promise.any', (run, wait) => Promise.any([wait(), run.sleep('due', 500)])],
  [
    'nested races',
    (run, wait) =>
      Promise.race([Promise.any([wait(), run.sleep('never', DAY_MS)]), run.sleep('due', 500)]),
  ],
  ['run.race', (run, wait) => run.race({ wait, due: (run) => run.sleep('due', 500) })],
  [
    'several races',
    async (run, wait) => {
      const paid = wait()
      for (const day of [1, 2, 3]) await Promise.race([paid, run.sleep(`day ${day}`, 150)])
    },
  ],
  [
    'a race around its run.race',
    (run, wait) => Promise.race([run.race({ wait }), run.sleep('due', 500)]),
  ],
]

/** Pays after the race and during the rest that follows it. Another worker may then take over. */
async function paidLate(define: Define, { isTakenOver = false } = {}) {
  const { fabric, node, start, warnings } = await setUp()
  const worker = node.workflow('invoice', define)
  const run = await start('invoice')
  await fabric.advance(1_000)
  if (isTakenOver) await fabric.settle(worker.stop())
  await fabric.settle(run.signal('paid', 49))
  if (isTakenOver) node.workflow('invoice', define)
  await fabric.advance(30_000)
  return { fabric, node, run, result: await fabric.settle(run.result()), warnings: warnings() }
}

const again = (run: RunContext) => run.waitFor('paid', { step: 'late', timeoutMs: 1_000 })

describe.each(RACES)('a wait that has lost %s', (_, race) => {
  describe.each(WAITS)('%s', (_, wait) => {
    it.each([false, true])(
      'leaves the signal to a later one (taken over: %s)',
      async (isTakenOver) => {
        const define = async (run: RunContext) => {
          await race(run, () => wait(run))
          await run.sleep('rest', 5_000)
          return again(run)
        }
        expect(await paidLate(define, { isTakenOver })).toMatchObject({ result: 49, warnings: [] })
      },
    )

    it('gets a signal that came in time, and only it, if it is awaited again', async () => {
      const { result } = await paidLate(async (run) => {
        const paid = wait(run, 3_000)
        await race(run, () => paid)
        await run.sleep('rest', 5_000)
        return [await paid, (await again(run)) ?? 'none']
      })
      expect(result).toEqual([49, 'none'])
    })
  })
})

describe('a wait that has lost a race', () => {
  it.each(WAITS)('wins the next race into which it is put %s', async (_, wait) => {
    const { result } = await paidLate(async (run) => {
      const paid = wait(run)
      await Promise.race([paid, run.sleep('due', 500)])
      await run.sleep('rest', 5_000)
      return Promise.race([paid, run.sleep('last', 500)])
    })
    expect(result).toBe(49)
  })

  it.each(WAITS)('wins a later race during which its signal comes, %s', async (_, wait) => {
    const { result } = await paidLate(async (run) => {
      const paid = wait(run)
      for (let day = 1; ; day++)
        if (await Promise.race([paid, run.sleep(`day ${day}`, 400)]))
          return [day, (await again(run)) ?? 'none']
    })
    expect(result).toEqual([3, 'none'])
  })

  it('does not win a race against an earlier member by having settled just before', async () => {
    const { result } = await paidLate(async (run) => {
      const paid = direct(run)
      const tagged = paid.then(() => 'paid')
      await Promise.race([tagged, run.sleep('due', 500)])
      await paid
      return Promise.race(['earlier', tagged])
    })
    expect(result).toBe('earlier')
  })

  it('leaves the signal if it was begun through the argument of a run.race that has lost', async () => {
    const { result } = await paidLate(async (run) => {
      const answer = run.race({ direct, refused: (run) => run.waitFor('refused') })
      await Promise.race([answer, run.sleep('due', 500)])
      await run.sleep('rest', 5_000)
      return again(run)
    })
    expect(result).toBe(49)
  })

  it('goes on in a shield that has lost, because the run waits for that', async () => {
    const seen: unknown[] = []
    await paidLate(async (run) => {
      const shielded = run.shield(async (run) => seen.push(await direct(run)))
      await Promise.race([shielded, run.sleep('due', 500)])
    })
    expect(seen).toEqual([49])
  })

  describe.each(WAITS)('inside a step, %s,', (_, wait) => {
    const race = (run: RunContext) => Promise.race([wait(run), run.sleep('due', 500)])
    const later = (run: RunContext) => run.sleep('rest', 5_000).then(() => again(run))

    it('leaves the signal to a wait after that step', async () => {
      const define: Define = (run) => run.step('ask', () => race(run)).then(() => later(run))
      expect(await paidLate(define)).toMatchObject({ result: 49, warnings: [] })
    })

    it.each([0, 1])('leaves it to a wait in that step, after %i retries', async (retries) => {
      const { result } = await paidLate((run) =>
        run.step(
          'ask',
          async ({ attempt }) => {
            await race(run)
            if (attempt <= retries) throw new Error('busy')
            return later(run)
          },
          { retries, retryDelayMs: 10 },
        ),
      )
      expect(result).toBe(49)
    })

    it('gets the signal if the work awaits it again after I/O, beside another step', async () => {
      const { fabric, node, pause, start } = await setUp()
      node.workflow('invoice', (run) => {
        void run.step('other', () => pause(60_000))
        return run.step('ask', async () => {
          const paid = wait(run)
          await Promise.race([paid, run.sleep('due', 500)])
          await pause(2_000)
          return paid
        })
      })
      const run = await start('invoice')
      await fabric.advance(1_000)
      await fabric.settle(run.signal('paid', 49))
      expect(await fabric.settle(run.result(), 10_000)).toBe(49)
    })

    it('gets the signal if the next attempt awaits it', async () => {
      const { result } = await paidLate((run) =>
        run.step(
          'ask',
          async ({ attempt }) => {
            if (attempt > 1) return wait(run)
            await race(run)
            throw new Error('busy')
          },
          { retries: 1, retryDelayMs: 2_000 },
        ),
      )
      expect(result).toBe(49)
    })

    it.each([
      [10, 'first'],
      [10, 'last'],
      [2_000, 'first'],
    ])(
      'precedes a newer wait if a retry after %i ms asks for it %s',
      async (retryDelayMs, when) => {
        const { result } = await paidLate((run) =>
          run.step(
            'ask',
            async ({ attempt }) => {
              if (attempt > 1) {
                const newer = when === 'last' ? again(run) : undefined
                return Promise.all([wait(run, 20_000), newer ?? again(run)])
              }
              await Promise.race([wait(run, 20_000), run.sleep('due', 500)])
              await run.sleep('rest', 1_000)
              throw new Error('busy')
            },
            { retries: 1, retryDelayMs },
          ),
        )
        expect(result).toEqual([49, null])
      },
    )
  })

  it('times out once a later wait has taken its signal', async () => {
    const { result } = await paidLate(async (run) => {
      const paid = direct(run, 3_000)
      await Promise.race([paid, run.sleep('due', 500)])
      await run.sleep('rest', 5_000)
      return [await again(run), (await paid) ?? 'none']
    })
    expect(result).toEqual([49, 'none'])
  })

  it('leaves the signal to the next generation', async () => {
    const { result } = await paidLate(async (run, ...[isNext]: unknown[]) => {
      if (isNext) return again(run)
      await Promise.race([direct(run), run.sleep('due', 500)])
      await run.sleep('rest', 5_000)
      return run.continueAsNew(true)
    })
    expect(result).toBe(49)
  })

  it('does the same in the replay of an export', async () => {
    const define = async (run: RunContext) => {
      await Promise.race([direct(run), run.sleep('due', 500)])
      await run.sleep('rest', 5_000)
      return again(run)
    }
    const { fabric, node, run } = await paidLate(define)
    const exported = await fabric.settle(exportRun(node, 'invoice', run.id))
    expect(await replay(exported, (node) => node.workflow('invoice', define))).toMatchObject({
      differences: [],
      ending: 'The code returns 49, as the run did.',
    })
  })

  it('costs a signal only a few stack traces, however many others have lost', async () => {
    const ROUNDS = 100
    const { fabric, node, start } = await setUp()
    node.workflow('poll', async (run) => {
      for (let round = 0; ; round++) {
        const paid = run.waitFor('paid', { step: `paid ${round}` })
        const pause = run.sleep(`pause ${round}`, round < ROUNDS ? 10 : DAY_MS)
        if (await Promise.race([paid, pause])) return round
      }
    })
    const run = await start('poll')
    await fabric.advance(10_000)
    using probes = vi.spyOn(AwaitProbe.prototype, 'state')
    await fabric.settle(run.signal('paid', 49))
    expect(await fabric.settle(run.result())).toBe(ROUNDS)
    expect(probes.mock.calls.length).toBeLessThan(8 * ROUNDS)
  })

  it.each<[string, Define]>([
    ['takes a further step', (run) => run.step('charge', () => {})],
    ['waits without an end', (run) => run.waitFor('other')],
  ])('is reported if it leaves a signal and a step, and its run %s', async (_, goOn) => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow('invoice', async (run) => {
      const ship = () => run.step('ship', () => {})
      await Promise.race([direct(run).then(ship), run.sleep('due', 500)])
      await run.sleep('rest', 5_000)
      await goOn(run)
    })
    const run = await start('invoice')
    await fabric.advance(1_000)
    await fabric.settle(run.signal('paid', 49))
    await fabric.advance(10_000)
    expect(warnings().filter((line) => /'in time'.*has lost a race/.test(line))).toHaveLength(1)
  })

  it('leaves a request to a later answer', async () => {
    const { fabric, node, start } = await setUp()
    node.workflow('seats', async (run) => {
      await Promise.race([run.answer('book', () => 'lost'), run.sleep('due', 500)])
      await run.sleep('rest', 5_000)
      await run.answer('book', () => 'booked', { step: 'late' })
    })
    const run = await start('seats')
    await fabric.advance(1_000)
    const answer = run.request('book', null)
    await fabric.advance(10_000)
    expect(await answer).toBe('booked')
  })
})

describe('a stored signal that a deploy has made invalid', () => {
  const OLD = z.object({ by: z.string() })
  const NEW = OLD.extend({ reason: z.string() })
  const contractWith = (approval: z.ZodType) =>
    defineContract({ workflows: { refund: { input: z.null(), signals: { approval } } } })
  const refund = (run: RunContext) => run.waitFor('approval', { timeoutMs: 60_000 })

  async function failedByDeploy() {
    const node = await startNode()
    async function deploy(approval: z.ZodType) {
      const client = await connect({ url: node.url, contract: contractWith(approval) })
      onTestFinished(() => client.close())
      return (client as unknown as Client).workflow('refund', refund, { onError() {} })
    }
    const first = await deploy(OLD)
    await first.ready
    const run = await node.workflows.start('refund', null)
    for await (const { state } of run.watch()) if (state === 'suspended') break
    await first.stop()
    await run.signal('approval', { by: 'Ada' })
    const exported = await exportRun(node, 'refund', run.id)
    const second = await deploy(NEW)
    await expect(run.result()).rejects.toThrow(/wait 'approval' has a stored signal.*reason/)
    return { deploy, exported, run, second }
  }

  it('fails the run, which gets it after a rollback', async () => {
    const { deploy, run, second } = await failedByDeploy()
    await second.stop()
    await deploy(OLD)
    await run.retry()
    expect(await run.result()).toEqual({ by: 'Ada' })
  })

  it('is kept through retries on a contract that still refuses it', async () => {
    const { deploy, run, second } = await failedByDeploy()
    for (let retries = 0; retries < 2; retries++) {
      await run.retry()
      await run.signal('approval', { by: 'Grace', reason: 'later' })
      await expect(run.result()).rejects.toThrow('has a stored signal')
    }
    await second.stop()
    await deploy(OLD)
    await run.retry()
    expect(await run.result()).toEqual({ by: 'Ada' })
  })

  it('is left behind by a fork, even if it came before its wait', async () => {
    const node = await startNode()
    const client = await connect({ url: node.url, contract: contractWith(NEW) })
    onTestFinished(() => client.close())
    const signalled = Promise.withResolvers<void>()
    async function define(run: RunContext) {
      await run.step('ask', () => signalled.promise)
      await run.sleep('rest', 1)
      return refund(run)
    }
    await (client as unknown as Client).workflow('refund', define, { onError() {} }).ready
    const run = await node.workflows.start('refund', null)
    await run.signal('approval', { by: 'Ada' })
    signalled.resolve()
    await expect(run.result()).rejects.toThrow('has a stored signal')
    const fork = await node.workflows.fork('refund', run.id, { from: 'approval' })
    await fork.signal('approval', { by: 'Ada', reason: 'late' })
    expect(await fork.result()).toEqual({ by: 'Ada', reason: 'late' })
  })

  it('is found by a replay before the deploy', async () => {
    const { exported } = await failedByDeploy()
    const define = (node: unknown) => (node as Client).workflow('refund', refund)
    const { differences } = await replay(exported, define, { contract: contractWith(NEW) })
    expect(differences).toMatchObject([{ kind: 'throws' }])
  })
})
