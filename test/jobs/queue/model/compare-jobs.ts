/**
 * Gives the same random operations to the model of jobs and to a real queue. The node's own code
 * submits and retries the jobs, and releases those that wait for others.
 */
import { deepStrictEqual, ok } from 'node:assert'
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { ownCall, ownCaller } from '../../../../src/core/rpc/index.ts'
import { RawJson } from '../../../../src/core/wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from '../../../../src/jobs/server/front/config.ts'
import { JobNotRetryableError } from '../../../../src/jobs/server/front/jobs/job-errors.ts'
import { dependenciesOf, describeJob } from '../../../../src/jobs/server/jobs/job-inspection.ts'
import { NodeJobs } from '../../../../src/jobs/server/jobs/node-jobs.ts'
import { QueueAccess } from '../../../../src/jobs/server/registry/queue-access.ts'
import { JOB_PARTS } from '../../../../src/jobs/storage/index.ts'
import { JOB_HEADER, type OutputPage } from '../../../../src/jobs/wire/index.ts'
import type { OpenSubject, Subject } from './compare.ts'
import {
  type JobOperation,
  type JobRequest,
  type JobSequence,
  jobSequences,
  PERIOD_SECONDS,
  RARE_SEQUENCES,
} from './job-operations.ts'
import { type Claim, type Job, ReferenceJobs } from './reference-jobs.ts'

/** Rejects with the shortest sequence that it can find for which the two differ. */
export function compareJobsWithModel(
  open: OpenSubject,
  parameters: { numRuns: number; seed: number },
): Promise<void> {
  return fc.assert(
    fc.property(jobSequences, (sequence) => compareSequence(open, sequence)),
    { ...parameters, examples: RARE_SEQUENCES.map((sequence): [JobSequence] => [sequence]) },
  )
}

async function compareSequence(open: OpenSubject, { operations, rules }: JobSequence) {
  const options = {
    max_retries: rules.maxRetries,
    default_visibility_timeout_seconds: rules.timeoutSeconds,
    message_ttl_seconds: rules.ttlSeconds,
  }
  const subject = await open(queueConfig('q', options, QUEUES_PRESETS.standard.queue))
  const comparison = new JobComparison(subject, new ReferenceJobs(rules, subject.traits))
  try {
    for (const operation of operations) {
      await comparison.apply(operation)
      await comparison.settle()
    }
    await comparison.inspect()
  } finally {
    await comparison.stopNode()
    await subject.close()
  }
}

/** Starts the job code of a node that has only the queue of the subject. */
function startNode({ env, queue }: Subject): NodeJobs {
  const queues = { get: () => queue, list: () => [queue], observe() {} }
  const host = { settings: { clusterId: 'model', clientMessageBytesMax: 1_000_000 } }
  const node = new NodeJobs(env, queues as never, new QueueAccess(host as never, queues as never))
  node.start()
  return node
}

/** One request, which can be made to the queue and to a model. */
interface Prepared {
  send(): unknown
  expected(model: ReferenceJobs): unknown
}

/** A change passes along a chain of dependencies at one job per second, or faster. */
const SETTLING_SECONDS_MAX = 20

class JobComparison {
  readonly #subject: Subject
  #model: ReferenceJobs
  #node: NodeJobs
  /** All deliveries so far, the latest first. */
  readonly #deliveries: Claim[] = []
  /** Where the latest delivery of each job goes on writing, once it has begun. */
  readonly #writers = new Map<string, { readonly attempt: number; offset: number }>()
  /** What one reader of each job has. It keeps that through all operations. */
  readonly #readers = new Map<string, OutputPage['chunks']>()
  /** It numbers the requests, so that each result, error and signal differs from the others. */
  #count = 0

  constructor(subject: Subject, model: ReferenceJobs) {
    this.#subject = subject
    this.#model = model
    this.#node = startNode(subject)
  }

  async apply(operation: JobOperation): Promise<void> {
    const model = this.#model
    const { queue } = this.#subject
    switch (operation.kind) {
      case 'submit':
        return this.#submit(operation)
      case 'receive':
        return this.#receive(operation.consumer, operation.max)
      case 'signal':
      case 'cancel': {
        const claim = { id: this.#idOf(operation.job), consumer: '', attempt: 0 }
        return this.#make(await this.#prepare(operation, claim))
      }
      case 'one after another': {
        const claim = this.#deliveries[operation.delivery]
        for (const request of claim ? operation.requests : []) {
          await this.#make(await this.#prepare(request, claim as Claim))
          await this.settle()
        }
        return
      }
      case 'at once':
        return this.#race(operation)
      case 'retry': {
        const id = this.#idOf(operation.job)
        const answer = await this.#node.retry(queue, id).then(
          ({ retried }) => retried,
          (error) => (error instanceof JobNotRetryableError ? 'handler still runs' : error),
        )
        return deepStrictEqual(answer, model.retry(id))
      }
      case 'write output':
        return this.#write(this.#deliveries[operation.delivery])
      case 'read output':
        return this.#read(this.#idOf(operation.job))
      case 'purge':
        return deepStrictEqual(await queue.purge(), model.purge())
      case 'redrive':
        return deepStrictEqual(await queue.durably.redrive(), model.redrive())
      case 'wait':
        model.advance(PERIOD_SECONDS)
        return this.#subject.advance(PERIOD_SECONDS)
      case 'restart':
        if (this.#subject.restart === undefined) return
        await this.stopNode()
        await this.#subject.restart()
        this.#node = startNode(this.#subject)
        await this.#subject.queue.shared?.refresh()
        return model.restart()
    }
  }

  async stopNode(): Promise<void> {
    this.#node.close()
    await this.#subject.advance(0)
  }

  #idOf(place: number): string {
    const ids = [...this.#model.jobs.keys()]
    return ids[place % ids.length] ?? 'unknown'
  }

  async #submit(operation: Extract<JobOperation, { kind: 'submit' }>): Promise<void> {
    const { delaySeconds = 0, id, orderKey, policy } = operation
    const { env, queue } = this.#subject
    const after = operation.after.map((place) => this.#idOf(place))
    const call = ownCall(env, ownCaller('model'), 'queue_job_submit', 60_000)
    const { error_message: refusal, is_new: isNew } = await this.#node.submit(queue, call, {
      ...{ id, topic: 'q', payload: new RawJson(`"${id}"`), onDependencyFailure: policy },
      options: { delay_seconds: delaySeconds, ...(orderKey && { order_key: orderKey }) },
      after: after.map((job_id) => ({ queue_name: 'q', job_id })),
    })
    const accepted = isNew ? 'new' : 'known'
    deepStrictEqual(
      refusal === null ? accepted : 'refused',
      this.#model.submit({ id, after, policy, orderKey, delaySeconds }),
    )
  }

  async #receive(consumer: string, max: number): Promise<void> {
    const model = this.#model
    const messages = await this.#subject.queue.receive({ subscriberId: consumer, max })
    for (const { attempt, message_id: id, options, payload } of messages) {
      const job = model.deliverable().find((one) => one.id === id)
      ok(job, `job ${id} was delivered too early`)
      const claim = model.deliver(job, consumer)
      const results = job.after.map((_, place) => job.outcomes.get(place)?.result)
      deepStrictEqual(
        [attempt, payload.text, options.headers[JOB_HEADER]],
        [claim.attempt, `"${id}"`, JSON.stringify(results)],
      )
      this.#deliveries.unshift(claim)
      this.#writers.delete(id)
    }
    if (messages.length < max) deepStrictEqual([], model.deliverable())
  }

  async #write(claim: Claim | undefined): Promise<void> {
    if (claim === undefined) return
    const { queue } = this.#subject
    const { outputs } = this.#node
    const chunk = ++this.#count
    if (!this.#writers.has(claim.id)) {
      const begun = await outputs.change(queue, claim, { key: `${chunk}`, offset: 0, begin: {} })
      if (begun.is_held) this.#writers.set(claim.id, { ...begun })
    }
    const writer = this.#writers.get(claim.id)
    const isStored =
      writer !== undefined &&
      (await outputs.store(queue, claim, writer.offset, `${writer.attempt} ${chunk}`))
    if (isStored) writer.offset++
    deepStrictEqual(isStored, this.#model.write(claim, chunk))
  }

  async #read(id: string): Promise<void> {
    let chunks = this.#readers.get(id) ?? []
    for (let from = { after: chunks.at(-1)?.[0] ?? 0, revision: 0 }, isMore = true; isMore;) {
      const request = { ...from, waitMs: 0, charactersMax: 50 }
      const page = await this.#node.outputs.read(this.#subject.queue, id, request)
      chunks = [...chunks.filter(([offset]) => offset <= (page.rewind ?? offset)), ...page.chunks]
      isMore = page.after !== from.after
      from = page
    }
    this.#readers.set(id, chunks)
    deepStrictEqual(
      chunks.map(([, json]) => Number(json)),
      this.#model.jobs.get(id)?.output ?? [],
    )
  }

  async #make({ expected, send }: Prepared): Promise<void> {
    deepStrictEqual(await send(), expected(this.#model))
  }

  /**
   * Two requests that overlap must get the answers that they would get in one of the two orders.
   */
  async #race(operation: Extract<JobOperation, { kind: 'at once' }>): Promise<void> {
    const { delivery, first, second } = operation
    const claim = this.#deliveries[delivery]
    // The answers to two signals would not reveal their order.
    if (claim === undefined || (first.kind === 'signal' && second.kind === 'signal')) return
    const [one, other] = [await this.#prepare(first, claim), await this.#prepare(second, claim)]
    const answers = await Promise.all([one.send(), other.send()])
    // The queue may also act by itself between the two, for example when a returned job expires.
    const histories = [false, true].flatMap((settles) =>
      [
        [one, other],
        [other, one],
      ].map((order) => {
        const model = this.#model.copy()
        const expected = new Map<Prepared, unknown>()
        for (const request of order) {
          expected.set(request, request.expected(model))
          if (settles) model.settle()
        }
        return { model, expected: [expected.get(one), expected.get(other)] }
      }),
    )
    const found = histories.find(({ expected }) => isDeepStrictEqual(answers, expected))
    ok(found, `no order of the requests explains the answers ${answers}`)
    this.#model = found.model
  }

  async #prepare(request: JobRequest, claim: Claim): Promise<Prepared> {
    const { attempt, consumer, id } = claim
    const { signals = [], steps = [] } = this.#model.jobs.get(id) ?? {}
    const { durably, jobs } = this.#subject.queue
    const count = ++this.#count
    switch (request.kind) {
      case 'complete':
        return {
          send: () => jobs.complete(id, consumer, attempt, `${count}`),
          expected: (model) => model.complete(claim, count),
        }
      case 'fail': {
        const { hasError, isFinal } = request
        const error = hasError ? { name: 'Error', message: `error ${count}` } : undefined
        return {
          send: () => durably.reject(id, consumer, { attempt, requeue: !isFinal, error }),
          expected: (model) => model.fail(claim, isFinal, error?.message),
        }
      }
      case 'append': {
        const place = Math.max(0, steps.length - request.behind)
        const records = JSON.stringify([{ name: `${request.content}`, started_at: 0, at: 0 }])
        return {
          send: async () => (await jobs.steps.append(claim, place, records)) !== undefined,
          expected: (model) => model.append(claim, place, records),
        }
      }
      case 'suspend': {
        const { behind, seconds } = request
        const seen = Math.max(0, signals.length - behind)
        const { now } = await jobs.steps.history(id, 0, 0)
        return {
          send: () => jobs.steps.suspend(claim, seen, seconds && now + seconds),
          expected: (model) => model.suspend(claim, seen, seconds),
        }
      }
      case 'signal':
        return {
          send: () =>
            jobs.signals.add(id, { key: request.key, name: 's', value: `${count}` }, 'sender'),
          expected: (model) => model.signal(id, request.key, count),
        }
      case 'cancel':
        return { send: () => jobs.cancel(id, 'no'), expected: (model) => model.cancel(id) }
    }
  }

  /** Gives the queue time for what it does by itself, and then compares all jobs. */
  async settle(): Promise<void> {
    this.#model.settle()
    const jobs = [...this.#model.jobs.values()]
    const expectedFor = (actual: readonly { readonly thrown: string | undefined }[]) =>
      jobs.map((job, at) => {
        if (job.state !== 'failed' || job.failure !== 'dependency') return expectedStatus(job)
        const thrown = actual[at]?.thrown
        return expectedStatus({
          ...job,
          thrown: job.inherited.includes(thrown) ? thrown : job.inherited[0],
        })
      })
    const read = () => Promise.all(jobs.map(({ id }) => this.#statusOf(id)))
    await this.#subject.advance(0.001)
    for (let seconds = 0; seconds < SETTLING_SECONDS_MAX; seconds++) {
      const actual = await read()
      if (isDeepStrictEqual(actual, expectedFor(actual))) return
      await this.#subject.advance(1)
    }
    const actual = await read()
    deepStrictEqual(actual, expectedFor(actual))
  }

  async #statusOf(id: string): Promise<ReturnType<typeof expectedStatus>> {
    const job = await describeJob(this.#subject.queue.jobs, id, { withData: true })
    return {
      id,
      state: job?.state ?? 'unknown',
      attempts: job?.attempts ?? 0,
      result: job?.result?.text,
      thrown: job?.error_details?.message,
      waitsFor: job?.waits_for.map(({ job_id }) => job_id) ?? [],
    }
  }

  /** Compares what only accumulates, so that it need not be read after every operation. */
  async inspect(): Promise<void> {
    const model = this.#model
    const { queue } = this.#subject
    await this.#subject.advance(SETTLING_SECONDS_MAX)
    await this.settle()
    await queue.shared?.refresh()
    const { blocked, outcomes_kept: ended, suspended } = queue.jobs.summary()
    deepStrictEqual(
      { blocked, suspended, ended },
      {
        blocked: model.in('blocked').length,
        suspended: model.in('suspended').length,
        ended: model.in('completed', 'failed', 'cancelled', 'expired', 'removed').length,
      },
    )
    for (const job of model.jobs.values()) await this.#inspectJob(job)
  }

  async #inspectJob(job: Job): Promise<void> {
    const { id, outcomes, state } = job
    const { jobs } = this.#subject.queue
    await this.#read(id)
    const { signals, steps } = await jobs.steps.history(id, 0, 0)
    const waiters = this.#model.in('blocked').filter((other) => waitsFor(other).includes(id))
    deepStrictEqual(
      {
        id,
        steps,
        signals: signals.map((text) => JSON.parse(text).value),
        holds: (await jobs.partSizes(id, JOB_PARTS.hold)).length,
      },
      {
        id,
        steps: job.steps,
        signals: job.signals.map(({ value }) => value),
        holds: waiters.length,
      },
    )
    if (state !== 'waiting' && state !== 'running' && state !== 'suspended') return
    const dependencies = await dependenciesOf(jobs, id, 0, Number.POSITIVE_INFINITY)
    deepStrictEqual(
      dependencies.map((one) => one.state),
      job.after.map((_, place) => outcomes.get(place)?.state),
    )
  }
}

function waitsFor({ after, outcomes }: Job): string[] {
  return after.filter((_, place) => !outcomes.has(place))
}

function expectedStatus(job: Job) {
  const { attempts, id, result, state, thrown } = job
  const showsError = state === 'waiting' || state === 'running' || state === 'failed'
  return {
    id,
    state,
    attempts,
    result: result === null ? undefined : `${result}`,
    thrown: showsError ? thrown : undefined,
    waitsFor: state === 'blocked' ? waitsFor(job) : [],
  }
}
