/**
 * Tests that the stack traces and causes of failed jobs and steps are stored, for every storage.
 * The reference model in test/jobs/queue/model checks which attempt's error a job shows.
 */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { type StoredError, storedError } from '../../../src/core/wire/index.ts'
import { type Client, connect, type FailedJob, type Node } from '../../../src/index.ts'
import type { StepRecord } from '../../../src/jobs/wire/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { failureOf } from './jobs.ts'

/** Only the cause has this text, so it is not part of the job's error message. */
export const CAUSE = 'connect ECONNREFUSED to the bank'

export function chargeCard(message = 'the charge failed'): never {
  const cause = Object.assign(new RangeError(CAUSE), { code: 'ECONNREFUSED' })
  throw new TypeError(message, { cause })
}

export function errorOfCharge(message?: string): StoredError {
  try {
    return chargeCard(message)
  } catch (error) {
    return storedError(error)
  }
}

type GivenRecord = Pick<StepRecord, 'name' | 'state'> & { readonly error?: unknown }

/** Submits a job, takes it, and stores each of the records as an attempt of a step. */
export async function jobWithSteps(
  client: Client,
  queue: string,
  id: string,
  records: readonly GivenRecord[],
): Promise<void> {
  const ask = (fun: string, kwargs: object) =>
    client.callWith({ kwargs: { queue_name: queue, subscriber_id: 'w', ...kwargs } }, fun)
  await client.submit(queue, null, { messageId: id })
  await ask('queue_receive', { wait_seconds: 20 })
  for (const [place, record] of records.entries()) {
    const at = Date.now() / 1000
    const text = JSON.stringify([{ kind: 'step', attempt: 1, started_at: at, at, ...record }])
    await ask('queue_job_step', { job_id: id, attempt: 1, place, records: text })
  }
}

let queues = 0

/**
 * @param nodes Returns two nodes. The client connects to the first, and the second has the queue.
 */
export function jobErrorPromises(nodes: () => readonly [Node, Node]): void {
  let client: Client
  let queue: string

  beforeEach(async () => {
    const [first, second] = nodes()
    queue = `errors-${++queues}`
    await addQueue(second, queue)
    await first.queues?.isKnown(queue, 60_000)
    client = await connect(first.url)
    await client.declareQueue(queue, { maxRetries: 1, retryBackoffSeconds: 0 })
  })
  afterEach(() => client.close())

  it('shows the stack trace and causes of a failed job in its details and to onFailed', async () => {
    const failed = Promise.withResolvers<FailedJob>()
    const options = { onError() {}, onFailed: failed.resolve }
    // PostgreSQL stores neither U+0000 nor half of a surrogate pair in a text.
    client.consume(queue, ({ attempt }) => chargeCard(`attempt ${attempt} \0\ud83d`), options)
    const job = await client.submit(queue, 1)
    const error = await failureOf(job)
    const expected = {
      name: 'TypeError',
      message: 'attempt 2 \0\ufffd',
      stack: expect.stringContaining('at chargeCard'),
      cause: { name: 'RangeError', message: CAUSE, code: 'ECONNREFUSED' },
    }
    expect((await client.jobs.details(queue, job.id))?.error_details).toMatchObject(expected)
    expect((await failed.promise).error.cause).toMatchObject(expected)
    expect((error as Error).cause).toMatchObject({
      ...expected,
      stack: `TypeError: ${expected.message}`,
    })
    const kwargs = { queue_name: queue, job_id: job.id, with_data: false }
    expect(JSON.stringify(await client.callWith({ kwargs }, 'queue_job_details'))).not.toContain(
      CAUSE,
    )
  })

  it('gives a job that fails because of a dependency the error of that dependency', async () => {
    const failed = new Map<string, FailedJob>()
    let thrown: unknown = Object.assign(new Error('declined'), { code: 42, status: 402 })
    const first = await client.submit(queue, 1)
    const second = await client.submit(queue, 2, { after: [first] })
    const third = await client.submit(queue, 3, { after: [second] })
    const consumer = client.consume(queue, () => Promise.reject(thrown), {
      onError() {},
      onFailed: (job) => failed.set(job.id, job),
    })
    const cause = { message: 'declined', code: 42, status: 402 }
    for (const job of [second, third]) expect(await failureOf(job)).toMatchObject({ cause })
    await expect.poll(() => failed.get(third.id), { timeout: 20_000 }).toBeDefined()
    expect(failed.get(third.id)?.error.cause).toMatchObject(cause)

    thrown = Object.assign(new Error('declined'), { code: 43 })
    await first.retry()
    const causeOfSecond = async () => ((await failureOf(second)) as Error).cause
    await expect.poll(causeOfSecond, { timeout: 20_000 }).toMatchObject({ code: 43 })

    await consumer.stop()
    await first.retry()
    await first.cancel()
    await expect.poll(causeOfSecond, { timeout: 20_000 }).toBeUndefined()
  })

  it('stores a bounded error, whatever a consumer sends', async () => {
    const long = 'x'.repeat(10_000)
    const link = { name: long, message: long, code: long, stack: long, other: long }
    const error = Array.from({ length: 7 }).reduce((cause) => ({ ...link, cause }), link)
    for (const [given, lengthMin] of [
      [error, 15_000],
      [{ name: 1, cause: [] }, 0],
    ] as const) {
      const { id } = await client.submit(queue, 1)
      await client.callWith({ kwargs: { queue_name: queue, wait_seconds: 20 } }, 'queue_receive')
      const kwargs = { queue_name: queue, message_id: id, requeue: false, error: given }
      expect(await client.callWith({ kwargs }, 'queue_job_fail')).toEqual({ rejected: true })
      const { length } = JSON.stringify((await client.jobs.details(queue, id))?.error_details ?? '')
      expect([length > lengthMin, length < lengthMin + 1_500]).toEqual([true, true])
    }
  })

  it('shows for each step the latest error that has a stack trace', async () => {
    const [first, second] = [errorOfCharge('first'), errorOfCharge('second')]
    await jobWithSteps(client, queue, 'run', [
      { name: 'recovered', state: 'waiting', error: first },
      { name: 'recovered', state: 'waiting', error: second },
      { name: 'recovered', state: 'waiting', error: { name: 'Error', message: 'without a stack' } },
      { name: 'recovered', state: 'completed' },
      { name: 'caught', state: 'failed', error: first },
      { name: 'fine', state: 'completed' },
    ])
    const { steps = [] } = (await client.jobs.details(queue, 'run')) ?? {}
    expect(steps.map(({ error_details }) => error_details)).toEqual([second, first, undefined])
    const kwargs = { queue_name: queue, job_id: 'run', with_data: false }
    expect(JSON.stringify(await client.callWith({ kwargs }, 'queue_job_details'))).not.toContain(
      CAUSE,
    )
  })

  it('shows the errors of the latest steps if not all of them fit', async () => {
    const error = { name: 'Error', message: 'no', stack: 'x'.repeat(2_000) }
    const step = { state: 'failed', error: { ...error, cause: error } } as const
    const records = Array.from({ length: 60 }, (_, at) => ({ name: `step ${at}`, ...step }))
    await jobWithSteps(client, queue, 'run', records)
    const { steps = [] } = (await client.jobs.details(queue, 'run')) ?? {}
    const shown = steps.map(({ error_details }) => (error_details ? '+' : '-')).join('')
    expect(shown).toMatch(/^-{30,}\+{20,}$/)
  })
}
