/** Tests how runs lend their slots, for every kind of queue storage. */
import { expect, it, vi } from 'vitest'
import type { RunContext } from '../../../../src/index.ts'
import { define, fail, sender, suspended, uniqueName } from '../flows.ts'

const NORTH = { fairKey: 'north' }
const limitOf = (maxOpenPerKey: number) => ({ queue: { maxOpenPerKey } }) as const
const until = (holds: () => unknown) => vi.waitUntil(holds, { timeout: 30_000, interval: 5 })

async function isHeld(workflow: string, id: string): Promise<boolean> {
  return (await sender.jobs.details(`workflow.${workflow}`, id))?.slot_holders !== undefined
}

export function lendingPromises(): void {
  it.each([1, 2])('go to at most %i of ten siblings at a time, in their order', async (limit) => {
    const name = uniqueName('fan')
    const begun: number[] = []
    let [open, most] = [0, 0]
    const fanOut = async (run: RunContext, child: number | null) => {
      if (child === null) {
        const all = Array.from({ length: 10 }, (_, at) => run.child(`child-${at}`, name, at, NORTH))
        return (await Promise.all(all)).length
      }
      await run.step('begin', () => {
        begun.push(child)
        most = Math.max(most, ++open)
      })
      await run.sleep('work', 120)
      return run.step('end', () => open--)
    }
    await define(fanOut, limitOf(limit), name)
    expect(await (await sender.workflows.start(name, null, NORTH)).result()).toBe(10)
    expect(most).toBeLessThanOrEqual(limit)
    expect(begun.toSorted()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
  })

  it('go to a child that waits in the line before its parent adopts it', async () => {
    const name = uniqueName('build')
    const order: string[] = []
    const build = async (run: RunContext, needs: string | null) => {
      if (needs !== null) {
        await run.waitFor('go')
        await run.child('needs', name, null, { ...NORTH, id: needs })
      }
      await run.step('built', () => order.push(run.id))
    }
    await define(build, limitOf(1), name)
    const start = (id: string, needs: string | null) =>
      sender.workflows.start(name, needs, { ...NORTH, id })
    const runs = [await start('app', 'lib'), await start('docs', null), await start('lib', null)]
    await runs[0]?.signal('go', null)
    for (const run of runs) await run.result()
    expect(order).toEqual(['lib', 'app', 'docs'])
  })

  it('reach the held child of an adopted run of another workflow', async () => {
    const [a, b] = [uniqueName('a'), uniqueName('b')]
    const adopt = async (run: RunContext, isLeaf: boolean) => {
      if (isLeaf) return 'leaf'
      await run.waitFor('go')
      return run.child('adopted', b, null, { id: 'middle' })
    }
    await define(adopt, limitOf(1), a)
    await define((run) => run.child('leaf', a, true, { ...NORTH, id: 'leaf' }), {}, b)
    const root = await sender.workflows.start(a, false, NORTH)
    await suspended(await sender.workflows.start(b, null, { id: 'middle' }))
    await until(() => isHeld(a, 'leaf'))
    await root.signal('go', null)
    expect(await root.result()).toBe('leaf')
  })

  it('go to a failed child again when its parent is retried', async () => {
    const name = uniqueName('retried')
    let isBroken = true
    const work = (run: RunContext, isChild: boolean) =>
      isChild
        ? run.step('work', () => (isBroken ? fail('broken') : 'done'), { retries: 0 })
        : run.child('child', name, true, NORTH)
    await define(work, limitOf(1), name)
    const parent = await sender.workflows.start(name, false, NORTH)
    await expect(parent.result()).rejects.toThrow('broken')
    isBroken = false
    await parent.retry()
    expect(await parent.result()).toBe('done')
  })

  it('are not lent to a detached child that its parent does not await', async () => {
    const name = uniqueName('spawner')
    const spawn = async (run: RunContext, isChild: boolean) => {
      if (isChild) return 'child'
      run.child('child', name, true, { ...NORTH, id: 'child', detached: true }).catch(() => {})
      return run.waitFor('go')
    }
    await define(spawn, limitOf(1), name)
    const parent = await sender.workflows.start(name, false, NORTH)
    // The parent is also suspended before it has begun, while it gets its slot.
    await until(() => isHeld(name, 'child'))
    await suspended(parent)
    expect(await isHeld(name, 'child')).toBe(true)
    await parent.signal('go', null)
    expect(await sender.workflows.get(name, 'child').result()).toBe('child')
  })

  it('are lent to a detached child that is awaited late, or beside another handler', async () => {
    const name = uniqueName('late')
    const awaitLater = async (run: RunContext, isChild: boolean) => {
      if (isChild) return 'child'
      const child = run.child('child', name, true, { ...NORTH, detached: true })
      child.catch(() => {})
      await run.sleep('first', 150)
      return await child.catch(() => 'failed')
    }
    await define(awaitLater, limitOf(1), name)
    expect(await (await sender.workflows.start(name, false, NORTH)).result()).toBe('child')
  })

  it('are lent to a detached child that a cleanup has left behind', async () => {
    const name = uniqueName('sweeper')
    const sweep = (run: RunContext, isChild: boolean) =>
      isChild ||
      run.waitFor('never').finally(() => {
        void run.child('sweep', name, true, { ...NORTH, id: 'sweep', detached: true })
      })
    await define(sweep, limitOf(1), name)
    const parent = await sender.workflows.start(name, false, NORTH)
    await until(async () => (await sender.jobs.details(parent.queue, parent.id))?.step_count)
    await parent.cancel()
    await expect(parent.result()).rejects.toMatchObject({ name: 'JobCancelledError' })
    expect(await sender.workflows.get(name, 'sweep').result()).toBe(true)
  })

  it('are no longer offered to a detached child that has lost a race', async () => {
    const name = uniqueName('impatient')
    const events: string[] = []
    const go = Promise.withResolvers<void>()
    const race = async (run: RunContext, role: string) => {
      if (role === 'first') return run.now('begun').then(() => run.step('work', () => go.promise))
      if (role === 'second') return run.step('second', () => events.push('second'))
      const first = run.child('first', name, 'first', { ...NORTH, id: 'first' })
      await run.waitFor('race')
      await run.race({
        second: (own) =>
          own.child('second', name, 'second', { ...NORTH, id: 'second', detached: true }),
        stop: (own) => own.waitFor('stop'),
      })
      await run.step('raced', () => events.push('raced'))
      await first
      await run.sleep('rest', 300)
      return run.step('parent', () => events.push('parent'))
    }
    await define(race, limitOf(1), name)
    const parent = await sender.workflows.start(name, 'parent', NORTH)
    await until(async () => (await sender.jobs.details(parent.queue, 'first'))?.step_count)
    await parent.signal('race', null)
    await until(() => isHeld(name, 'second'))
    await suspended(parent)
    await parent.signal('stop', null)
    await until(() => events.length > 0)
    go.resolve()
    await sender.workflows.get(name, 'second').result()
    expect(events).toEqual(['raced', 'parent', 'second'])
  })

  it('let no chain of detached runs starve the line, even if each awaits its successor', async () => {
    const name = uniqueName('poller')
    let rounds = 0
    let isOver = false
    const poll = async (run: RunContext, isManual: boolean) => {
      if (isManual) return run.step('count', () => rounds)
      if (await run.step('poll', () => ++rounds > 0 && isOver)) return
      await Promise.race([
        run.child('next', name, false, { ...NORTH, detached: true }),
        run.sleep('rest', 200),
      ])
      return
    }
    // Each successor takes a while, so that its parent ends before it does.
    const slowly = async (run: RunContext, isManual: boolean) => {
      await run.sleep('begin', 400)
      return poll(run, isManual)
    }
    await define(slowly, limitOf(1), name)
    await sender.workflows.start(name, false, NORTH)
    const manual = await sender.workflows.start(name, true, NORTH)
    expect(await manual.result()).toBeLessThanOrEqual(2)
    isOver = true
  })

  it('stay taken by a borrower that outlives its lender', async () => {
    const name = uniqueName('heir')
    const leave = (run: RunContext, role: string) => {
      if (role !== 'parent') return run.waitFor('go')
      const heir = run.child('heir', name, 'heir', { ...NORTH, id: 'heir', detached: true })
      return Promise.race([heir, run.waitFor('go')])
    }
    await define(leave, limitOf(1), name)
    const parent = await sender.workflows.start(name, 'parent', NORTH)
    const next = await sender.workflows.start(name, 'next', NORTH)
    await until(async () => (await sender.jobs.details(parent.queue, 'heir'))?.step_count)
    await parent.signal('go', null)
    await parent.result()
    expect((await sender.jobs.details(next.queue, next.id))?.slot_holders).toEqual(['heir'])
    for (const run of [sender.workflows.get(name, 'heir'), next]) await run.signal('go', 'done')
    expect(await next.result()).toBe('done')
  })
}
