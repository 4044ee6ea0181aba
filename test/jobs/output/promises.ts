/** What the output of jobs and runs promises on every storage. */
import { expect, it, vi } from 'vitest'
import { z } from 'zod'
import {
  connect,
  defineContract,
  type Job,
  type Node,
  type QueuedMessage,
} from '../../../src/index.ts'
import {
  connectForEachTest,
  define,
  fail,
  sender,
  suspended,
  uniqueName,
  worker,
} from '../workflows/flows.ts'
import { all, collect, next, rest, shown } from './events.ts'

const aborted = (signal: AbortSignal) =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))

async function submit(handle: (job: QueuedMessage) => unknown, options = {}): Promise<Job> {
  const queue = uniqueName('writer')
  await worker.declareQueue(queue, options)
  worker.consume(queue, handle, { retryDelaySeconds: 0, onError() {} })
  return sender.submit(queue, null)
}

export function outputPromises(nodes: () => readonly [Node, Node]): void {
  connectForEachTest(nodes)

  it('takes back a failed attempt from a live reader, and hides it from a later one', async () => {
    const seen = Promise.withResolvers<void>()
    const job = await submit(async ({ attempt, output }) => {
      await output.write(`try ${attempt}`)
      await seen.promise
      if (attempt === 1) fail('broken')
    })
    const live = job.output()
    expect(await next(live)).toBe('try 1')
    seen.resolve()
    expect(await rest(live)).toEqual(['(rewind)', 'try 2', '(completed)'])
    expect(await all(job)).toEqual(['try 2', '(completed)'])
  })

  it('takes back the output of a run whose fork takes its place', async () => {
    let tries = 0
    const flow = await define(async (run) => {
      await run.step('write', ({ output }) => output.write(`try ${++tries}`))
      await run.waitFor('go')
    })
    const run = await flow.start()
    const live = run.output()
    expect(await next(live)).toBe('try 1')
    for await (const { state } of run.watch()) if (state === 'suspended') break
    await worker.workflows.fork(flow.name, run.id, { from: 'write', replace: true })
    await run.signal('go', null)
    expect(await rest(live)).toEqual(['(rewind)', 'try 2', '(completed)'])
  })

  it('follows an id before its first run, and tells each later run from an equal one', async () => {
    const flow = await define((run) => run.waitFor('go'))
    const handle = sender.workflows.get(flow.name, 'ada')
    const statuses = handle.watch({ pastEnd: true })
    expect((await statuses.next()).value.state).toBe('unknown')
    for (const value of [1, 2, 3]) {
      await worker.workflows.startOrSignal(flow.name, null, { id: 'ada', signal: 'go', value })
      expect(await handle.result()).toBe(value)
      while ((await statuses.next()).value.result !== value);
    }
    await statuses.return?.()
  })

  it('keeps a poll waiting past the end of a job, until an equal run has ended', async () => {
    const flow = await define((run) => run.waitFor('go'))
    const runOnce = async () => {
      await (
        await worker.workflows.startOrSignal(flow.name, null, { id: 'a', signal: 'go', value: 1 })
      ).result()
    }
    const poll = async (wait_seconds: number, version = '') => {
      const versions = { a: `past ${version}` }
      const kwargs = { queue_name: flow.queue, job_ids: ['a'], wait_seconds, versions }
      return ((await sender.callWith({ kwargs }, 'queue_job_status')) as { version: string }[])[0]
    }
    for (const _ of ['unknown', 'completed']) {
      const { version } = (await poll(0)) ?? {}
      expect([await poll(0, version), await poll(0.05, version)]).toEqual([undefined, undefined])
      await runOnce()
      expect(await poll(20, version)).toMatchObject({ state: 'completed' })
    }
  })

  it('gives the end of a job the same version in a poll and in a later read', async () => {
    const done = Promise.withResolvers<void>()
    const job = await submit(() => done.promise)
    for await (const { state } of job.watch()) if (state === 'running') break
    const ask = async (more = {}) => {
      const kwargs = { queue_name: job.queue, job_ids: [job.id], ...more }
      return ((await sender.callWith({ kwargs }, 'queue_job_status')) as { version: string }[])[0]
        ?.version
    }
    const polled = ask({ wait_seconds: 20, versions: { [job.id]: await ask() } })
    await ask().then(() => done.resolve())
    expect(await polled).toBe(await ask())
  })

  it('resumes after each offset, and writes nothing in a replay', async () => {
    const flow = await define(async (run) => {
      await run.step('ask', ({ output }) => void ['a', 'b'].map(output.write))
      await run.waitFor('go')
      await run.step('answer', ({ output }) => output.write('c'))
    })
    const run = await flow.start()
    await suspended(run)
    await run.signal('go', null)
    const events = await collect(run.output())
    expect(events.map(shown)).toEqual(['a', 'b', 'c', '(completed)'])
    for (const [at, { offset }] of events.entries())
      expect(await all(run, offset)).toEqual(events.slice(Math.min(3, at + 1)).map(shown))
    for (const foreign of [7, 9e15, Number(events[0]?.offset) + 5_000_000])
      expect(await all(run, foreign)).toEqual(['(rewind)', ...events.map(shown)])
  })

  it('keeps the text of a cancelled step before that of its cleanup', async () => {
    const flow = await define((run) =>
      run
        .step('reply', ({ output, signal }) => output.write('Hel').then(() => aborted(signal)))
        .finally(() => run.step('note', ({ output }) => output.write('[stopped]'))),
    )
    const run = await flow.start()
    const live = run.output()
    expect(await next(live)).toBe('Hel')
    await run.cancel('enough')
    expect((await collect(live)).at(-1)).toMatchObject({ type: 'end', error: 'enough' })
    expect(await all(run)).toEqual(['Hel', '[stopped]', '(cancelled)'])
  })

  it('keeps the stored text of a cancelled job until it is retried', async () => {
    const long = 'x'.repeat(90_000)
    const stored = Promise.withResolvers<void>()
    let tries = 0
    const job = await submit(async ({ output, signal }) => {
      if (++tries > 1) return
      // The second write waits for the storage.
      for (const chunk of [long, long]) await output.write(chunk)
      stored.resolve()
      await aborted(signal)
    })
    await stored.promise
    // Each look at the clock gives another millisecond, as it does now and then on its own.
    const { now } = Date
    let looks = 0
    const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + looks++)
    await job.cancel().finally(() => clock.mockRestore())
    expect(await all(job)).toEqual([long, long, '(cancelled)'])
    await job.retry()
    expect(await all(job)).toEqual(['(completed)'])
  })

  it.each(['returns', 'writes'])(
    'ignores a cancelled handler that %s during the retry',
    async (act) => {
      const gates = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      let tries = 0
      const queue = uniqueName('retried')
      await worker.declareQueue(queue)
      const handle = async ({ output, reportProgress }: QueuedMessage) => {
        const own = ++tries
        if (own === 2) await output.write('new')
        await gates[own - 1]?.promise
        if (own === 1) reportProgress('stale')
        if (own === 2 || act === 'writes') await output.write(own)
        return own
      }
      const consumer = worker.consume(queue, handle, { concurrency: 2 })
      const job = await sender.submit(queue, null)
      await vi.waitUntil(() => tries === 1, { timeout: 20_000 })
      await job.cancel()
      await job.retry()
      await job.output().next()
      gates[0]?.resolve()
      await vi.waitUntil(() => consumer.running === 1, { timeout: 20_000 })
      expect((await job.status()).progress).not.toBe('stale')
      gates[1]?.resolve()
      expect([await job.result(), await all(job)]).toEqual([2, ['new', 2, '(completed)']])
    },
  )

  it('fails only the job of a batch whose chunk was refused', async () => {
    const queue = uniqueName('batched')
    await worker.declareQueue(queue)
    const jobs = [await sender.submit(queue, 100_000), await sender.submit(queue, 1)]
    const handle = (batch: QueuedMessage<number>[]) =>
      Promise.all(batch.map(({ output, payload }) => output.write('x'.repeat(payload)))).then(
        () => {},
      )
    worker.consumeBatch(queue, handle, { size: 2, retryDelaySeconds: 0, onError() {} })
    await Promise.allSettled(jobs.map((job) => job.result()))
    expect(await Promise.all(jobs.map((job) => all(job)))).toEqual([
      ['(failed)'],
      ['x', '(completed)'],
    ])
  })

  it('keeps the chunks of a delivery that has been extended', async () => {
    const asked = vi.spyOn(worker, 'callWith')
    const extensions = () => asked.mock.calls.filter(([, fun]) => fun === 'queue_extend').length
    const job = await submit(
      async ({ output }) => {
        await output.write('before')
        await vi.waitUntil(() => extensions() > 1, { timeout: 20_000 })
        await output.write('after')
      },
      { defaultVisibilityTimeoutSeconds: 1.7 },
    )
    await job.result()
    expect(await all(job)).toEqual(['before', 'after', '(completed)'])
  })

  it('carries any JSON value unchanged', async () => {
    const chunks = ['', 'a\nb\r\0\u2028"\\', '\ud83d', '\ude00', null, 0, 2n ** 60n, { a: ['1 2'] }]
    const job = await submit(({ output }) => void chunks.map(output.write))
    await job.result()
    expect(await all(job)).toEqual([...chunks, '(completed)'])
  })

  it.each([
    ['too large a chunk', ['x'.repeat(100_000)], 'the limit is 100000: split it'],
    ['too much in total', Array(60).fill('€'.repeat(99_000)), 'limit of 16000000 bytes'],
  ])('fails without a retry for %s, even if the error is caught', async (_, chunks, text) => {
    let tries = 0
    const write = async ({ output }: Pick<QueuedMessage, 'output'>) => {
      tries++
      for (const chunk of ['a', ...chunks, 'b']) await output.write(chunk).catch(() => {})
    }
    const flow = await define((run) => run.step('reply', write))
    for (const job of [await submit(write), await flow.start()]) {
      await expect(job.result()).rejects.toThrow(text)
      expect(await all(job)).toEqual(['(failed)'])
    }
    expect(tries).toBe(2)
  })

  it('refuses the chunks of an attempt that has timed out', async () => {
    const writes: ((chunk: unknown) => Promise<void>)[] = []
    const flow = await define((run) =>
      run.step(
        'reply',
        async ({ attempt, output, signal }) => {
          writes.push(output.write)
          await output.write(attempt)
          if (attempt === 1) await aborted(signal)
          return writes[0]?.('late').catch((error) => error.name)
        },
        { timeoutMs: 50, retryDelayMs: 0 },
      ),
    )
    const run = await flow.start()
    expect(await run.result()).toBe('DeliveryEndedError')
    expect(await all(run)).toEqual([2, '(completed)'])
  })

  it('is checked, stripped and decoded by the contract', async () => {
    const output = z.object({ at: z.date() })
    const contract = defineContract({
      richValues: true,
      workflows: { typed: { input: z.any(), output } },
    })
    await using client = await connect({ url: nodes()[0].url, contract })
    const options = { steps: { retries: 0 }, onError() {} }
    client.workflow(
      'typed',
      (run, chunk) => run.step('s', (step) => step.output.write(chunk)),
      options,
    )
    const valid = await client.workflows.start('typed', { at: new Date(7), secret: 1 })
    expect(await all(valid)).toEqual([{ at: new Date(7) }, '(completed)'])
    const invalid = await client.workflows.start('typed', { at: 7 })
    await expect(invalid.result()).rejects.toThrow('output of workflow.typed')
  })

  it('ends a reader that is aborted, or whose job is unknown or removed', async () => {
    const queue = uniqueName('idle')
    await sender.declareQueue(queue)
    const job = await sender.submit(queue, null)
    await expect(all(sender.job(queue, 'other'))).rejects.toMatchObject({ code: 'job_not_found' })
    expect(() => job.output({ after: '7' as never })).toThrow('the offset of an event')
    const stop = new AbortController()
    const [first, second] = [job.output({ signal: stop.signal }).next(), all(job)]
    stop.abort(new Error('left'))
    await expect(first).rejects.toThrow('left')
    await sender.queues.purge(queue)
    expect(await second).toEqual(['(removed)'])
  })
}
