/** Tests the guarantees of jobs, for every kind of queue storage. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import {
  type Client,
  connect,
  type Job,
  JobCancelledError,
  JobExpiredError,
  JobFailedError,
  JobNotFoundError,
  JobRemovedError,
  type Node,
  OperationRefusedError,
  type QueueOptions,
} from '../../../src/index.ts'

const QUIET = { onError() {} }

/**
 * Creates a handler that runs until its job is cancelled. `begun` resolves when the handler has
 * started.
 */
export function hangingHandler() {
  const begun = Promise.withResolvers<void>()
  const aborted = Promise.withResolvers<unknown>()
  function handle({ signal }: { readonly signal: AbortSignal }): Promise<never> {
    begun.resolve()
    return new Promise((_, reject) =>
      signal.addEventListener('abort', () => {
        aborted.resolve(signal.reason)
        reject(signal.reason)
      }),
    )
  }
  return { aborted: aborted.promise, begun: begun.promise, handle }
}

export function failureOf(job: Job): Promise<unknown> {
  return job.result().then(
    (result) => ({ result }),
    (error: unknown) => error,
  )
}

async function progressOf(job: Job): Promise<string[]> {
  const texts: string[] = []
  for await (const text of job.progress()) texts.push(text)
  return texts
}

let queues = 0

/**
 * @param nodes Returns two nodes. The sender connects to the first. The worker connects to the
 *   second, where the queues are created.
 */
export function jobPromises(nodes: () => readonly [Node, Node]): void {
  let sender: Client
  let worker: Client

  async function newQueue(options: QueueOptions = {}, at = worker): Promise<string> {
    const name = `jobs-${++queues}`
    await at.declareQueue(name, { retryBackoffSeconds: 0, ...options })
    return name
  }

  beforeEach(async () => {
    const [first, second] = nodes()
    sender = await connect(first.url)
    worker = await connect(second.url)
  })
  afterEach(async () => {
    await sender.close()
    await worker.close()
  })

  it('gives the result and the progress to the sender, and later to whoever has the id', async () => {
    const queue = await newQueue()
    const job = await sender.submit(queue, { pages: 3 }, { headers: { by: 'ada' } })
    expect(await job.status()).toMatchObject({ state: 'waiting', attempts: 0 })
    const reports = progressOf(job)
    worker.consume<{ pages: number }>(queue, ({ headers, messageId, payload, reportProgress }) => {
      for (let page = 1; page <= payload.pages; page++) reportProgress(`page ${page}`)
      return { headers, messageId }
    })
    const result = { headers: { by: 'ada' }, messageId: job.id }
    expect(await job.result()).toEqual(result)
    expect(await reports).toEqual(['page 1', 'page 2', 'page 3'])
    const later = nodes()[1].job(queue, job.id)
    expect(await later.status()).toMatchObject({ state: 'completed', attempts: 1, result })
    expect(await later.cancel()).toBe(false)
  })

  it('shows progress while the handler runs, and aborts its signal when the job is cancelled', async () => {
    const queue = await newQueue()
    const { aborted, handle } = hangingHandler()
    const errors: unknown[] = []
    const consumer = worker.consume(
      queue,
      (message) => {
        message.reportProgress('begun')
        return handle(message)
      },
      { onError: (error) => errors.push(error) },
    )
    const job = await sender.submit(queue, 1)
    for await (const text of job.progress()) if (text === 'begun') break
    expect(await job.status()).toMatchObject({ state: 'running', progress: 'begun' })
    expect(await job.cancel('wrong customer')).toBe(true)
    expect(await aborted).toBeInstanceOf(JobCancelledError)
    expect(await failureOf(job)).toMatchObject({ code: 'job_cancelled', reason: 'wrong customer' })
    await consumer.stop()
    expect(errors).toEqual([])
    expect((await worker.queues.info(queue)).statistics).toMatchObject({
      current_queue_size: 0,
      current_in_flight_count: 0,
      dead_letters: 0,
    })
  })

  it('removes a waiting job that is cancelled, and takes a known id once', async () => {
    const queue = await newQueue()
    const job = await sender.submit(queue, 1, { messageId: 'once', delaySeconds: 600 })
    expect(await job.cancel()).toBe(true)
    const again = await sender.submit(queue, 2, { messageId: 'once' })
    expect(await failureOf(again)).toBeInstanceOf(JobCancelledError)
    expect(await worker.queues.peek(queue)).toEqual([])
  })

  it('fails with the last error of the handler, and runs again when it is redriven', async () => {
    const queue = await newQueue({ maxRetries: 1 })
    let isBroken = true
    const handle = ({ attempt }: { attempt: number }) =>
      isBroken ? Promise.reject(new Error(`no paper ${attempt}`)) : 'printed'
    worker.consume(queue, handle, QUIET)
    const job = await sender.submit(queue, 1)
    const failure = await failureOf(job)
    expect(failure).toBeInstanceOf(JobFailedError)
    expect(failure).toMatchObject({ reason: 'no paper 2', queue, jobId: job.id })
    isBroken = false
    await sender.queues.redrive(queue)
    expect(await job.result()).toBe('printed')
  })

  it('fails at once when the result is too large to keep', async () => {
    const queue = await newQueue()
    worker.consume(queue, () => 'x'.repeat(250_000), QUIET)
    const job = await sender.submit(queue, 1)
    expect(`${await failureOf(job)}`).toMatch(/has 250002 characters/)
    expect(await job.status()).toMatchObject({ state: 'failed', attempts: 1 })
  })

  it('reports jobs that expired, were replaced or purged or never were, and keeps nothing of messages', async () => {
    const expiring = await sender.submit(await newQueue({ messageTtlSeconds: 0.001 }), 1)
    const queue = await newQueue()
    const replaced = await sender.submit(queue, 0, { replaceKey: 'k' })
    const purged = await sender.submit(queue, 1, { replaceKey: 'k' })
    expect(await failureOf(replaced)).toBeInstanceOf(JobRemovedError)
    const blocked = await sender.submit(queue, 2, { after: [purged] })
    const plain = sender.job(queue, await sender.send(queue, 3))
    expect(await failureOf(plain)).toBeInstanceOf(JobNotFoundError)
    expect(await sender.queues.purge(queue)).toBe(3)
    expect(await failureOf(purged)).toBeInstanceOf(JobRemovedError)
    expect(await failureOf(blocked)).toBeInstanceOf(JobRemovedError)
    expect(await failureOf(expiring)).toBeInstanceOf(JobExpiredError)
  })

  it('runs a job after those of other queues and nodes, with their results, when its sender is gone', async () => {
    const [parts, sums] = [await newQueue({}, sender), await newQueue()]
    const after = [await sender.submit(parts, 2), await sender.submit(parts, 3)]
    const sum = await sender.submit(sums, 10, { after })
    const ids = after.map(({ id }) => ({ queue: parts, id }))
    expect(await sum.status()).toMatchObject({ state: 'blocked', waitsFor: ids })
    expect(await worker.call('queue_info', sums)).toMatchObject({
      statistics: { current_queue_size: 0 },
      jobs: { blocked: 1, waits: [{ job_id: sum.id, waits_for: { length: 2 } }] },
    })
    await sender.close()
    worker.consume(sums, ({ payload, results }) => [payload, results])
    worker.consume<number>(parts, ({ payload }) => payload ** 2)
    expect(await worker.job(sums, sum.id).result()).toEqual([10, [4, 9]])
  })

  it('fails the jobs that wait for a cancelled one, and names it', async () => {
    const queue = await newQueue()
    const first = await sender.submit(queue, 1)
    const second = await sender.submit(queue, 2, { after: [first] })
    const third = await sender.submit(queue, 3, { after: [second] })
    const cancelled = await sender.submit(queue, 4, { after: [first] })
    expect(await cancelled.cancel()).toBe(true)
    await first.cancel('out of stock')
    expect(await failureOf(third)).toMatchObject({
      code: 'job_failed',
      reason: `it waited for job ${second.id} of queue ${queue}, which failed: it waited for job ${first.id} of queue ${queue}, which was cancelled: out of stock`,
    })
    expect(await failureOf(cancelled)).toBeInstanceOf(JobCancelledError)
    const after = [{ queue, id: 'typo' }]
    await expect(sender.submit(queue, 5, { after })).rejects.toThrow(OperationRefusedError)
  })

  it('retries a failed job, and the jobs of other queues that failed because of it', async () => {
    const [pages, books] = [await newQueue({ maxRetries: 1 }, sender), await newQueue()]
    const page = await sender.submit(pages, 'one', { orderKey: 'k' })
    const book = await sender.submit(books, 'book', { after: [page] })
    const shelf = await sender.submit(pages, 'shelf', { after: [book] })
    let isBroken = true
    const print = ({ payload }: { payload: unknown }) =>
      isBroken ? Promise.reject(new Error('No paper')) : payload
    worker.consume(pages, print, QUIET)
    worker.consume(books, ({ results }) => results)
    expect(await failureOf(shelf)).toBeInstanceOf(JobFailedError)
    const attempt = {
      worker: expect.stringMatching(/./),
      error: 'No paper',
      ended_at: expect.any(Number),
    }
    expect(await sender.jobs.details(pages, page.id)).toMatchObject({
      state: 'failed',
      key: 'k',
      payload: 'one',
      can_retry: true,
      attempt_log: [
        { ...attempt, attempt: 1 },
        { ...attempt, attempt: 2 },
      ],
      parents: [{ queue_name: books, job_id: book.id }],
    })
    isBroken = false
    expect(await page.retry()).toBe(true)
    expect([await shelf.result(), await book.result()]).toEqual(['shelf', ['one']])
    expect([await page.retry(), await sender.queues.deadLetters(pages)]).toEqual([false, []])
    expect(await worker.jobs.details(pages, page.id)).toMatchObject({
      payload: null,
      result: 'one',
      attempt_log: [attempt, attempt, { attempt: 1, error: null }],
    })
  })

  it('makes a failed parent wait again when its child is redriven', async () => {
    const [pages, books] = [await newQueue({ maxRetries: 0 }, sender), await newQueue()]
    const book = await sender.submit(books, 1, { after: [await sender.submit(pages, 1)] })
    let runs = 0
    worker.consume(pages, () => (++runs === 1 ? Promise.reject(new Error('off')) : 'page'), QUIET)
    expect(await failureOf(book)).toBeInstanceOf(JobFailedError)
    await sender.queues.redrive(pages)
    const bound = Promise.withResolvers()
    worker.consume(books, ({ results }) => bound.resolve(results))
    expect(await bound.promise).toEqual(['page'])
  })

  it('says when a submission did nothing, and retries cancelled and expired jobs', async () => {
    const queue = await newQueue({ enableDeduplication: true })
    const job = await sender.submit(queue, 'first', { messageId: 'once', delaySeconds: 600 })
    await job.cancel()
    const again = await sender.submit(queue, 'second', { messageId: 'once' })
    expect([job.isNew, again.isNew, await again.retry()]).toEqual([true, false, true])
    worker.consume(queue, ({ headers, payload }) => [payload, headers])
    expect(await again.result()).toEqual(['first', {}])
    const expired = await sender.submit(await newQueue({ messageTtlSeconds: 0.001 }), 7)
    await failureOf(expired)
    expect(await sender.jobs.details(expired.queue, expired.id)).toMatchObject({
      payload: 7,
      can_retry: true,
    })
  })

  it('lets a parent run despite a failed child, or wait for its retry', async () => {
    const [pages, books] = [await newQueue(), await newQueue()]
    const page = await sender.submit(pages, 1)
    await page.cancel('torn')
    const waits = await sender.submit(books, 1, { after: [page], onDependencyFailure: 'wait' })
    const runs = await sender.submit(books, 2, { after: [page], onDependencyFailure: 'run' })
    worker.consume(books, ({ dependencies }) => dependencies())
    expect(await runs.result()).toMatchObject([{ id: page.id, state: 'cancelled', error: 'torn' }])
    expect(await waits.status()).toMatchObject({ state: 'blocked' })
    await page.retry()
    worker.consume(pages, () => 'glued')
    expect(await waits.result()).toMatchObject([{ state: 'completed', result: 'glued' }])
  })

  it('gives a parent results that are too large to travel with its message', async () => {
    const [pages, books] = [await newQueue(), await newQueue()]
    const after = await Promise.all([...'abcdef'].map((letter) => sender.submit(pages, letter)))
    const book = await sender.submit(books, 1, { after })
    worker.consume<string>(pages, ({ payload }) => payload.repeat(200_000))
    worker.consume(books, async ({ dependencies, results = [] }) => {
      const some = await dependencies<string>({ offset: 4, limit: 1 })
      return [
        results.map((text) => (text as string)[0]).join(''),
        some.map(({ result }) => result?.[0]),
      ]
    })
    expect(await book.result()).toEqual(['abcdef', ['e']])
  })

  it('passes jobs that failed for good to onFailed, also those that failed before it started', async () => {
    const queue = await newQueue({ maxRetries: 0, defaultVisibilityTimeoutSeconds: 0.01 })
    const crashed = await sender.submit(queue, 'crashed')
    const parent = await sender.submit(queue, 'parent', { after: [crashed] })
    await worker.call('queue_receive', queue, 1, 20)
    await failureOf(parent)
    const failed: unknown[] = []
    const both = Promise.withResolvers<void>()
    const consumer = worker.consume(queue, () => {}, {
      onFailed: ({ attempts, error, payload }) =>
        failed.push([payload, attempts, error.code]) === 2 && both.resolve(),
    })
    await both.promise
    await consumer.stop()
    expect(failed.sort()).toEqual([
      ['crashed', 1, 'job_failed'],
      ['parent', 0, 'job_failed'],
    ])
    expect(await worker.call('queue_job_take_failure', queue)).toEqual({ failure: null })
  })

  it('lists jobs by state, id, key, error and time, a page at a time', async () => {
    const queue = await newQueue()
    const jobs: Job[] = []
    for (const id of 'abcd')
      jobs.push(await sender.submit(queue, id, { messageId: id, orderKey: `key-${id}` }))
    await jobs[1]?.cancel('Out of Stock')
    await worker.call('queue_receive', queue)
    const ids = async (query: object) =>
      (await sender.jobs.list(queue, query)).jobs.map(({ job_id }) => job_id).join('')
    const first = await sender.jobs.list(queue, { limit: 3 })
    const at = first.jobs[1]?.submitted_at
    expect(first).toMatchObject({ jobs: { length: 3 }, is_partial: false })
    const queries = [
      {},
      { cursor: first.cursor },
      { state: 'waiting' },
      { state: 'running' },
      { id: 'c' },
      { key: 'key-d' },
      { error: 'of stock' },
      { since: at, until: at, id: 'c' },
      { until: 1 },
    ]
    expect(await Promise.all(queries.map(ids))).toEqual([
      'dcba',
      'a',
      'dc',
      'a',
      'c',
      'd',
      'b',
      'c',
      '',
    ])
    await expect(ids({ limit: 0 })).rejects.toThrow('limit must be')
    expect(await sender.jobs.details(queue, 'a')).toMatchObject({
      attempt_log: [{ ended_at: null }],
    })
    expect(await sender.jobs.details(queue, 'none')).toBeUndefined()
  })

  it('carries any JSON value as progress, and lets a handler stop its own consumer', async () => {
    const queue = await newQueue()
    const job = await sender.submit(queue, 1)
    const reports = progressOf(job)
    const sent = [{ page: 1 }, 0.5, '{"a":1}', 'a\0b']
    const consumer = worker.consume(queue, async ({ reportProgress }) => {
      for (const progress of sent) reportProgress(progress)
      await job.status()
      await consumer.stop()
    })
    expect(await reports).toEqual(sent)
  })

  it('serves programs that have only the functions, and passes their numbers on unchanged', async () => {
    const queue = await newQueue()
    const call = <T>(fun: string, kwargs: object) =>
      sender.callWith({ kwargs: { queue_name: queue, ...kwargs } }, fun) as Promise<T>
    const submit = (more: object) =>
      call<{ job_id: string }>('queue_job_submit', { payload: 1, ...more })
    const [first, second] = [await submit({}), await submit({})]
    const after = [first, second].map(({ job_id }) => ({ queue_name: queue, job_id }))
    await submit({ after })
    await call('queue_receive', { max_messages: 2 })
    const result = 2n ** 60n + 1n
    const completed = call('queue_job_complete', { job_id: first.job_id, result })
    expect(await completed).toEqual({ acknowledged: true })
    await call('queue_ack', { message_id: second.job_id })
    expect(await call('queue_receive', { wait_seconds: 20 })).toMatchObject([
      { options: { headers: { 'x-mpreg-job': `[${result},null]` } } },
    ])
  })
}
