/** Tests in virtual time what happens when two versions of a workflow meet. */
import { describe, expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { deployment, type Effect, type Version } from './deployment.ts'

/** Without `isNew`, the code asks `patched`. */
const paying =
  (isNew?: boolean): Version =>
  async (run, effect) => {
    await effect('reserve')
    await effect((isNew ?? run.patched('provider')) ? 'charge-new' : 'charge-old')
    await run.waitFor('go')
    await effect('ship')
  }
const [OLD, PATCHED, CLEANED] = [paying(false), paying(), paying(true)]
const late =
  (isNew?: boolean): Version =>
  async (run, effect) => {
    const side = (isNew ?? run.patched('provider')) ? 'new' : 'old'
    await run.waitFor('go')
    await effect(`charge-${side}`)
    await run.waitFor('go', { step: 'again' })
    await effect(`close-${side}`)
  }
const NEW_PATH = ['reserve', 'charge-new', 'ship']

describe('a run that has taken the new side of a change', () => {
  it('waits out a rollback without using deliveries, and the doctor names the remedy', async () => {
    const { begin, deploy, effects, fabric, logged } = await deployment()
    const { go, result } = await begin(PATCHED)
    let replays = 0
    await deploy((...args) => ++replays && OLD(...args))
    const problems = () => fabric.problems(0).filter(({ severity }) => severity !== 'info')
    await go(1_000)
    expect(replays).toBeGreaterThan(5)
    expect(problems()).toEqual([])
    await fabric.advance(900_000)
    expect(replays).toBeLessThan(100)
    expect(logged('hands')).toEqual([expect.stringContaining("'provider'")])
    expect(problems()).toMatchObject([
      { code: 'runs_need_other_code', remedy: expect.stringContaining("run.patched('provider')") },
    ])
    await deploy(PATCHED)
    await result(31_000)
    expect(effects).toEqual(NEW_PATH)
    await fabric.advance(120_000)
    expect(problems()).toEqual([])
  })

  it('can be ended by force while no worker fits', async () => {
    const { begin, deploy, fabric } = await deployment()
    const { run, state } = await begin(PATCHED)
    await deploy(OLD)
    await fabric.settle(run.cancel())
    await fabric.advance(60_000)
    expect(await state()).toBe('suspended')
    await fabric.settle(run.cancel('no worker fits', { force: true }))
    expect(await state()).toBe('cancelled')
  })

  it('goes on at once when the call of patched has been removed', async () => {
    const { begin, deploy, effects, logged } = await deployment()
    const { go, state } = await begin(PATCHED)
    await deploy(CLEANED)
    await go(100)
    expect([await state(), effects, logged('provider')]).toEqual(['completed', NEW_PATH, []])
  })

  it('executes a step that a later deploy inserts before the change', async () => {
    const { begin, deploy, effects } = await deployment()
    const { go, result } = await begin(PATCHED)
    await deploy((run, effect, input) => effect('check').then(() => PATCHED(run, effect, input)))
    await go()
    await result(5_000)
    expect(effects).toEqual(['reserve', 'charge-new', 'check', 'ship'])
  })

  it('executes a step directly before the change, once its worker has seen the change', async () => {
    const { begin, deploy, effects, start } = await deployment()
    const { go, result } = await begin(PATCHED)
    await deploy((run, effect, input) =>
      PATCHED(run, (name) => effect(name).then(() => name === 'reserve' && effect('check')), input),
    )
    await go()
    await start('order')
    await result(5_000)
    expect(effects.filter((name) => name === 'check' || name === 'ship')).toHaveLength(3)
  })

  const shapes: Record<string, (run: RunContext, effect: Effect, isNew: () => boolean) => unknown> =
    {
      'removes a step': async (run, effect, isNew) => {
        if (!isNew()) await effect('old')
        await run.waitFor('go')
      },
      'adds a step with a cleanup': async (run, effect, isNew) => {
        if (isNew()) await effect('hold')
        await run.waitFor('go')
        if (isNew()) await effect('release')
      },
      'adds steps at the end': (run, effect, isNew) =>
        isNew() && run.waitFor('go').then(() => effect('new')),
      'replaces an error': (run, _, isNew) =>
        isNew() ? run.waitFor('go') : Promise.reject(new Error('unsupported')),
      'replaces a continuation': (run, _, isNew) =>
        isNew() ? run.waitFor('go') : run.continueAsNew(null),
      'changes the kind of a step': (run, effect, isNew) =>
        isNew() ? run.waitFor('go') : effect('go'),
      'is in a parallel branch': (run, effect, isNew) =>
        Promise.all([
          effect('first').then(() => effect(isNew() ? 'new' : 'old')),
          effect('second').then(() => run.waitFor('go')),
        ]),
      'adds a timer beside a wait': (run, effect, isNew) =>
        Promise.all([
          run.waitFor('go'),
          isNew() && run.sleep('nap', 20_000).then(() => effect('new')),
        ]),
    }
  describe.each(Object.entries(shapes))('that %s', (_, shape) => {
    const patched: Version = (run, effect) => shape(run, effect, () => run.patched('change'))
    async function effectsAfter(...versions: Version[]) {
      const { begin, deploy, effects } = await deployment()
      const { go, result } = await begin(patched)
      for (const version of versions) {
        await deploy(version)
        await go(10_000)
      }
      await result()
      return effects
    }

    it('ends as on the new code, after a rollback and after the removal of patched', async () => {
      const expected = await effectsAfter(patched)
      const old: Version = (run, effect) => shape(run, effect, () => false)
      expect(await effectsAfter(old, patched)).toEqual(expected)
      expect(await effectsAfter((run, effect) => shape(run, effect, () => true))).toEqual(expected)
    })
  })

  it('is not continued by an old worker that has kept it in memory', async () => {
    using fabric = await createTestFabric({ nodes: 1, seed: 1 })
    const node = fabric.node(0)
    const sides: string[] = []
    const loop = (isNew: boolean) => async (run: RunContext) => {
      for (let at = 0; at < 60; at++) {
        await run.sleep(`nap-${at}`, 500)
        const side = at >= 40 && isNew && run.patched(`change ${at}`) ? 'new' : 'old'
        await run.step(`${side}-${at}`, () => sides.push(side))
      }
    }
    for (const isNew of [false, true]) node.workflow('loop', loop(isNew))
    await fabric.settle((await fabric.settle(node.workflows.start('loop', null))).result(), 600_000)
    expect(sides).toHaveLength(60)
    expect(sides).toContain('new')
  })

  it('is not retried on the old path', async () => {
    const { begin, deploy, effects, fabric } = await deployment()
    const { result, run } = await begin(async (run, effect) => {
      await effect('reserve')
      await effect(run.patched('provider') ? 'charge-new' : 'charge-old')
      throw new Error('a mistake')
    })
    await deploy(OLD)
    await fabric.settle(run.retry())
    await fabric.settle(run.signal('go', null))
    await fabric.advance(60_000)
    await deploy(PATCHED)
    await result()
    expect(effects).toEqual(NEW_PATH)
  })

  it('is not charged by an old worker after a crash inside the new step', async () => {
    const { begin, crashTo, deploy, effects } = await deployment()
    const { go, result } = await begin(PATCHED, 'charge-new')
    await crashTo(OLD)
    await go(120_000)
    await deploy(PATCHED)
    await result()
    expect(effects).toEqual(['reserve', 'charge-new', 'charge-new', 'ship'])
  })

  it('stores the beginning of the step after patched, and of no other', async () => {
    const { begin, fabric, node } = await deployment()
    const { go, run } = await begin(PATCHED)
    await go()
    const page = await fabric.settle(node.call('queue_job_history', run.queue, run.id))
    const records = (page as { steps: string[] }).steps.flatMap((list) => JSON.parse(list))
    expect(records.filter(({ note }) => !note).map(({ name }) => name)).toEqual([
      ...['reserve', 'charge-new', 'charge-new'],
      ...['go', 'go', 'ship'],
    ])
  })
})

describe('a change that is asked for at the top of the function', () => {
  it.each([
    ['old', false],
    ['new', true],
  ])('stays on the %s path once a worker without the call has taken that', async (side, isNew) => {
    const { begin, deploy, effects } = await deployment()
    const { go, result } = await begin(late())
    await deploy(late(isNew))
    await go()
    await deploy(late())
    await go()
    await result(100)
    expect(effects).toEqual([`charge-${side}`, `close-${side}`])
  })

  it('stays on the old path if the old worker has died inside its step', async () => {
    const { begin, crashTo, deploy, effects } = await deployment()
    const { go, result } = await begin(late(), 'charge-old')
    await deploy(late(false))
    await go()
    await crashTo(late())
    await go()
    await result()
    expect(effects).toEqual(['charge-old', 'charge-old', 'close-old'])
  })

  it('is left to a new worker if one has died inside a later step', async () => {
    const { add, begin, crashTo, effects, fabric, logged } = await deployment()
    const { go, result } = await begin(late(), 'charge-new')
    await go()
    let replays = 0
    await crashTo((...args) => ++replays && late(false)(...args))
    await fabric.until(() => replays > 2, 120_000)
    await add(late())
    await go()
    await result()
    expect([effects, logged('may')]).toEqual([['charge-new', 'charge-new', 'close-new'], []])
  })
})

describe('a rolling deploy that removes patched', () => {
  it('keeps a run on the new path that has begun without the call', async () => {
    const { begin, deploy, effects } = await deployment()
    const { go, result } = await begin(CLEANED)
    await deploy(PATCHED)
    await go()
    await result(100)
    expect(effects).toEqual(NEW_PATH)
  })

  it('keeps a run on the old path that a worker with the call has taken there', async () => {
    const { begin, deploy, effects } = await deployment()
    const { go, result } = await begin(late(true))
    for (const version of [late(), late(true), late()]) {
      await deploy(version)
      await go(10_000)
    }
    await result()
    expect(effects).toEqual(['charge-old', 'close-old'])
  })

  it('is not mistaken for a step that is inserted on the path of an old run', async () => {
    const { begin, deploy, effects } = await deployment()
    const { go, result } = await begin(OLD)
    await deploy((run, effect, input) =>
      PATCHED(
        run,
        (name) => effect(name).then(() => name.startsWith('charge') && effect('log')),
        input,
      ),
    )
    await go()
    await result(100)
    expect(effects).toEqual(['reserve', 'charge-old', 'log', 'ship'])
  })
})

describe('a run that was interrupted inside the old step', () => {
  const OLD_PATH = ['reserve', 'charge-old', 'charge-old', 'ship']

  it('stays on the old path after a crash, in each replay', async () => {
    const { begin, crashTo, effects, fabric } = await deployment()
    const { go, result } = await begin(OLD, 'charge-old')
    await crashTo(PATCHED)
    await fabric.advance(60_000)
    await go()
    await result()
    expect(effects).toEqual(OLD_PATH)
  })

  it('stays on the old path after a cancellation and a retry', async () => {
    const { begin, deploy, effects, fabric } = await deployment()
    const { go, result, run } = await begin(OLD, 'charge-old')
    await fabric.settle(run.cancel('enough', { force: true }))
    await fabric.advance(10_000)
    await deploy(PATCHED)
    await fabric.settle(run.retry())
    await go()
    await result()
    expect(effects).toEqual(OLD_PATH)
  })

  it('runs the old cleanup if it is cancelled before a new worker takes it', async () => {
    const { begin, crashTo, effects, fabric } = await deployment()
    const refunding =
      (isNew?: boolean): Version =>
      (run, effect) => {
        const side = (isNew ?? run.patched('provider')) ? 'new' : 'old'
        return effect(`charge-${side}`).catch(() => effect(`refund-${side}`))
      }
    const { result, run } = await begin(refunding(false), 'charge-old')
    await crashTo(refunding())
    await fabric.settle(run.cancel())
    await expect(result()).rejects.toMatchObject({ code: 'job_cancelled' })
    expect(effects).toEqual(['charge-old', 'refund-old'])
  })
})

describe('patched is true', () => {
  it('in the retry of a run whose function had thrown at that place', async () => {
    const { begin, deploy, fabric } = await deployment()
    const { result, run } = await begin((_, effect) => effect('a').then(() => JSON.parse('{')))
    await deploy((run, effect) => effect('a').then(() => run.patched('fix')))
    await fabric.settle(run.retry())
    expect(await result()).toBe(true)
  })

  it('in the next generation of a run that was retried', async () => {
    const { begin, deploy, fabric } = await deployment()
    const { result, run } = await begin((run) => run.waitFor('go'))
    await fabric.settle(run.cancel('enough', { force: true }))
    await deploy((run, _, input) => (input ? run.patched('fix') : run.continueAsNew(1)))
    await fabric.settle(run.retry())
    expect(await result()).toBe(true)
  })

  it('after a step that has had steps inside it', async () => {
    const { begin, deploy } = await deployment()
    const nested: Version = (run, effect) =>
      Promise.all([run.step('outer', () => effect('a').then(() => effect('b'))), run.waitFor('go')])
    const { go, result } = await begin(nested)
    await deploy(async (...args) => (await nested(...args)) && args[0].patched('later'))
    await go()
    expect(await result()).toBe(true)
  })
})

describe('a deploy without patched', () => {
  it('runs a renamed step again, and warns of that', async () => {
    const { begin, deploy, effects, logged } = await deployment()
    const { go } = await begin(OLD)
    await deploy(CLEANED)
    await go()
    expect(effects).toEqual(['reserve', 'charge-old', 'charge-new', 'ship'])
    expect(logged("'charge-new' in place of the stored step 'charge-old'")).toHaveLength(1)
  })

  it('inserts and removes steps without a warning', async () => {
    const { begin, deploy, effects, logged } = await deployment()
    const { go } = await begin(OLD)
    await deploy(async (run, effect) => {
      for (const name of ['check', 'reserve']) await effect(name)
      await run.waitFor('go')
    })
    await go()
    expect([effects, logged('order')]).toEqual([['reserve', 'charge-old', 'check'], []])
  })
})

describe('a change that concerns the work of a step', () => {
  let outerAttempts = 0
  const retried = (run: RunContext, work: (attempt: number) => Promise<unknown>) =>
    run.step(
      'pay',
      async ({ attempt }) => {
        outerAttempts++
        await work(attempt)
        if (attempt === 1) throw new Error('once')
      },
      { retryDelayMs: 5_000 },
    )
  const pairs: Record<string, readonly [old: Version, changed: Version]> = {
    'is first asked for inside a step': [
      (run, effect) => run.step('quote', () => 1).then(() => effect('old')),
      async (run, effect) => {
        await run.step('quote', () => run.patched('v2'))
        await effect(run.patched('v2') ? 'new' : 'old')
        await run.sleep('rest', 5_000)
      },
    ],
    'chooses an inner step': [
      (run, effect) => retried(run, () => effect('old')),
      (run, effect) => {
        const name = run.patched('v2') ? 'new' : 'old'
        return retried(run, () => effect(name))
      },
    ],
    'is asked for directly before an inner step': [
      (run, effect) => retried(run, () => effect('old')),
      (run, effect) => retried(run, () => effect(run.patched('v2') ? 'new' : 'old')),
    ],
  }

  it.each(Object.entries(pairs))('survives a rollback if it %s', async (_, [old, changed]) => {
    const { begin, deploy, effects, fabric } = await deployment()
    const { result, state } = await begin(changed)
    await deploy(old)
    outerAttempts = 0
    await fabric.advance(60_000)
    expect([await state(), effects]).toEqual(['suspended', ['new']])
    expect(outerAttempts).toBeLessThanOrEqual(1)
    await deploy(changed)
    await result()
    expect(effects).toEqual(['new'])
  })

  it('warns of a cleanup inside a step that has been cancelled', async () => {
    const { begin, effects, fabric, logged } = await deployment()
    const { run, state } = await begin((run, effect) =>
      run.step('pay', () => run.waitFor('go').catch(() => effect('refund'))),
    )
    await fabric.settle(run.cancel())
    await fabric.advance(10_000)
    expect([await state(), effects]).toEqual(['cancelled', []])
    expect(logged("begin it outside of 'pay'")).toHaveLength(1)
  })

  /** Only the names of inner steps and of the cleanup tell the sides apart. */
  const hidden =
    (isNew?: boolean, suffix = (_attempt: number) => ''): Version =>
    async (run, effect) => {
      const side = (isNew ?? run.patched('v2')) ? 'new' : 'old'
      await run.waitFor('go')
      try {
        await retried(run, (attempt) => effect(`charge-${side}${suffix(attempt)}`))
        await run.waitFor('go', { step: 'again' })
      } catch (error) {
        await effect(`refund-${side}`)
        throw error
      }
      await effect(`settle-${side}`)
    }

  it('stays on the side of an inner step that was stored during a rollback', async () => {
    const { begin, deploy, effects, fabric, logged } = await deployment()
    const { go, result } = await begin(hidden())
    await deploy(hidden(false))
    await go()
    await deploy(hidden())
    await fabric.advance(10_000)
    await go()
    await result()
    expect([effects, logged('v2')]).toEqual([['charge-old', 'settle-old'], []])
  })

  it('ends a run whose inner steps fit neither side, because each attempt has its own', async () => {
    const { begin, deploy, fabric, logged } = await deployment()
    const { go, result } = await begin(hidden(undefined, String))
    await deploy(hidden(true, String))
    await go()
    await deploy(hidden(undefined, String))
    await fabric.advance(10_000)
    await go()
    await result()
    expect(logged('may repeat an effect')).toHaveLength(1)
  })

  it('lets a new worker begin other inner steps on its way to the call', async () => {
    const { begin, deploy, effects } = await deployment()
    const version: Version = (run, effect) =>
      retried(run, async (attempt) => {
        await effect(`call-${attempt}`)
        if (run.patched('v2')) await effect('audit')
      })
    const { result } = await begin(version)
    await deploy(version)
    await result(15_000)
    expect(effects).toEqual(['call-1', 'audit', 'call-2'])
  })

  it('holds up no new worker once the step that has asked for it has ended', async () => {
    const { begin, deploy, logged } = await deployment()
    const version: Version = async (run, effect) => {
      await run.step('outer', () => run.patched('v2') && effect('inner'))
      await run.waitFor('go')
      await effect('last')
    }
    const { go, state } = await begin(version)
    await deploy(version)
    await go()
    expect(await state()).toBe('completed')
    expect(logged('v2')).toEqual([expect.stringContaining('Call it before the step too')])
  })

  describe.each([
    ['is cancelled before its outer step is tried again', 1_000, 'refund'],
    ['is cancelled after its outer step', 10_000, 'refund'],
    ['goes on after its outer step', 10_000, 'settle'],
  ])('if a run %s', (_, ms, last) => {
    async function meet(writer: Version, ...readers: Version[]) {
      const world = await deployment()
      const { go, run, state } = await world.begin(hidden())
      await world.deploy(writer)
      await go(ms)
      await world.deploy(readers[0] as Version)
      await (last === 'refund' ? world.fabric.settle(run.cancel()) : go(0))
      await world.fabric.advance(1_000)
      if (readers[1]) await world.deploy(readers[1])
      await world.fabric.advance(10_000)
      expect(await state()).toBe(last === 'refund' ? 'cancelled' : 'completed')
      return [world.effects, world.logged('may repeat an effect').length]
    }

    it('a worker that cannot see the side first leaves it to the others', async () => {
      expect(await meet(hidden(), hidden(false), hidden())).toEqual([
        ['charge-new', `${last}-new`],
        0,
      ])
      expect(await meet(hidden(false), hidden(), hidden(false))).toEqual([
        ['charge-old', `${last}-old`],
        0,
      ])
    })

    it('such a worker warns if it has to go on', async () => {
      expect(await meet(hidden(), hidden(true))).toEqual([['charge-new', `${last}-new`], 1])
      expect(await meet(hidden(true), hidden())).toEqual([['charge-new', `${last}-new`], 1])
    })
  })
})
