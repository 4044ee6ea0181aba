/** Tests the changes that show in the work of a step, and not in the names of the steps. */
import { describe, expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { sampleOf } from '../../support/sampled.ts'
import { deployment, type Version } from './deployment.ts'

type Release = 'old' | 'patched' | 'cleaned'
type Charge = (run: RunContext, release: Release, did: (side: string) => void) => Promise<unknown>

const isNew = (run: RunContext, release: Release) =>
  release === 'patched' ? run.patched('provider') : release === 'cleaned'

const CHARGES: Record<string, Charge> = {
  'the function of a step': (run, release, did) =>
    run.step('charge', isNew(run, release) ? () => did('new') : () => did('old')),
  'the target of a call': (run, release) =>
    run.call('charge', isNew(run, release) ? 'charge.new' : 'charge.old'),
  'the queue of a job': (run, release) =>
    run.job('charge', isNew(run, release) ? 'charge.new' : 'charge.old', null),
  'a branch inside a step': (run, release, did) => {
    if (release === 'old') return run.step('charge', () => did('old'))
    if (release === 'cleaned') return run.step('charge', () => did('new'))
    return run.step('charge', () => did(run.patched('provider') ? 'new' : 'old'))
  },
}

/** A run has three stages: it begins, charges, and refunds. Each stage can meet another release. */
async function shop(charge: Charge, logLevel: 'INFO' | 'WARNING' = 'WARNING') {
  const world = await deployment(undefined, { logLevel })
  const { effects, fabric, node } = world
  const did = (side: string) => void effects.push(`charge-${side}`)
  for (const side of ['old', 'new']) {
    node.register(`charge.${side}`, () => did(side))
    await fabric.settle(node.declareQueue(`charge.${side}`))
    node.consume(`charge.${side}`, () => did(side))
  }
  await fabric.advance(5_000)
  const version =
    (release: Release): Version =>
    async (run, effect) => {
      // An edit that has nothing to do with the change must not hide the one that has.
      await run.step('greet', release === 'patched' ? () => 'hi' : () => 'hello')
      if (charge !== CHARGES['a branch inside a step']) isNew(run, release)
      await run.waitFor('go')
      await charge(run, release, did)
      await run.waitFor('go', { step: 'again' })
      await effect(isNew(run, release) ? 'refund-new' : 'refund-old')
    }
  return { ...world, version }
}

const sequences = (...releases: Release[]) =>
  releases.flatMap((a) => releases.flatMap((b) => releases.map((c) => [a, b, c] as const)))

describe.each(Object.entries(CHARGES))('paths that differ only in %s', (_, charge) => {
  async function outcomeOf([first, ...later]: readonly [Release, ...Release[]]) {
    const { begin, deploy, effects, logged, version } = await shop(charge)
    const { go, result } = await begin(version(first))
    for (const release of later) {
      await deploy(version(release))
      await go(10_000)
    }
    await result()
    return { effects, warnings: logged('cleanup of the wrong path') }
  }

  const all = [...sequences('old', 'patched'), ...sequences('patched', 'cleaned').slice(1)]
  it.each(sampleOf(all))('match, or else warn, after %s, %s and %s', async (...releases) => {
    const { effects, warnings } = await outcomeOf(releases)
    const [charged, refunded] = effects.map((name) => name.split('-')[1])
    expect(effects).toHaveLength(2)
    const asksInside = charge === CHARGES['a branch inside a step']
    // Code without the call has only one cleanup, and leaves no note that a run is on the new path.
    const hasNote = releases[0] === 'patched' && !asksInside
    if (releases[2] === 'patched' && (releases[1] !== 'cleaned' || hasNote))
      expect(refunded).toBe(charged)
    if (refunded !== charged) expect(warnings).not.toEqual([])
    else if (!asksInside && (releases[1] === 'patched' || !releases.includes('patched')))
      expect(warnings).toEqual([])
  })

  it('leave the cleanup to a new worker while both kinds run', async () => {
    const { add, begin, effects, logged, version } = await shop(charge)
    for (let round = 0; round < 6; round++) {
      const { go, result } = await begin(version('patched'))
      await go()
      await add(version('old'))
      await go()
      await result()
    }
    expect(effects.filter((name) => name === 'refund-new')).toHaveLength(6)
    expect(logged('goes on here')).toEqual([])
  })
})

describe('a worker whose step looks the same on both paths', () => {
  it('says once that it continues runs of a change that it does not ask for', async () => {
    const { begin, deploy, fabric, version } = await shop((run, release, did) => {
      const side = isNew(run, release) ? 'new' : 'old'
      return run.step('charge', () => did(side))
    }, 'INFO')
    const runs = [await begin(version('patched')), await begin(version('patched'))]
    for (const { go } of runs) await go()
    await deploy(version('old'))
    for (const { go } of runs) await go()
    const notices = fabric.records(1).filter(({ message }) => message.includes("'provider'"))
    expect(notices).toHaveLength(1)
  })
})

describe('a deploy that adds a change and edits another step', () => {
  it('keeps an open run on the old path without a warning', async () => {
    const { begin, deploy, effects, logged } = await deployment()
    const { go, result } = await begin(async (run) => {
      await run.step('greet', () => 'hello')
      await run.waitFor('go')
    })
    await deploy(async (run, effect) => {
      const isNew = run.patched('provider')
      await run.step('greet', () => 'good morning')
      await run.waitFor('go')
      await effect(isNew ? 'new' : 'old')
    })
    await go()
    await result(0)
    expect([effects, logged('provider')]).toEqual([['old'], []])
  })
})

describe('an edit of a step that has ended', () => {
  it('does not take an old run to the new path, which has inherited its source', async () => {
    const { begin, deploy, effects } = await deployment()
    const { go, result } = await begin(async (run) => {
      await run.step('charge', () => 'provider')
      await run.waitFor('go')
    })
    await deploy(async (run, effect) => {
      const isNew = run.patched('provider')
      await run.step('charge', isNew ? () => 'provider' : () => 'legacy')
      await run.waitFor('go')
      await effect(isNew ? 'new' : 'old')
    })
    await go()
    await result()
    expect(effects).toEqual(['old'])
  })

  it('leaves later steps to begin at once', async () => {
    const { begin, deploy } = await deployment()
    const paging =
      (greet: () => string): Version =>
      async (run) => {
        run.patched('provider')
        await run.step('greet', greet)
        await run.waitFor('go')
        let page = 0
        const pages: unknown[] = []
        for (; page < 3; page++) pages.push(run.step(`page-${page}`, () => page))
        return Promise.all(pages)
      }
    const { go, result } = await begin(paging(() => 'hello'))
    await deploy(paging(() => 'hi'))
    await go()
    expect(await result()).toEqual([0, 1, 2])
  })
})

describe('a call of patched that a step does not always reach', () => {
  it('is true later for a run that has begun on the new code, even after an edit', async () => {
    const { begin, deploy, effects } = await deployment()
    const { go, result } = await begin(async (run, _, isRare) => {
      await run.step('check', () => Boolean(isRare) && run.patched('provider'))
      await run.waitFor('go')
    })
    await deploy(async (run, effect, isRare) => {
      await run.step('check', () => isRare === true && run.patched('provider'))
      await run.waitFor('go')
      await effect(run.patched('provider') ? 'new' : 'old')
    })
    await go()
    await result()
    expect(effects).toEqual(['new'])
  })
})
