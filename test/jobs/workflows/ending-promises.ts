/**
 * Tests the signals that come as a run ends, and `startOrSignal`, for every kind of queue storage.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, vi } from 'vitest'
import {
  InvalidOptionError,
  type RunContext,
  type RunHandle,
  WorkflowNotFoundError,
} from '../../../src/index.ts'
import { JOB_PLACE_MAX } from '../../../src/jobs/wire/index.ts'
import { define, fail, sender, suspended, uniqueName, worker } from './flows.ts'

const until = (holds: () => unknown) => vi.waitUntil(holds, { timeout: 30_000, interval: 5 })

type Look = (run: RunContext, step: string) => Promise<unknown>

const LOOKS: Record<string, Look> = {
  'a wait without time': (run, step) => run.waitFor('event', { step, timeoutMs: 0 }),
  'an idle timeout and a last look': async (run, step) =>
    (await run.waitFor('event', { step, timeoutMs: 20 })) ??
    run.waitFor('event', { step: `${step} last`, timeoutMs: 0 }),
  'a wait for several signals': async (run, step) =>
    (await run.waitFor(['event', 'other'], { step, timeoutMs: 0 }))?.value,
}

async function drain(run: RunContext, look: Look) {
  const events = [await run.waitFor('event')]
  for (;;) {
    const event = await look(run, `event-${events.length}`)
    if (event === undefined) return events
    events.push(event)
  }
}

const isClosing = (answer: unknown) => (answer as { outcome: string }).outcome === 'closed'

/** Completes after `go`, unless an `event` makes it wait for `end`. */
export async function reopening(run: RunContext) {
  await run.waitFor('go')
  return (await run.waitFor('event', { timeoutMs: 0 })) && run.waitFor('end')
}

/** Makes a run of {@link reopening} close with an unread event, and then calls `send`. */
export async function signalWhileClosed<T>(run: RunHandle, send: () => Promise<T>) {
  const answer = Promise.withResolvers<T>()
  const ask = worker.callWith.bind(worker)
  const spy = vi.spyOn(worker, 'callWith').mockImplementation(async (...call) => {
    if (call[1] !== 'queue_job_close') return ask(...call)
    await run.signal(call[0].kwargs?.signals === JOB_PLACE_MAX ? 'event' : 'other', true)
    const closing = await ask(...call)
    if (!isClosing(closing)) return closing
    spy.mockRestore()
    answer.resolve(send())
    // A correct sender gets no answer yet, so this only gives a wrong one the time to arrive.
    await Promise.race([answer.promise.catch(() => {}), sleep(200)])
    return closing
  })
  await run.signal('go', null)
  return answer.promise
}

export function endingPromises(): void {
  it.each(Object.keys(LOOKS))('reach a run that has just found none with %s', async (kind) => {
    const lastAnswers = new Map<string, Promise<boolean>>()
    const name = uniqueName('digest')
    const digest = async (run: RunContext) => {
      const events = await drain(run, LOOKS[kind] as Look)
      // This stands for a sender whose signal comes at the worst moment.
      if (!lastAnswers.has(run.id))
        lastAnswers.set(run.id, worker.workflows.get(name, run.id).signal('event', 'last'))
      return events
    }
    const ask = worker.callWith.bind(worker)
    // The last signal of one run wins for certain. Those of the others race with their closing.
    vi.spyOn(worker, 'callWith').mockImplementation(async (...call) => {
      const [{ kwargs }, fun] = call
      if (fun === 'queue_job_close' && kwargs?.job_id === 'run-0') await lastAnswers.get('run-0')
      return ask(...call)
    })
    await define(digest, {}, name)
    const rounds = Array.from({ length: 4 }, async (_, round) => {
      const run = await sender.workflows.start(name, null, { id: `run-${round}` })
      const sent: unknown[] = []
      while (sent.length < 4 * round + 1 && (await run.signal('event', sent.length)))
        sent.push(sent.length)
      const seen = (await run.result()) as unknown[]
      if (await lastAnswers.get(run.id)) sent.push('last')
      expect(seen.toSorted()).toEqual(sent.toSorted())
      return seen.includes('last')
    })
    expect(await Promise.all(rounds)).toContain(true)
  })

  it.each(['cancelled', 'failed'])(
    'are refused by a run that is %s, also after its retry',
    async (end) => {
      let isBroken = true
      const { start } = await define(async (run) => {
        await run.waitFor('go')
        await run.step('work', () => isBroken && fail('broken'), { retries: 0 })
        return (await run.waitFor('approval', { timeoutMs: 0 })) ?? 'none'
      })
      const run = await start(null)
      await suspended(run)
      await (end === 'failed' ? run.signal('go', null) : run.cancel('enough', { force: true }))
      await expect(run.result()).rejects.toThrow()
      const approve = () => run.signal('approval', 'Ada', { id: 'one' })
      expect([await approve(), await approve()]).toEqual([false, false])
      isBroken = false
      await run.retry()
      await run.signal('go', null)
      expect(await run.result()).toBe('none')
    },
  )

  it.each([
    ['does not drain', 2],
    ['drains another name', 5],
  ])('do not keep a run from completing that %s', async (_, accepted) => {
    const { name, start } = await define(async (run) => {
      const value = await run.waitFor('go')
      if (accepted > 2) await run.waitFor('event', { timeoutMs: 0 })
      return value
    })
    const run = await start(null)
    const answers: Promise<boolean>[] = []
    let isClosed = false
    const ask = worker.callWith.bind(worker)
    // This stands for senders who are always ahead of the worker.
    vi.spyOn(worker, 'callWith').mockImplementation(async (...call) => {
      if (call[1] !== 'queue_job_close' || answers.length === 20) return ask(...call)
      answers.push(sender.workflows.get(name, run.id).signal('other', null))
      if (!isClosed) await answers.at(-1)
      const answer = await ask(...call)
      isClosed = isClosing(answer)
      return answer
    })
    await run.signal('go', 'done')
    expect(await run.result()).toBe('done')
    expect(await Promise.all(answers)).toEqual([...Array(accepted).fill(true), false])
  })

  it('are not refused by a run that has closed, and then goes on', async () => {
    const { start } = await define(reopening)
    const run = await start(null)
    expect(await signalWhileClosed(run, () => run.signal('end', 'meanwhile'))).toBe(true)
    expect(await run.result()).toBe('meanwhile')
  })

  it('keep their order while they wait for a run that has closed', async () => {
    const numbers = [0, 1, 2, 3, 4, 5]
    const { start } = await define(async (run) => {
      const seen = [await reopening(run)]
      if (seen[0] === undefined) return seen
      for (const at of numbers.slice(1)) seen.push(await run.waitFor('end', { step: `end-${at}` }))
      return seen
    })
    const run = await start(null)
    await signalWhileClosed(run, () =>
      Promise.all(numbers.map((at) => sleep(20 * at).then(() => run.signal('end', at)))),
    )
    expect(await run.result()).toEqual(numbers)
  })

  it('are marked in the details of a run that has not used them', async () => {
    const { queue, start } = await define((run) => run.waitFor('go'))
    const run = await start(null)
    await run.signal('other', null)
    await run.signal('go', null)
    await run.result()
    const { signals = [] } = (await sender.jobs.details(queue, run.id)) ?? {}
    expect(signals.map(({ is_unused, name }) => [name, is_unused])).toEqual([
      ['other', true],
      ['go', undefined],
    ])
  })

  it('start a run with startOrSignal, and a new one with new keys when that has ended', async () => {
    const keys: string[] = []
    const { name } = await define(async (run, input) => {
      const events = [await run.waitFor('event', { timeoutMs: 0 }), await run.waitFor('end')]
      await run.step('send', ({ idempotencyKey }) => keys.push(idempotencyKey))
      return [input, ...events]
    })
    for (const round of [1, 2, 3]) {
      const send = (signal: string) =>
        sender.workflows.startOrSignal(name, `${signal} ${round}`, {
          id: 'ada',
          signal,
          value: round,
        })
      const [first, second] = [await send('event'), await send('end')]
      expect([first.id, first.isNew, second.isNew]).toEqual(['ada', true, false])
      expect(await second.result()).toEqual([`event ${round}`, round, round])
    }
    expect(new Set(keys).size).toBe(3)
  })

  it('lose none of many startOrSignal calls, although each run ends with a step', async () => {
    const sent: unknown[] = []
    const { name } = await define(async (run) => {
      const events = await drain(run, LOOKS['a wait without time'] as Look)
      await run.step('send', () => sent.push(...events))
    })
    const values = Array.from({ length: 60 }, (_, at) => at)
    const sendAll = async (client: typeof sender, own: number[]) => {
      for (const value of own)
        await client.workflows.startOrSignal(name, null, { id: 'ada', signal: 'event', value })
    }
    await Promise.all([sendAll(sender, values.slice(0, 30)), sendAll(worker, values.slice(30))])
    await sender.workflows.get(name, 'ada').result()
    expect(sent.toSorted((a, b) => Number(a) - Number(b))).toEqual(values)
  })

  it('begin a run again with the input of a startOrSignal that came during its last step', async () => {
    const gate = Promise.withResolvers<void>()
    const seen: unknown[] = []
    const { name } = await define(async (run, input) => {
      const event = await run.waitFor('event')
      await run.step('last', () => seen.push([input, event]) && gate.promise)
    })
    const send = (value: string) =>
      sender.workflows.startOrSignal(name, value, { id: 'ada', signal: 'event', value })
    const run = await send('first')
    await until(() => seen.length > 0)
    expect((await send('second')).isNew).toBe(false)
    gate.resolve()
    await run.result()
    expect(seen).toEqual([
      ['first', 'first'],
      ['second', 'second'],
    ])
  })

  it('end a run of startOrSignal whose function takes no signal', async () => {
    const { name } = await define(() => 'deaf')
    const run = await sender.workflows.startOrSignal(name, null, { id: 'a', signal: 'x', value: 1 })
    expect(await run.result()).toBe('deaf')
  })

  it('repeat no run for a startOrSignal whose name its function does not wait for', async () => {
    let charges = 0
    const { name, start } = await define(async (run) => {
      await run.step('charge', () => ++charges)
      return run.waitFor('shipped')
    })
    const run = await start(null, 'a')
    await sender.workflows.startOrSignal(name, null, { id: 'a', signal: 'shiped', value: 1 })
    await run.signal('shipped', 'done')
    expect([await run.result(), charges]).toEqual(['done', 1])
  })

  it('take a repeated startOrSignal once, even after the run has ended', async () => {
    const { name } = await define((run) => run.waitFor('event'))
    const send = (value: number) =>
      sender.workflows.startOrSignal(name, null, {
        id: 'ada',
        signal: 'event',
        value,
        signalId: 'one',
      })
    expect(await (await send(1)).result()).toBe(1)
    const again = await send(2)
    expect([again.isNew, await again.result()]).toEqual([false, 1])
    for (const value of [3, 4, 5]) {
      const options = { id: 'ada', signal: 'event', value, signalId: `id-${value}` }
      await (await sender.workflows.startOrSignal(name, null, options)).result()
    }
    const late = await send(6)
    expect([late.isNew, await late.result()]).toEqual([false, 5])
  })

  it.each([
    ['failed', ['second', 'third', 'next']],
    ['cancelled', ['next']],
  ])('of startOrSignal that a %s run has not taken leave the next with %j', async (end, seen) => {
    const { name } = await define(
      async (run, input) => {
        if (input === 'next') return drain(run, LOOKS['a wait without time'] as Look)
        await run.waitFor('event')
        await run.waitFor('go')
        return fail('broken')
      },
      { onFailed() {} },
    )
    const send = (value: string) =>
      sender.workflows.startOrSignal(name, value, { id: 'ada', signal: 'event', value })
    const run = await send('poison')
    await send('second')
    await run.signal('event', 'only for this run')
    await send('third')
    await (end === 'failed' ? run.signal('go', null) : run.cancel())
    await expect(run.result()).rejects.toThrow()
    expect(await (await send('next')).result()).toEqual(seen)
  })

  it('start the next run from the hook of the one that has failed, and call its hook too', async () => {
    const started: unknown[] = []
    const name = uniqueName('again')
    const send = (value: number) =>
      sender.workflows.startOrSignal(name, value, { id: 'ada', signal: 'event', value })
    await define(
      async (run) => ((await run.waitFor('event')) === 3 ? 'done' : fail('broken')),
      { onFailed: async ({ input }) => started.push((await send(Number(input) + 1)).isNew) },
      name,
    )
    const run = await send(1)
    await vi.waitUntil(() => started.length === 2, { timeout: 20_000 })
    expect([started, await run.result()]).toEqual([[true, true], 'done'])
  })

  it('replace a cancelled run with startOrSignal only after its cleanup and its hook', async () => {
    const events: unknown[] = []
    const { name } = await define(
      async (run) => {
        await run.step('begin', () => events.push('begin'))
        const event = await run.waitFor('event')
        if (event === 'stay')
          await run.waitFor('never').finally(async () => {
            await run.sleep('clean', 150)
            await run.step('cleaned', () => events.push('cleaned'))
          })
        return event
      },
      { onCancelled: () => events.push('hook') },
    )
    const send = (value: string) =>
      sender.workflows.startOrSignal(name, null, { id: 'ada', signal: 'event', value })
    const run = await send('stay')
    await until(() => events.length > 0)
    await suspended(run)
    await run.cancel()
    expect(await (await send('next')).result()).toBe('next')
    expect(events).toEqual(['begin', 'cleaned', 'hook', 'begin'])
  })

  it('do not pass from a cancelled run to the next, even if its cleanup fails', async () => {
    const seen: unknown[] = []
    const { name } = await define(async (run) => {
      const event = await run.waitFor('event')
      await run.step('see', () => seen.push(event))
      if (event === 'stay') await run.waitFor('never').finally(() => fail('no cleanup'))
    })
    const send = (value: string) =>
      sender.workflows.startOrSignal(name, null, { id: 'ada', signal: 'event', value })
    const run = await send('stay')
    await suspended(run)
    await send('unwanted')
    await run.cancel()
    await expect(run.result()).rejects.toThrow('no cleanup')
    await (await send('next')).result()
    expect(seen).toEqual(['stay', 'next'])
  })

  it('cancel each run that startOrSignal has begun under one id', async () => {
    const { name } = await define((run) => run.waitFor('event').then(() => run.waitFor('never')), {
      onCancelled() {},
    })
    for (const value of [1, 2]) {
      const run = await sender.workflows.startOrSignal(name, null, {
        id: 'a',
        signal: 'event',
        value,
      })
      await until(async () => (await sender.jobs.details(run.queue, run.id))?.step_count === 2)
      await run.cancel()
      // A node that took this end for that of the earlier run would report it only after 20 s.
      const result = run.result({ timeoutMs: 15_000 })
      await expect(result).rejects.toMatchObject({ name: 'JobCancelledError' })
    }
  })

  it('refuse a startOrSignal for whose run its key has no room', async () => {
    const { name } = await define((run) => run.waitFor('go'), {
      queue: { maxOpenPerKey: 1, maxSizePerKey: 1 },
    })
    const start = (id: string) => sender.workflows.start(name, null, { id, fairKey: 'k' })
    await suspended(await start('open'))
    await until(async () => (await sender.jobs.details(`workflow.${name}`, 'open'))?.step_count)
    await start('held')
    const send = (id: string) =>
      sender.workflows.startOrSignal(name, null, { id, fairKey: 'k', signal: 'other', value: 1 })
    await expect(send('third')).rejects.toMatchObject({ errorCode: 'key_full' })
    expect((await send('held')).isNew).toBe(false)
  })

  it('put a run of startOrSignal at the end of its line, under the id of its user', async () => {
    const order: string[] = []
    const { name } = await define(
      async (run) => {
        await run.waitFor('go')
        await run.step('done', () => order.push(run.user?.id ?? run.id))
      },
      { queue: { maxOpenPerKey: 1 } },
    )
    const start = (id: string) => sender.workflows.start(name, null, { id, fairKey: 'k' })
    const [first, second] = [await start('first'), await start('second')]
    const options = { id: 'chat', user: 'ada', fairKey: 'k', signal: 'go', value: null }
    const third = await sender.workflows.startOrSignal(name, null, options)
    await until(async () => (await sender.jobs.details(third.queue, third.id))?.slot_holders)
    for (const run of [second, first]) await run.signal('go', null)
    await third.result()
    expect(order).toEqual(['first', 'second', 'ada'])
  })

  it('refuse a startOrSignal that cannot work', async () => {
    const { name } = await define(() => null)
    const send = (options: object, workflow = name) =>
      sender.workflows.startOrSignal(workflow, null, { id: 'a', signal: 's', value: 1, ...options })
    for (const wrong of [{ id: undefined }, { signal: undefined }, { transaction: {} }])
      await expect(send(wrong)).rejects.toThrow(InvalidOptionError)
    await expect(send({ id: 'a b' })).rejects.toThrow('job_id')
    await expect(send({}, 'missing')).rejects.toThrow(WorkflowNotFoundError)
  })
}
