/** The promises about requests to runs, for every kind of storage. */
import { expect, it } from 'vitest'
import { JobNotFoundError, RequestTimeoutError, type RunContext } from '../../../src/index.ts'
import { define, fail, sender, suspended } from './flows.ts'

/** Adds positive numbers in a step, until it gets 0. */
async function tally(run: RunContext, start: number, continues = false): Promise<unknown> {
  for (let [total, round] = [start, 0]; ; round++) {
    const { input, result } = await run.answer(
      'add',
      (n) => run.step(`add-${round}`, () => total + Number(n)),
      { step: `request-${round}`, refuse: (n) => total + Number(n) < 0 && `only ${total} left` },
    )
    total = Number(result)
    if (input === 0) return total
    if (continues) return run.continueAsNew(total)
  }
}

export function requestPromises(): void {
  it('get an answer from steps, and the same one again, also after the end', async () => {
    const run = await (await define(tally)).start(1)
    expect(await run.request('add', 2, { id: 'a' })).toBe(3)
    expect(await run.request('add', 4, { id: 'ab' })).toBe(7)
    expect(await run.request('add', 50, { id: 'a' })).toBe(3)
    expect(await run.request('add', 0)).toBe(7)
    expect(await run.result()).toBe(7)
    expect(await run.request('add', 4, { id: 'ab' })).toBe(7)
    await expect(run.request('add', 1)).rejects.toMatchObject({ code: 'request_unanswered' })
  })

  it('stay refused, also when the run would now accept them, and add no step', async () => {
    const { queue, start } = await define(tally)
    const run = await start(1)
    const refusal = { name: 'RunRequestError', code: 'request_refused', reason: 'only 1 left' }
    await expect(run.request('add', -5, { id: 'a' })).rejects.toMatchObject(refusal)
    await suspended(run)
    expect((await sender.jobs.details(queue, run.id))?.steps).toMatchObject([{ state: 'waiting' }])
    expect(await run.request('add', 10)).toBe(11)
    await suspended(run)
    await expect(run.request('add', -5, { id: 'a' })).rejects.toMatchObject(refusal)
    expect(await run.request('add', 0)).toBe(11)
  })

  it('are carried over to the next generation, which remembers the answers', async () => {
    const run = await (await define((run, total: number) => tally(run, total, true))).start(0)
    const ask = () => Promise.all([...'abcde'].map((id) => run.request('add', 1, { id })))
    const answers = await ask()
    expect(answers.toSorted()).toEqual([1, 2, 3, 4, 5])
    expect(await ask()).toEqual(answers)
    expect(await run.request('add', 0)).toBe(5)
  })

  it.each(['completed', 'failed', 'cancelled'])('end when their run has %s', async (state) => {
    const { start } = await define(async (run) => {
      if ((await run.waitFor('go')) === 'failed') fail('a secret')
    })
    const run = await start()
    const timeout = await run.request('add', 1, { id: 'a', timeoutMs: 50 }).catch((error) => error)
    expect(timeout).toBeInstanceOf(RequestTimeoutError)
    const waiting = run.request('add', 1, { id: 'a' }).catch((error) => error)
    await (state === 'cancelled' ? run.cancel() : run.signal('go', state))
    const reason = `the run has ended as ${state}`
    expect(await waiting).toMatchObject({ code: 'request_unanswered', reason })
  })

  it('fail without the error of their handler, and the run can be retried', async () => {
    let isBroken = true
    const { start } = await define((run) =>
      run.answer('ask', () => run.step('work', () => isBroken && fail('secret'), { retries: 0 })),
    )
    const run = await start()
    const failure = { code: 'request_failed', message: expect.not.stringContaining('secret') }
    await expect(run.request('ask', 1, { id: 'a' })).rejects.toMatchObject(failure)
    await expect(run.result()).rejects.toThrow('secret')
    isBroken = false
    await run.retry()
    expect(await run.result()).toEqual({ input: 1, result: false })
    await expect(run.request('ask', 1, { id: 'a' })).rejects.toMatchObject(failure)
  })

  it('fail if the run continues as new in the middle of their handler', async () => {
    const { start } = await define(async (run, isFirst) => {
      if (!isFirst) return run.waitFor('never')
      await new Promise((taken) => {
        void run.answer('ask', () => {
          taken(null)
          return run.waitFor('never')
        })
      })
      return run.continueAsNew(false)
    })
    const run = await start(true)
    await expect(run.request('ask', 1)).rejects.toMatchObject({ code: 'request_failed' })
    await run.cancel()
  })

  it('fail one by one if refuse is broken, and the wait can time out', async () => {
    const refuse = (n: unknown) => (n === 1 ? fail('broken') : (Promise.resolve() as never))
    const { start } = await define(async (run) => [
      await run.answer('other', () => 1, { timeoutMs: 0 }),
      await run.answer('ask', () => 1, { refuse }),
    ])
    const run = await start()
    for (const n of [1, 2])
      await expect(run.request('ask', n)).rejects.toMatchObject({ code: 'request_failed' })
    expect(await run.cancel()).toBe(true)
  })

  it('do not wait for a run that has been replaced, or that is unknown', async () => {
    const { name, start } = await define((run) => run.waitFor('never'))
    const run = await start(null, 'one')
    await suspended(run)
    const kwargs = { queue_name: run.queue, job_id: run.id, name: 'ask', request_id: 'a' }
    expect(await sender.callWith({ kwargs }, 'queue_job_request')).toEqual({ outcome: 'pending' })
    await run.cancel()
    await sender.workflows.startOrSignal(name, null, { id: 'one', signal: 'other', value: 1 })
    await expect(run.request('ask', 1, { id: 'a' })).rejects.toThrow('has been replaced')
    await expect(run.request('ask', 1, { id: 'a b' })).rejects.toThrow('visible ASCII')
    await expect(run.signal('mpreg-relay/request ask', 1)).rejects.toThrow('reserved')
    const missing = sender.workflows.get(name, 'missing')
    await expect(missing.request('ask', 1)).rejects.toBeInstanceOf(JobNotFoundError)
    await run.cancel()
  })

  it('keep their answer when startOrSignal replaces the run that gave it', async () => {
    const { name, start } = await define((run) => run.answer('ask', (n) => n))
    const run = await start(null, 'one')
    expect(await run.request('ask', 1, { id: 'a' })).toBe(1)
    await run.result()
    await sender.workflows.startOrSignal(name, null, { id: 'one', signal: 'other', value: 1 })
    expect(await run.request('ask', 2, { id: 'a' })).toBe(1)
    expect(await run.request('ask', 3, { id: 'b' })).toBe(3)
  })

  it('are not shown to operators as signals', async () => {
    const { queue, start } = await define((run) => run.answer('ask', () => 1))
    const run = await start()
    await suspended(run)
    const details = await sender.jobs.details(queue, run.id)
    expect(details?.steps).toMatchObject([{ kind: 'wait', request: 'ask' }])
    await run.cancel()
  })
}
