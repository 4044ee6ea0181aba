/**
 * The reference model of jobs: their outcomes, dependencies, steps, signals and output. It leaves
 * the order of deliveries to reference-queue.ts, and accepts any job that may be delivered.
 */
import {
  type DependencyFailurePolicy,
  isOpenJob,
  isRetryableJob,
  type JobState,
  type Suspension,
} from '../../../../src/jobs/wire/index.ts'
import type { Traits } from './reference-queue.ts'

export interface JobRules {
  readonly maxRetries: number
  readonly timeoutSeconds: number
  readonly ttlSeconds: number | null
}

export interface Submission {
  readonly id: string
  readonly after: readonly string[]
  readonly policy: DependencyFailurePolicy
  readonly orderKey: string | undefined
  readonly delaySeconds: number
}

/** A consumer names its delivery by these. */
export interface Claim {
  readonly id: string
  readonly consumer: string
  readonly attempt: number
}

export interface Outcome {
  readonly state: JobState
  readonly result: number | null
}

export interface Job extends Submission {
  state: JobState
  delaySeconds: number
  attempts: number
  result: number | null
  /** What the handler threw in the attempt that ended last. */
  thrown: string | undefined
  /** The consumer that has the job. After a cancellation, it only keeps the job's order key. */
  consumer: string | undefined
  queuedAt: number
  /** When its delay, its visibility timeout or its suspension ends. */
  dueAt: number
  /** The outcomes of its dependencies that it has stored, by their place in `after`. */
  readonly outcomes: Map<number, Outcome>
  /** Why it has failed. Only a job that failed by its own attempts is a dead letter. */
  failure: 'attempts' | 'dependency' | undefined
  /** After a failure by its dependencies, it has the error of any one of those that have failed. */
  inherited: (string | undefined)[]
  /** The chunks of the attempt that runs, has completed the job, or was cancelled. */
  output: number[]
  readonly steps: string[]
  readonly signals: { readonly key: string; readonly value: number }[]
}

export class ReferenceJobs {
  readonly #rules: JobRules
  readonly #traits: Traits
  readonly jobs = new Map<string, Job>()
  /** The time in seconds. */
  #now = 0

  constructor(rules: JobRules, traits: Traits) {
    this.#rules = rules
    this.#traits = traits
  }

  copy(): ReferenceJobs {
    const copy = new ReferenceJobs(this.#rules, this.#traits)
    copy.#now = this.#now
    for (const [id, job] of this.jobs) copy.jobs.set(id, structuredClone(job))
    return copy
  }

  in(...states: JobState[]): Job[] {
    return [...this.jobs.values()].filter(({ state }) => states.includes(state))
  }

  // --- senders ---

  submit(submission: Submission): 'known' | 'new' | 'refused' {
    if (this.jobs.has(submission.id)) return 'known'
    if (!submission.after.every((id) => this.jobs.has(id))) return 'refused'
    this.jobs.set(submission.id, {
      ...submission,
      ...{ state: 'blocked', attempts: 0, result: null, queuedAt: 0, dueAt: 0 },
      ...{ thrown: undefined, consumer: undefined, failure: undefined, inherited: [] },
      ...{ outcomes: new Map(), output: [], steps: [], signals: [] },
    })
    return 'new'
  }

  cancel(id: string): boolean {
    const job = this.jobs.get(id)
    if (job === undefined || !isOpenJob(job.state)) return false
    job.state = 'cancelled'
    if (job.orderKey === undefined) job.consumer = undefined
    return true
  }

  retry(id: string): boolean | 'handler still runs' {
    const job = this.jobs.get(id)
    if (job === undefined || !isRetryableJob(job.state)) return false
    if (job.consumer !== undefined) return 'handler still runs'
    this.#reopen(job)
    return true
  }

  /** Returns the state that the sender is told. */
  signal(id: string, key: string, value: number): { outcome: string; state: JobState } {
    const job = this.jobs.get(id)
    if (job === undefined) return { outcome: 'refused', state: 'unknown' }
    const state = job.state === 'running' ? 'waiting' : job.state
    if (job.signals.some((one) => one.key === key)) return { outcome: 'repeated', state }
    if (!['blocked', 'waiting', 'suspended'].includes(state)) return { outcome: 'refused', state }
    job.signals.push({ key, value })
    if (state === 'suspended') this.#enqueue(job)
    return { outcome: 'stored', state }
  }

  // --- consumers ---

  /** Once a job has been delivered, it holds its order key until it ends or is suspended. */
  deliverable(): Job[] {
    const holders = [...this.jobs.values()].filter(
      (job) => job.consumer !== undefined || (job.state === 'waiting' && job.attempts > 0),
    )
    const waitsForKey = (job: Job) =>
      job.orderKey !== undefined &&
      holders.some((other) => other !== job && other.orderKey === job.orderKey)
    return this.in('waiting').filter((job) => job.dueAt <= this.#now && !waitsForKey(job))
  }

  deliver(job: Job, consumer: string): Claim {
    job.state = 'running'
    job.consumer = consumer
    job.dueAt = this.#now + this.#rules.timeoutSeconds
    return { id: job.id, consumer, attempt: ++job.attempts }
  }

  complete(claim: Claim, result: number): boolean {
    const job = this.#claimed(claim)
    if (job === undefined) return false
    job.consumer = undefined
    if (job.state === 'running') Object.assign(job, { state: 'completed', result })
    return true
  }

  fail(claim: Claim, isFinal: boolean, thrown: string | undefined): boolean {
    const job = this.#claimed(claim)
    if (job !== undefined) this.#fail(job, isFinal, thrown)
    return job !== undefined
  }

  /** Storing the same records at a place again succeeds, so that a worker can repeat a request. */
  append(claim: Claim, place: number, records: string): boolean {
    const job = this.#claimed(claim)
    if (job?.state !== 'running') return false
    job.steps[place] ??= records
    return job.steps[place] === records
  }

  write(claim: Claim, chunk: number): boolean {
    const job = this.#claimed(claim)
    if (job?.state !== 'running') return false
    job.output.push(chunk)
    return true
  }

  suspend(claim: Claim, signalsSeen: number, seconds: number | null): Suspension {
    const job = this.#claimed(claim)
    if (job?.state !== 'running') return 'lost'
    if (job.signals.length > signalsSeen) return 'signalled'
    const dueAt = this.#now + (seconds ?? Number.POSITIVE_INFINITY)
    Object.assign(job, { state: 'suspended', dueAt, attempts: 0, consumer: undefined, output: [] })
    return 'suspended'
  }

  // --- operators, time and restarts ---

  purge(): number {
    const jobs = this.in('blocked', 'waiting', 'suspended')
    for (const job of jobs) job.state = 'removed'
    return jobs.length
  }

  redrive(): number {
    const letters = this.in('failed').filter(({ failure }) => failure === 'attempts')
    for (const job of letters) this.#enqueue(job)
    return letters.length
  }

  advance(seconds: number): void {
    this.#now += seconds
    for (const job of this.jobs.values())
      if (job.consumer !== undefined && job.dueAt <= this.#now) this.#fail(job, false, undefined)
  }

  restart(): void {
    if (!this.#traits.restartEndsDeliveries) return
    for (const job of this.jobs.values())
      if (job.consumer !== undefined) this.#fail(job, false, undefined)
  }

  /**
   * Does what a queue does by itself. A job is submitted after its dependencies, so one pass in
   * that order reaches the end.
   */
  settle(): void {
    const ttlSeconds = this.#rules.ttlSeconds ?? Number.POSITIVE_INFINITY
    for (const job of this.jobs.values()) {
      if (job.state === 'suspended' && job.dueAt <= this.#now) this.#enqueue(job)
      if (job.state === 'waiting' && job.queuedAt + ttlSeconds <= this.#now) job.state = 'expired'
      if (job.state === 'failed' && job.failure === 'dependency') this.#reopen(job)
      if (job.state === 'blocked') this.#followDependencies(job)
    }
  }

  #followDependencies(job: Job): void {
    job.inherited = []
    for (const [place, id] of job.after.entries()) {
      const { failure, inherited, result, state, thrown } = this.jobs.get(id) as Job
      if (job.outcomes.has(place) || isOpenJob(state)) continue
      if (state === 'completed' || job.policy === 'run') job.outcomes.set(place, { state, result })
      else if (job.policy === 'fail' || !isRetryableJob(state)) {
        Object.assign(job, { state: 'failed', failure: 'dependency' })
        const errors = failure === 'dependency' ? inherited : [thrown]
        job.inherited.push(...(state === 'failed' ? errors : [undefined]))
      }
    }
    if (job.outcomes.size === job.after.length) this.#enqueue(job)
  }

  /** A job serves its delay only once. */
  #enqueue(job: Job): void {
    const times = { queuedAt: this.#now, dueAt: this.#now + job.delaySeconds, delaySeconds: 0 }
    Object.assign(job, times, { state: 'waiting', attempts: 0, thrown: undefined })
  }

  #reopen(job: Job): void {
    Object.assign(job, { state: 'blocked', attempts: 0, thrown: undefined, output: [] })
  }

  #fail(job: Job, isFinal: boolean, thrown: string | undefined): void {
    job.consumer = undefined
    if (job.state !== 'running') return
    const state = isFinal || job.attempts > this.#rules.maxRetries ? 'failed' : 'waiting'
    Object.assign(job, { state, failure: 'attempts', thrown, dueAt: this.#now, output: [] })
  }

  #claimed({ attempt, consumer, id }: Claim): Job | undefined {
    const job = this.jobs.get(id)
    return job?.consumer === consumer && job.attempts === attempt ? job : undefined
  }
}
