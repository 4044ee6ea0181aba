/** Tests the limits on open runs where that needs virtual time, crashes or a merge. */
import { describe, expect, it } from 'vitest'
import type { RunContext } from '../../../../src/index.ts'
import { simulated } from '../generated/worlds.ts'
import { STORED, setUp } from '../sim-world.ts'
import { checkSlots } from './compare.ts'

const NORTH = { fairKey: 'north' }

describe('slots of open runs', () => {
  it.each([1, 2, 3])('are given as the model does, with seed %i', (seed) =>
    checkSlots(simulated, seed),
  )

  it('are recommended once to a workflow that limits only the runs on its workers', async () => {
    const { node, warnings } = await setUp()
    node.workflow('old', () => {}, { queue: { maxInFlightPerKey: 1 } })
    node.workflow('meant', () => {}, { queue: { maxInFlightPerKey: 1, maxOpenPerKey: null } })
    expect(warnings().filter((text) => text.includes('maxOpenPerKey'))).toEqual([
      expect.stringContaining('workflow old'),
    ])
  })

  it('do not make later runs pay for the rate of cancellations', async () => {
    const { fabric, node } = await setUp()
    const options = { queue: { maxDeliveriesPerSecond: 1 } } as const
    await fabric.settle(node.workflow('call', (run) => run.waitFor('go'), options).ready)
    const start = () => node.workflows.start('call', null)
    const runs = await fabric.settle(Promise.all(Array.from({ length: 20 }, start)))
    await fabric.advance(30_000)
    await fabric.settle(Promise.all(runs.map((run) => run.cancel())))
    const later = await fabric.settle(start())
    await fabric.advance(3_000)
    expect((await fabric.settle(later.status())).state).toBe('suspended')
  })

  it('stay taken through a merge, and the waiting runs keep their order', async () => {
    const { fabric } = await setUp(STORED, 2)
    fabric.partition([0], [1])
    await fabric.advance(120_000)
    const begun: unknown[] = []
    const call = async (run: RunContext) => {
      await run.step('begin', () => begun.push(run.id))
      await run.waitFor('go')
    }
    for (const index of [0, 1])
      fabric.node(index).workflow('call', call, { queue: { maxOpenPerKey: 1 } })
    await fabric.advance(120_000)
    const ids = ['a', 'b', 'c', 'd', 'e', 'f']
    for (const [at, id] of ids.entries()) {
      await fabric.settle(fabric.node(at % 2).workflows.start('call', null, { ...NORTH, id }))
      await fabric.advance(1_000)
    }
    expect(begun).toEqual(['a', 'b'])
    fabric.heal()
    await fabric.advance(90_000)
    await fabric.settle(fabric.call(0, 'queue_merge', 'workflow.call'))
    await fabric.advance(90_000)
    for (const [at, id] of ids.entries()) {
      expect(begun).toEqual(ids.slice(0, Math.max(2, at + 1)))
      await fabric.settle(fabric.node(0).workflows.get('call', id).signal('go', null))
      await fabric.advance(1_000)
    }
  })

  it('go back to the parent of their user after a crash, but not to its sibling', async () => {
    const { fabric } = await setUp(STORED)
    const woken: string[] = []
    const step = Promise.withResolvers<void>()
    const children: Record<string, string[]> = { root: ['first', 'upper'], upper: ['leaf'] }
    const work = (run: RunContext) => {
      const note = () => woken.push(run.id) && run.id === 'leaf' && step.promise
      return Promise.all([
        ...(children[run.id] ?? []).map((id) => run.child(id, 'tree', null, { ...NORTH, id })),
        run.waitFor('go').then(() => run.step('note', note)),
      ])
    }
    const serve = () =>
      fabric.node(0).workflow('tree', work, { queue: { maxOpenPerKey: 1, strictTurns: false } })
    await fabric.settle(serve().ready)
    await fabric.settle(fabric.node(0).workflows.start('tree', null, { ...NORTH, id: 'root' }))
    await fabric.advance(5_000)
    fabric.crash(0)
    await fabric.start(0)
    await fabric.settle(serve().ready)
    for (const id of ['leaf', 'first', 'upper']) {
      await fabric.settle(fabric.node(0).workflows.get('tree', id).signal('go', null))
      await fabric.advance(1_000)
    }
    expect(woken).toEqual(['leaf', 'upper'])
    step.resolve()
    await fabric.advance(1_000)
    expect(woken).toEqual(['leaf', 'upper', 'first'])
  })

  it('pass to the newer run wherever the node crashes while it supersedes', async () => {
    const { fabric } = await setUp(STORED)
    const events = new Set<string>()
    async function talk(run: RunContext, isOld: unknown) {
      await run.step('begin', () => void events.add(isOld ? 'old' : 'new'))
      if (isOld)
        await run
          .waitFor('never')
          .finally(() => run.shield((own) => own.step('clean', () => void events.add('clean'))))
    }
    const serve = () => fabric.node(0).workflow('talk', talk)
    const start = (isOld: boolean, id: string) =>
      fabric.node(0).workflows.start('talk', isOld, { id, replaceKey: 'one' })
    let callsLeft = Number.POSITIVE_INFINITY
    fabric.machine(0).onStorage = () => {
      if (callsLeft-- <= 0) throw new Error('the process has ended')
    }
    serve()
    let calls = 0
    for (let isCutShort = true; isCutShort; calls++) {
      events.clear()
      await fabric.settle(start(true, `old-${calls}`))
      await fabric.advance(500)
      callsLeft = calls
      start(false, `new-${calls}`).catch(() => {})
      await fabric.advance(500)
      isCutShort = !events.has('new')
      callsLeft = 0
      fabric.crash(0)
      await fabric.advance(100)
      callsLeft = Number.POSITIVE_INFINITY
      await fabric.start(0)
      serve()
      await fabric.settle(start(false, `new-${calls}`).then((run) => run.result()))
      expect([...events], `after ${calls} calls`).toEqual(['old', 'clean', 'new'])
    }
    expect(calls).toBeGreaterThan(5)
  })
})
