/** Tests races, children, cancellation, hooks and continuations, for every kind of storage. */
import { describe, expect, it, vi } from 'vitest'
import {
  CancelledError,
  type EndedRun,
  JobCancelledError,
  type RunContext,
  type Step,
} from '../../../src/index.ts'
import { define, fail, sender, suspended, uniqueName, worker } from './flows.ts'

const ONCE = { retries: 0 }

export function treePromises(): void {
  describe('races', racePromises)
  describe('children', childPromises)
  describe('cancellation', unwindPromises)
  describe('hooks', hookPromises)
  describe('continuations', continuationPromises)
}

/** Makes the work of a step that runs until its signal aborts. */
function untilAborted(log: string[]) {
  const { promise: begun, resolve } = Promise.withResolvers<void>()
  const work = ({ signal }: Step) =>
    new Promise((_, reject) => {
      signal.addEventListener('abort', () => log.push('aborted') && reject(signal.reason))
      resolve()
    })
  return { begun, work }
}

/** Defines a child that would pay after a signal, and that always cleans up. */
async function defineChild(log: string[]) {
  const { promise: waiting, resolve } = Promise.withResolvers<string>()
  const child = await define(async (run) => {
    try {
      await run.step('begin', () => resolve(run.id))
      await run.waitFor('go')
      return await run.step('pay', () => log.push('child paid') && 'paid')
    } finally {
      await run.step('clean up', () => log.push('child cleaned up'))
    }
  })
  return { name: child.name, waiting: waiting.then((id) => sender.workflows.get(child.name, id)) }
}

function racePromises(): void {
  it('abort the losing step, and go on after its cleanup', async () => {
    const log: string[] = []
    const { begun, work } = untilAborted(log)
    const { start } = await define(async (run) => {
      const winner = await run.race({
        streamed: (branch) =>
          branch.step('stream', work).finally(() => branch.step('close', () => log.push('closed'))),
        stopped: (branch) => branch.waitFor(['stop', 'superseded']),
      })
      await run.step('after', () => log.push('after'))
      await run.sleep('replay', 150)
      return winner
    })
    const run = await start()
    await begun
    await run.signal('superseded', 7)
    expect(await run.result()).toEqual({ name: 'stopped', value: { name: 'superseded', value: 7 } })
    expect(log).toEqual(['aborted', 'closed', 'after'])
  })

  it('leave the signals of the losing waits for later ones', async () => {
    const definition = async (run: RunContext) => {
      const names: string[] = []
      for (const round of [1, 2, 3]) {
        const wait = (name: string) => (branch: RunContext) =>
          branch.waitFor(name, { step: `${name}-${round}` })
        names.push((await run.race({ done: wait('done'), refused: wait('refused') })).name)
      }
      return names
    }
    const { name, start, stop } = await define(definition)
    await stop()
    const run = await start()
    for (const signal of ['refused', 'done', 'refused']) await run.signal(signal, null)
    await define(definition, {}, name)
    expect(await run.result()).toEqual(['refused', 'done', 'refused'])
  })

  it('cancel the job of a loser, but not a detached one', async () => {
    const queue = uniqueName('pages')
    await worker.declareQueue(queue)
    const { start } = await define((run) =>
      run.race({
        tied: (branch) => branch.job('tied', queue, 1),
        detached: (branch) => branch.job('detached', queue, 2, { detached: true }),
        stopped: (branch) => branch.waitFor('stop'),
      }),
    )
    const run = await start()
    await suspended(run)
    await run.signal('stop', null)
    await run.result()
    const { jobs } = await sender.jobs.list(queue)
    expect(jobs.map(({ state }) => state).sort()).toEqual(['cancelled', 'waiting'])
    expect(await sender.queues.peek(queue)).toMatchObject([{ payload: 2 }])
  })

  it("reject with an error of a loser's cleanup", async () => {
    const { start } = await define((run) =>
      run.race({
        slow: (branch) =>
          branch.waitFor('never').finally(() => branch.step('undo', () => fail('stuck'), ONCE)),
        quick: (branch) => branch.step('quick', () => 1),
      }),
    )
    await expect((await start()).result()).rejects.toThrow("step 'undo' failed: stuck")
  })
}

function childPromises(): void {
  it('give their result to the parent, and can be signalled under a chosen id', async () => {
    const child = await defineChild([])
    const { start } = await define((run) => run.child('child', child.name, null, { id: 'kid' }))
    const run = await start()
    expect((await child.waiting).id).toBe('kid')
    await sender.workflows.get(child.name, 'kid').signal('go', null)
    expect(await run.result()).toBe('paid')
  })

  it('are cancelled when their parent fails, and start again when it is retried', async () => {
    const log: string[] = []
    const queue = uniqueName('mails')
    await worker.declareQueue(queue)
    const child = await defineChild(log)
    let isBroken = true
    const check = () => child.waiting.then(() => isBroken && fail('broken'))
    const { start } = await define((run) =>
      Promise.all([
        run.child('child', child.name, null),
        run.job('mail', queue, null, { detached: true }),
        run.step('check', check, ONCE),
      ]),
    )
    const run = await start()
    await expect(run.result()).rejects.toThrow('broken')
    expect(log).toEqual(['child cleaned up'])
    isBroken = false
    await run.retry()
    worker.consume(queue, () => 'sent')
    const children = async () => (await sender.jobs.list(`workflow.${child.name}`)).jobs
    await expect.poll(children).toMatchObject([{ state: 'suspended' }, { state: 'cancelled' }])
    await sender.workflows.get(child.name, `${(await children())[0]?.job_id}`).signal('go', null)
    expect(await run.result()).toEqual(['paid', 'sent', false])
    expect((await sender.jobs.list(queue)).jobs).toHaveLength(1)
  })

  it('that are detached start although the parent returns at once', async () => {
    const child = await defineChild([])
    const { start } = await define(
      (run) => void run.child('child', child.name, null, { detached: true }),
    )
    await (await start()).result()
    const handle = await child.waiting
    await handle.signal('go', null)
    expect(await handle.result()).toBe('paid')
  })
}

function unwindPromises(): void {
  it('aborts the step, reaches the child, and then runs the cleanup', async () => {
    const log: string[] = []
    const child = await defineChild(log)
    const { begun, work } = untilAborted(log)
    const { start } = await define(async (run) => {
      try {
        await run.race({
          streamed: (branch) => branch.step('stream', work),
          researched: (branch) => branch.child('research', child.name, null),
        })
      } catch (error) {
        await run.sleep('replay', 150)
        const seen = `${error instanceof CancelledError} ${run.isCancelled}`
        await run.step('release', () => log.push(`released ${seen}`))
      }
      return 'swallowed'
    })
    const run = await start()
    await Promise.all([begun, child.waiting])
    expect(await run.cancel('the user has left')).toBe(true)
    await expect(run.result()).rejects.toMatchObject({
      code: 'job_cancelled',
      reason: 'the user has left',
    })
    expect(log).toEqual(['aborted', 'child cleaned up', 'released true true'])
    await expect((await child.waiting).result()).rejects.toThrow(JobCancelledError)
    await expect(run.retry()).rejects.toThrow('it has cleaned up after its cancellation')
    expect(await run.cancel()).toBe(false)
  })

  it('begins no further step once it is confirmed', async () => {
    const ran: string[] = []
    const [begun, cancelled] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const { start } = await define(async (run) => {
      await run.step('check', () => begun.resolve() ?? cancelled.promise)
      await run.step('charge', () => ran.push('charge'))
    })
    const run = await start()
    await begun.promise
    await run.cancel()
    cancelled.resolve()
    await expect(run.result()).rejects.toThrow(JobCancelledError)
    expect(ran).toEqual([])
  })

  it('waits for a shield, and does not interrupt it', async () => {
    const log: string[] = []
    const { start } = await define(async (run) => {
      await run.shield(async (shielded) => {
        await shielded.waitFor('go')
        await shielded.step('release', () => log.push('released'))
      })
      await run.step('next', () => log.push('next'))
    })
    const run = await start()
    await suspended(run)
    await run.cancel()
    await suspended(run)
    await run.signal('go', null)
    await expect(run.result()).rejects.toThrow(JobCancelledError)
    expect(log).toEqual(['released'])
  })

  it('fails the run if the cleanup fails, and a retry continues the cleanup', async () => {
    let attempts = 0
    const { start } = await define((run) =>
      run
        .waitFor('go')
        .finally(() => run.step('release', () => ++attempts > 1 || fail('down'), ONCE)),
    )
    const run = await start()
    await suspended(run)
    await run.cancel('no longer needed')
    await expect(run.result()).rejects.toThrow("step 'release' failed: down")
    await run.retry()
    await expect(run.result()).rejects.toThrow('was cancelled: no longer needed')
    expect(attempts).toBe(2)
  })

  it('ends a run that has not begun at once, and a retry then runs it', async () => {
    const definition = (run: RunContext) => run.step('work', () => 'done')
    const { name, start, stop } = await define(definition)
    await stop()
    const run = await start()
    expect(await run.cancel()).toBe(true)
    expect(await run.status()).toMatchObject({ state: 'cancelled' })
    await run.retry()
    await define(definition, {}, name)
    expect(await run.result()).toBe('done')
  })

  it('skips the cleanup with force, but still reaches the children', async () => {
    const log: string[] = []
    const child = await defineChild(log)
    const { start } = await define((run) =>
      run.child('child', child.name, null).finally(() => log.push('parent')),
    )
    const run = await start()
    await Promise.all([child.waiting, suspended(run)])
    await run.cancel('stuck', { force: true })
    expect(await run.status()).toMatchObject({ state: 'cancelled' })
    await expect((await child.waiting).result()).rejects.toThrow(JobCancelledError)
    expect(log).toEqual(['child cleaned up'])
  })
}

function hookPromises(): void {
  it('get the runs that failed or were cancelled while no worker ran', async () => {
    const ended: [string, EndedRun][] = []
    const hooks = {
      onFailed: (run: EndedRun) => ended.push(['failed', run]),
      onCancelled: (run: EndedRun) => ended.push(['cancelled', run]),
    }
    const definition = (run: RunContext, input: string) =>
      input === 'waits'
        ? run.waitFor('go')
        : run.step('one', () => input === 'fine' || fail('torn'), ONCE)
    const { name, start, stop } = await define(definition, hooks)
    const waiting = await start('waits')
    await suspended(waiting)
    await stop()
    await waiting.cancel('enough')
    await start('fine')
    const failing = await start('fails')
    await define(definition, hooks, name)
    await expect.poll(() => ended.length).toBe(2)
    expect(Object.fromEntries(ended)).toMatchObject({
      cancelled: { id: waiting.id, input: 'waits', error: { reason: 'enough' } },
      failed: {
        id: failing.id,
        input: 'fails',
        error: {
          reason: "step 'one' failed: torn",
          cause: { cause: { stack: expect.stringContaining('at fail ') } },
        },
      },
    })
  })
}

function continuationPromises(): void {
  it('keep the id and the unused signals of a run, and drop its steps', async () => {
    const keys: string[] = []
    const definition = async (run: RunContext, sum: number) => {
      const { name, value } = await run.waitFor(['add', 'end'])
      await run.step('note', ({ idempotencyKey }) => keys.push(idempotencyKey))
      return name === 'end' ? sum : run.continueAsNew(sum + Number(value))
    }
    const { name, queue, start, stop } = await define(definition)
    await stop()
    const run = await start(0, 'sum')
    for (const value of [1, 10]) await run.signal('add', value, { id: `${value}` })
    await run.signal('other', null)
    await define(definition, {}, name)
    await expect.poll(() => keys.length).toBe(2)
    await suspended(run)
    // The id of a signal is forgotten at the second continuation after its arrival.
    for (const value of [100, 100, 1]) await run.signal('add', value, { id: `${value}` })
    await run.signal('end', null)
    expect(await run.result()).toBe(112)
    expect(keys).toEqual(['', ' #1', ' #2', ' #3', ' #4'].map((one) => `${name}/sum${one}/note`))
    expect(await worker.jobs.details(queue, 'sum')).toMatchObject({
      step_count: 2,
      signals: [{ name: 'other' }, { name: 'end' }],
    })
  })

  it.each([1, 2])('ignore a late write of the previous generation at place %i', async (late) => {
    const ask = worker.callWith.bind(worker)
    const writes: Parameters<typeof ask>[] = []
    let hasContinued = false
    vi.spyOn(worker, 'callWith').mockImplementation(async (...call) => {
      const [{ kwargs }, fun] = call
      if (fun === 'queue_job_step' && kwargs?.place === late && !hasContinued) writes.push(call)
      // The next delivery has the same worker and attempt, so the queue cannot tell them apart.
      if (fun === 'queue_job_read' && hasContinued)
        for (const write of writes.splice(0)) await ask(...write)
      hasContinued ||= fun === 'queue_job_restart'
      return ask(...call)
    })
    const { start } = await define(async (run, generation: number) => {
      const results: number[] = []
      for (const name of 'abc') results.push(await run.step(name, () => generation))
      return generation === 0 ? run.continueAsNew(1) : results
    })
    expect(await (await start(0)).result()).toEqual([1, 1, 1])
  })

  it('fail a run whose function does not return them', async () => {
    const { start } = await define((run) => void run.continueAsNew(1))
    await expect((await start()).result()).rejects.toThrow('write return run.continueAsNew(input)')
  })
}
