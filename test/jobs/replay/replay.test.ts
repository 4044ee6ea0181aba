/** What a replay and the check before a deploy say about changes that people make. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { defineContract, type RunContext } from '../../../src/index.ts'
import { createTestFabric, exportRun, replay } from '../../../src/testing.ts'
import { type Code, hold, holdAndShip, order, ordersOn, quote, release, ship } from './orders.ts'

const inThisFile = expect.stringMatching(/^test\/jobs\/replay\/replay\.test\.ts:\d+$/)
const NOTHING = { differences: [], warnings: [] }

describe('a replay of the same code', () => {
  it('lists the steps, and says how the run goes on or has ended', async () => {
    const orders = await ordersOn(order, ['completed', 'cancelled'])
    expect(await orders.replay(order)).toEqual({
      workflow: 'order',
      id: 'open',
      steps: [
        { name: 'quote', kind: 'step', state: 'completed' },
        { name: 'hold', kind: 'step', state: 'completed' },
        { name: 'approval', kind: 'wait', state: 'waiting' },
      ],
      unreached: [],
      ending: "The code goes on with 'approval'.",
      ...NOTHING,
    })
    const ending = 'The code returns "shipped", as the run did.'
    expect(await orders.replay(order, 'completed')).toMatchObject({ ending, ...NOTHING })
    const cancelled = { ending: 'The code ends as cancelled.', ...NOTHING }
    expect(await orders.replay(order, 'cancelled')).toMatchObject(cancelled)
  })

  it.each<[string, (run: RunContext, input: { note?: string }) => Promise<unknown>]>([
    [
      'throws after a timeout',
      async (run, input) => {
        if (await run.waitFor('approval', { timeoutMs: 60_000 })) return ship(run)
        throw new Error(`no approval for ${input.note}`)
      },
    ],
    [
      'looks the value of a signal up',
      async (run) => {
        const id = await run.waitFor('approval')
        return (new Map([[1, { price: 2 }]]).get(id as number) as { price: number }).price
      },
    ],
    [
      'takes a list apart that a later step returns',
      async (run) => {
        await run.waitFor('approval')
        const ids = await run.step('list', () => [1, 2])
        while (ids.length) ids.splice(0, 1)
        let folder = await run.step('folder', (): { parent?: unknown } | undefined => ({}))
        while (folder) folder = folder.parent as typeof folder
      },
    ],
    [
      'reads an optional field only if a later step says so',
      async (run, input) => {
        await run.waitFor('approval')
        const hasNote = await run.step('has note', () => 'note' in input)
        return hasNote ? (input.note as string).length : 0
      },
    ],
    [
      'validates the value of a signal',
      async (run) => z.object({ by: z.string() }).parse(await run.waitFor('approval')),
    ],
    [
      'uses the value of a signal as a key',
      async (run, input) => {
        const prices: Record<string, { cents: number }> = { [input.note ?? 'a']: { cents: 1 } }
        const { by } = (await run.waitFor('approval')) as { by: string }
        return (prices[by] as { cents: number }).cents
      },
    ],
  ])('finds no difference in code that %s', async (_, code) => {
    const orders = await ordersOn(code)
    expect((await orders.check(code)).isSafe).toBe(true)
    expect((await orders.replay(code)).differences).toEqual([])
  })

  it('has the large input, the rich values and the due time of a completed run', async () => {
    const input = z.object({ text: z.string(), at: z.date() })
    const workflows = { digest: { input, result: z.unknown() } }
    const contract = defineContract({ richValues: true, workflows })
    using fabric = await createTestFabric({
      nodes: 1,
      seed: 1,
      contract,
    })
    const node = fabric.node(0)
    const setup = (on: typeof node) =>
      on.workflow('digest', async (run, { at, text }) => {
        const sizes = await run.step('count', () => new Map([['text', 2n]]))
        return [text.length, at.getTime(), sizes.get('text'), run.scheduledFor?.getTime() ?? 'none']
      })
    setup(node)
    const given = { text: 'x'.repeat(50_000), at: new Date(7) }
    await fabric.settle(node.workflows.schedule('digest', 'a', { cron: '* * * * *', input: given }))
    await fabric.advance(61_000)
    const [done] = (await node.jobs.list('workflow.digest', { state: 'completed' })).jobs
    const run = await exportRun(node, 'digest', done?.job_id ?? '')
    const { ending } = await replay(run, setup, { contract })
    expect(ending).toMatch(/^The code returns \[50000,7,.*,\d+\], as the run did/)
    const { steps } = (await node.jobs.details('workflow.digest', run.id)) ?? {}
    expect(steps?.[0]?.result).not.toBeNull()
  })
})

describe('a change is found if the run', () => {
  const newShape: Code = async (run) => {
    const { total } = await quote(run)
    await holdAndShip(run, async () => {
      await run.waitFor('approval')
      return (total as number).toFixed(2)
    })
  }

  it('throws on the old shape of a result, with the field and the line', async () => {
    const orders = await ordersOn(order)
    const report = await orders.replay(async (run) => ((await quote(run)).total as string).length)
    expect(report.differences).toMatchObject([{ kind: 'throws', step: 'hold', line: inThisFile }])
    expect(report.differences[0]?.message).toContain(
      "'total' in the stored result of step 'quote', which has only [amount, currency]",
    )
  })

  it('throws only after the signal that it waits for, and then cleans up', async () => {
    const { differences } = await (await ordersOn(order)).replay(async (run) => {
      const price = await quote(run)
      await holdAndShip(run, async () => {
        const { by } = (await run.waitFor('approval')) as { by: string }
        return [by, (price.total as number).toFixed(2)]
      })
    })
    expect(differences).toMatchObject([{ kind: 'throws', line: inThisFile }])
    expect(differences[0]?.message).toMatch(/^Once it has got the signal 'approval'.*'total'/)
  })

  it('is like a finished one that throws, although a step of its catch block follows', async () => {
    const { groups, isSafe } = await (await ordersOn(order, ['completed'])).check(newShape)
    expect(isSafe).toBe(false)
    expect(groups[0]).toMatchObject({ kind: 'throws', finishedRuns: 1, isWarning: false })
  })

  it.each([
    ['repeats a renamed step', () => 'held', 'Both do the same work'],
    ['repeats a step that was renamed and edited', () => 'reserved', 'If that is the same work'],
  ])('%s', async (_, work, words) => {
    const renamed: Code = async (run) => {
      await quote(run)
      await run.step('reserve', work)
      await run.waitFor('approval')
    }
    const { differences } = await (await ordersOn(order)).replay(renamed)
    expect(differences).toMatchObject([{ kind: 'repeats', step: 'hold', line: inThisFile }])
    expect(differences[0]?.message).toContain(words)
  })

  it('throws an error with which other runs have rightly failed', async () => {
    const code = (field: string) => async (run: RunContext) => {
      const verdict: Record<string, boolean> = await run.step('review', () => ({
        approved: run.id === 'open',
      }))
      if (!verdict[field]) throw new Error('order rejected')
      await run.waitFor('approval')
    }
    const { groups } = await (await ordersOn(code('approved'), ['completed'])).check(code('ok'))
    expect(groups).toMatchObject([{ kind: 'throws', openRuns: 1, isWarning: false }])
  })

  it('throws at the end of its cleanup', async () => {
    const broken: Code = (run) => order(run).catch((error) => error.details.length)
    const { groups } = await (await ordersOn(order, ['cancelled'])).check(broken)
    expect(groups).toMatchObject([{ kind: 'throws', example: 'cancelled', isWarning: false }])
  })

  it('waits again for a signal that it has used', async () => {
    const code = (step: string) => async (run: RunContext) => {
      await run.waitFor('approval', { step })
      await run.waitFor('payment')
    }
    const orders = await ordersOn(code('first'), ['completed'])
    const { differences } = await orders.replay(code('approved'), 'completed')
    expect(differences).toMatchObject([{ kind: 'stalls', step: 'first' }])
  })

  it('waits for a renamed signal, after it has received that under its old name', async () => {
    const code = (signal: string) => async (run: RunContext) => {
      await run.waitFor(signal)
      await ship(run)
      await run.sleep('rest', 60_000)
    }
    const { groups } = await (await ordersOn(code('approval'), ['completed'])).check(code('ok'))
    expect(groups).toMatchObject([{ kind: 'stalls', step: 'approval', isWarning: false }])
  })

  it('computes with a field that its stored result lacks', async () => {
    const { differences, warnings } = await (await ordersOn(order)).replay(async (run) => {
      const price = await run.step('quote', () => ({ cents: 4_000 }))
      return [await holdAndShip(run), 2 * price.cents]
    })
    expect(differences).toEqual([])
    expect(warnings).toMatchObject([{ kind: 'misreads', step: 'quote', line: inThisFile }])
  })

  it('is cancelled at an inserted step, and so really skips its cleanup', async () => {
    const inserted: Code = async (run) => {
      await run.step('screen', () => true)
      return order(run)
    }
    const { check, fabric, node, replay, worker } = await ordersOn(order, ['cancelled'])
    const found = { kind: 'skips-cleanup', step: 'release', line: inThisFile }
    expect((await replay(inserted)).warnings).toMatchObject([found])
    const { groups } = await check(inserted)
    expect(groups).toContainEqual(
      expect.objectContaining({ ...found, openRuns: 1, isWarning: false }),
    )

    await fabric.settle(worker.stop())
    await fabric.settle(node.workflows.get('order', 'open').cancel())
    expect((await replay(inserted)).differences).toMatchObject([found])
    node.workflow('order', inserted)
    await fabric.advance(5_000)
    const { state, steps = [] } = (await node.jobs.details('workflow.order', 'open')) ?? {}
    expect([state, steps.some(({ name }) => name === 'release')]).toEqual(['cancelled', false])
  })

  it('has lost the cleanup that a cancelled run has needed', async () => {
    const careless: Code = async (run) => {
      await quote(run)
      await hold(run)
      await run.waitFor('approval')
    }
    const { groups } = await (await ordersOn(order, ['cancelled'])).check(careless)
    expect(groups).toMatchObject([{ kind: 'skips-cleanup', step: 'release', example: 'cancelled' }])
  })

  it('needs a change that a rollback takes away', async () => {
    const patched: Code = async (run) => {
      await (run.patched('quote twice') ? release(run) : quote(run))
      return holdAndShip(run)
    }
    const { differences } = await (await ordersOn(patched)).replay(order)
    expect(differences).toMatchObject([
      { kind: 'stalls', message: expect.stringContaining('quote twice') },
    ])
  })

  it('has not begun, and its input no longer fits the contract', async () => {
    const { fabric, node, worker } = await ordersOn(order)
    await fabric.settle(worker.stop())
    await fabric.settle(node.workflows.start('order', { sku: 1 }, { id: 'queued' }))
    const input = z.object({ sku: z.string() })
    const contract = defineContract({ workflows: { order: { input } } })
    const run = await exportRun(node, 'order', 'queued')
    const report = await replay(run, (idle) => idle.workflow('order', order), { contract })
    expect(report.differences).toMatchObject([
      { kind: 'throws', message: expect.stringMatching(/SchemaError.*sku/) },
    ])
  })
})

describe('the check passes', () => {
  it.each<[string, Code]>([
    ['a removed step', (run) => holdAndShip(run)],
    [
      'a new step behind patched',
      async (run) => {
        if (run.patched('screen')) await run.step('screen', () => true)
        return order(run)
      },
    ],
    [
      'a new step inside the try block, whose result decides how it goes on',
      async (run) => {
        await quote(run)
        return holdAndShip(run, async () => {
          const verdict = await run.step('screen', () => true)
          if (verdict !== true) throw new Error('refused')
          return run.waitFor('approval')
        })
      },
    ],
    ['a new last step', async (run) => [await order(run), await hold(run, 'thank')]],
  ])('%s', async (name, code) => {
    const endings = name.includes('try') ? [] : (['cancelled'] as const)
    const { groups, workflows } = await (await ordersOn(order, ['completed', ...endings])).check(
      code,
    )
    expect(groups).toEqual([])
    expect(workflows).toMatchObject([{ openRuns: 1, finishedRuns: 1 + endings.length }])
  })

  it('a read that depends on a signal, if a completed run has shown that it works', async () => {
    const code = async (run: RunContext, input: { gift?: { text: string } }) => {
      const { isGift } = (await run.waitFor('approval')) as { isGift?: true }
      return isGift ? (input.gift as { text: string }).text : 'no gift'
    }
    expect((await (await ordersOn(code, ['completed'])).check(code)).isSafe).toBe(true)
  })

  it('the removal of patched, once the runs on its old path have ended', async () => {
    const withPath = (isNew: (run: RunContext) => boolean) => async (run: RunContext) => {
      await (isNew(run) ? hold(run, 'reserve') : hold(run))
      await run.waitFor('approval')
    }
    const { check, fabric, node, worker } = await ordersOn(withPath(() => false))
    await fabric.settle(worker.stop())
    node.workflow(
      'order',
      withPath((run) => run.patched('reserve')),
    )
    await fabric.settle(node.workflows.start('order', null))
    await fabric.advance(1_000)
    const removed = withPath(() => true)
    expect((await check(removed)).groups).toMatchObject([{ kind: 'repeats', example: 'open' }])
    await fabric.settle(node.workflows.get('order', 'open').signal('approval', true))
    await fabric.advance(1_000)
    expect((await check(removed)).groups).toEqual([])
  })
})
