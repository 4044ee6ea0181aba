/** Tests when the work of a step begins, beside the function and beside other work. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { defineContract, type RunContext } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { STORED, setUp } from './sim-world.ts'

const QUIET = { onError() {} } as const
const fail = () => Promise.reject(new Error('broken'))

describe('the first attempt of a step', () => {
  const before = {
    nothing: async () => {},
    step: (run: RunContext) => run.step('first', () => 1),
    'short sleep': (run: RunContext) => run.sleep('first', 10),
    'other work': (_: RunContext, pause: (ms: number) => unknown) => pause(5),
    suspension: (run: RunContext) => run.sleep('first', 5_000),
  }

  it.each(Object.keys(before))('sees the variables of its call, after %s', async (name) => {
    const { fabric, node, pause, start } = await setUp(STORED, 1)
    const define = async (run: RunContext) => {
      await before[name as keyof typeof before](run, pause)
      const sent: Promise<number[]>[] = []
      let batch: number[] = []
      for (const item of [1, 2, 3]) {
        batch.push(item)
        sent.push(run.step(`send-${item}`, () => [...batch]))
        batch = []
      }
      return Promise.all(sent)
    }
    node.workflow('batches', define)
    expect(await fabric.settle((await start('batches')).result())).toEqual([[1], [2], [3]])
  })
})

describe('a step of a race', () => {
  it('does not begin if a signal has already decided the race', async () => {
    const { fabric, node, start } = await setUp()
    const ran: string[] = []
    node.workflow('stopped', async (run) => {
      await run.sleep('collect', 1_000)
      return run.race({
        done: (run) => run.step('charge', () => ran.push('charge')),
        stopped: (run) => run.waitFor('stop'),
      })
    })
    const run = await start('stopped')
    await fabric.settle(run.signal('stop', 1))
    expect([await fabric.settle(run.result()), ran]).toEqual([{ name: 'stopped', value: 1 }, []])
  })
})

describe('a cleanup', () => {
  async function cancelled(define: (run: RunContext, work: (name: string) => unknown) => unknown) {
    const { fabric, node, pause, start } = await setUp()
    const events: string[] = []
    const work = (name: string) => pause(name === 'slow' ? 2_500 : 0).then(() => events.push(name))
    node.workflow('book', (run) => define(run, work), QUIET)
    const run = await start('book')
    await fabric.advance(500)
    await fabric.settle(run.cancel('no'))
    await expect(fabric.settle(run.result())).rejects.toMatchObject({ code: 'job_cancelled' })
    return events
  }

  it('has its whole time limit after the aborted work has ended', async () => {
    const events = await cancelled((run, work) =>
      Promise.all([run.waitFor('go'), run.step('slow', () => work('slow'))]).finally(() =>
        run.race({
          done: (run) => run.step('release', () => work('release')),
          late: (run) => run.sleep('patience', 1_000),
        }),
      ),
    )
    expect(events).toEqual(['slow', 'release'])
  })

  it('waits for the loser of a race that was aborted before', async () => {
    const events = await cancelled((run, work) => {
      const race = run.race({
        lost: (run) => run.step('slow', () => work('slow')),
        won: (run) => run.sleep('win', 100),
      })
      const release = () => run.step('release', () => work('release'))
      return Promise.all([run.waitFor('go'), race]).finally(release)
    })
    expect(events).toEqual(['slow', 'release'])
  })

  it('does not hold back a shield that had begun before', async () => {
    const events = await cancelled((run, work) =>
      Promise.all([
        run.step('slow', () => work('slow')),
        run.shield((run) =>
          run.sleep('a', 1_000).then(() => run.step('b', () => work('shielded'))),
        ),
      ]),
    )
    expect(events).toEqual(['shielded', 'slow'])
  })

  it('goes on in a shield that is between two steps when the function ends', async () => {
    const events = await cancelled((run, work) =>
      Promise.all([
        run.waitFor('go'),
        run.shield(async (run) => {
          await work('slow')
          await run.step('release', () => work('release'))
        }),
      ]).finally(() => {}),
    )
    expect(events.at(-1)).toBe('release')
  })

  it('does not keep its run by a race of waits that it has left', async () => {
    const events = await cancelled((run, work) =>
      run.waitFor('go').finally(async () => {
        const answer = run.race({ a: (run) => run.waitFor('a'), b: (run) => run.waitFor('b') })
        await Promise.race([answer, run.sleep('patience', 1_000)])
        await run.step('release', () => work('release'))
      }),
    )
    expect(events).toEqual(['release'])
  })

  it('begins when all aborted work has ended, although a wait rejects at once', async () => {
    const events = await cancelled((run, work) =>
      Promise.all([run.waitFor('go'), run.step('slow', () => work('slow'))]).finally(() =>
        run.shield((run) => run.step('release', () => work('release'))),
      ),
    )
    expect(events).toEqual(['slow', 'release'])
  })

  it('begins when the attempt that has timed out has ended', async () => {
    const { fabric, node, pause, start } = await setUp()
    const events: string[] = []
    const charge = () => pause(1_500).then(() => events.push('charged'))
    node.workflow('pay', (run) =>
      run
        .step('charge', charge, { timeoutMs: 1_000, retries: 0 })
        .catch(() => run.step('refund', () => events.push('refunded'))),
    )
    await fabric.settle((await start('pay')).result())
    expect(events).toEqual(['charged', 'refunded'])
  })

  const leavesWait = async (run: RunContext) => {
    try {
      await run.waitFor('go')
    } finally {
      await Promise.race([run.waitFor('ack'), run.sleep('patience', 1_000)])
    }
  }

  it('does not keep its run by a wait that it has left', async () => {
    const { fabric, node, start } = await setUp()
    node.workflow('left', leavesWait, QUIET)
    const run = await start('left')
    await fabric.advance(500)
    await fabric.settle(run.cancel('no'))
    await expect(fabric.settle(run.result())).rejects.toMatchObject({ code: 'job_cancelled' })
  })

  it('does not keep its race by such a wait', async () => {
    const { fabric, node, start } = await setUp()
    node.workflow('left', (run) => run.race({ leavesWait, won: (run) => run.sleep('win', 200) }))
    expect(await fabric.settle((await start('left')).result())).toMatchObject({ name: 'won' })
  })

  it('goes on after a retry, even if another cleanup has gone on since it failed', async () => {
    const { fabric, node, start } = await setUp()
    let isBroken = true
    const define = async (run: RunContext) => {
      await run.waitFor('go').catch(() => {})
      const other = run.sleep('pause', 500).then(() => run.step('notify', () => {}))
      await run.step('release', () => isBroken && fail(), { retries: 0 }).finally(() => other)
    }
    node.workflow('twice', define, QUIET)
    const run = await start('twice')
    await fabric.advance(500)
    await fabric.settle(run.cancel('no'))
    await expect(fabric.settle(run.result())).rejects.toMatchObject({ code: 'job_failed' })
    isBroken = false
    expect(await fabric.settle(run.retry())).toBe(true)
  })

  it('frees its worker after a forced cancellation, even if its step is stuck', async () => {
    const { fabric, node, start } = await setUp()
    const define = (run: RunContext, isStuck: boolean) =>
      isStuck
        ? run.waitFor('go').finally(() => run.step('release', () => new Promise(() => {})))
        : 'done'
    node.workflow('stuck', define, { ...QUIET, concurrency: 1 })
    const run = await start('stuck', true)
    for (const force of [false, true]) {
      await fabric.advance(1_000)
      await fabric.settle(run.cancel('no', { force }))
    }
    expect(await fabric.settle((await start('stuck', false)).result())).toBe('done')
  })
})

describe('a cancellation', () => {
  it.each<[string, (run: RunContext) => unknown]>([
    ['Promise.any', (run) => Promise.any([run.waitFor('a'), run.waitFor('b')])],
    ['a detached job without room', (run) => run.job('mail', 'full', 2, { detached: true })],
  ])('ends a run that waits for %s', async (_, define) => {
    const { fabric, node, start } = await setUp()
    await fabric.settle(node.declareQueue('full', { maxSize: 1 }))
    await fabric.settle(node.send('full', 1))
    node.workflow('waits', define, QUIET)
    const run = await start('waits')
    await fabric.advance(500)
    await fabric.settle(run.cancel('no'))
    await expect(fabric.settle(run.result())).rejects.toMatchObject({ code: 'job_cancelled' })
  })
})

describe('a branch that awaits a step of the run', () => {
  it('does not keep a run that has failed', async () => {
    const { fabric, node, start } = await setUp()
    const define = (run: RunContext) => {
      const outer = run.waitFor('go')
      return Promise.all([run.shield((_) => outer), run.step('fail', fail, { retries: 0 })])
    }
    node.workflow('outer', define, { onError() {} })
    await expect(fabric.settle((await start('outer')).result())).rejects.toThrow('broken')
  })

  it('is reported if it asks for a step after its race', async () => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow('late', async (run) => {
      const quote = run.sleep('quote', 50)
      await run.race({ late: (run) => quote.then(() => run.step('buy', fail)), won: () => 1 })
      await run.sleep('rest', 1_000)
      await run.shield(() => {})
    })
    await fabric.settle((await start('late')).result())
    expect(warnings().filter((text) => /after its race|own argument/.test(text))).toHaveLength(2)
  })
})

describe('signals', () => {
  it('go to many parallel waits in their order', async () => {
    const { fabric, node, start } = await setUp()
    const votes = Array.from({ length: 300 }, (_, at) => at)
    node.workflow('poll', async (run) => {
      await run.waitFor('count')
      return Promise.all(votes.map((at) => run.waitFor('vote', { step: `vote-${at}` })))
    })
    const run = await start('poll')
    for (const vote of votes) await fabric.settle(run.signal('vote', vote))
    await fabric.settle(run.signal('count', null))
    expect(await fabric.settle(run.result())).toEqual(votes)
  })

  it('of one instant go to the branches of a race in their order', async () => {
    const { fabric, node, start } = await setUp()
    node.workflow('first', async (run) => {
      await run.sleep('collect', 1_000)
      return run.race({ a: (run) => run.waitFor('a'), b: (run) => run.waitFor('b') })
    })
    const run = await start('first')
    await fabric.settle(Promise.all([run.signal('b', 1), run.signal('a', 2)]))
    expect(await fabric.settle(run.result())).toEqual({ name: 'b', value: 1 })
  })

  it('are left by a branch that loses while their schema is asked', async () => {
    const pause = (ms: number) => new Promise<void>((end) => fabric.env(0).timers.after(ms, end))
    const slow = z.string().refine(() => pause(500).then(() => true))
    const contract = defineContract({
      workflows: { ask: { input: z.null(), signals: { answer: slow } } },
    })
    using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const node = fabric.node(0)
    node.workflow('ask', async (run) => {
      const { name } = await run.race({
        asked: (run) => run.waitFor('answer'),
        guessed: (run) => run.step('guess', () => pause(800)),
      })
      return [name, await run.waitFor('answer', { step: 'again', timeoutMs: 5_000 })]
    })
    const run = await fabric.settle(node.workflows.start('ask', null))
    await fabric.settle(run.signal('answer', 'yes'))
    expect(await fabric.settle(run.result())).toEqual(['guessed', 'yes'])
  })
})

describe('the log of a worker', () => {
  it('names the run that has failed', async () => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow('fails', fail)
    const run = await start('fails')
    await expect(fabric.settle(run.result())).rejects.toThrow('broken')
    expect(warnings()).toEqual([`workflow fails failed on run ${run.id}: Error: broken`])
  })

  it('says nothing about waits that the function awaits together', async () => {
    const { fabric, node, start, warnings } = await setUp()
    node.workflow('both', (run) => Promise.all([run.waitFor('a'), run.waitFor('b')]))
    const run = await start('both')
    for (const name of ['a', 'b']) await fabric.settle(run.signal(name, name))
    expect([await fabric.settle(run.result()), warnings()]).toEqual([['a', 'b'], []])
  })
})
