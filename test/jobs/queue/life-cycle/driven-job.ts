/** Makes each event of the life cycle happen to one job, through the interface of its queue. */

import { CONSUMER_STOPPED, RawJson } from '../../../../src/core/wire/index.ts'
import type { JobEvent, JobStage } from '../../../../src/jobs/server/front/jobs/job-life-cycle.ts'
import { type BlockedJob, jobOptions } from '../../../../src/jobs/server/front/jobs/job-store.ts'
import type { StepClaim } from '../../../../src/jobs/server/front/jobs/step-store.ts'
import { isOpenJob, type JobState } from '../../../../src/jobs/wire/index.ts'
import type { Subject } from '../model/compare.ts'

export const ID = 'job'
export const TTL_SECONDS = 100

/** The events that bring a new job to each stage. */
export const PATHS: Record<JobStage, readonly JobEvent[]> = {
  unknown: [],
  blocked: ['block'],
  waiting: ['enqueue', 'deliver', 'requeue'],
  running: ['enqueue', 'deliver'],
  closed: ['enqueue', 'deliver', 'close'],
  suspended: ['enqueue', 'deliver', 'suspend'],
  completed: ['enqueue', 'deliver', 'complete'],
  failed: ['enqueue', 'deliver', 'fail'],
  cancelled: ['enqueue', 'deliver', 'cancel'],
  expired: ['enqueue', 'expire'],
  removed: ['enqueue', 'remove'],
}

export class DrivenJob {
  readonly #subject: Subject
  #count = 0
  /** The latest delivery, which may be over. */
  claim: StepClaim = { id: ID, consumer: 'worker', attempt: 1, token: 'none' }

  constructor(subject: Subject) {
    this.#subject = subject
  }

  async happen(...events: readonly JobEvent[]): Promise<void> {
    for (const event of events) {
      await this.#cause(event)
      await this.#subject.advance(0)
    }
  }

  async stage(): Promise<JobStage> {
    const { jobs } = this.#subject.queue
    const [report] = await jobs.reports([ID])
    const state = report?.state as JobStage
    if (state !== 'running' && state !== 'waiting') return state
    const { outcome } = await jobs.signals.add(ID, this.signal(), 'sender')
    return outcome === 'ending' ? 'closed' : state
  }

  /** Returns what the writes of the life cycle change. It hands the job to a failure handler. */
  async facts() {
    const { durably, jobs } = this.#subject.queue
    const job = await jobs.stored(ID)
    const attempts = job?.attemptLog ?? []
    return {
      endedAttempts: attempts.filter(({ ended_at }) => ended_at !== null).length,
      runningAttempts: attempts.filter(({ ended_at }) => ended_at === null).length,
      hasMessage: job?.message !== undefined,
      hasDeadLetter: (await durably.deadLetters()).length > 0,
      isReported: job?.failure !== undefined,
    }
  }

  /** Delivers the job to a handler that is told to wait. */
  async postpone(): Promise<void> {
    await this.happen('deliver')
    const rejection = { ...this.claim, isPostponed: true, delaySeconds: 0 }
    await this.#subject.queue.durably.reject(ID, this.claim.consumer, rejection)
  }

  signal() {
    return { key: `key-${++this.#count}`, name: 'go', value: '1' }
  }

  async #cause(event: JobEvent): Promise<unknown> {
    const { queue } = this.#subject
    const { durably, jobs } = queue
    const { attempt, consumer, token } = this.claim
    const reject = (more: object) =>
      durably.reject(ID, consumer, { attempt, token, delaySeconds: 0, ...more })
    switch (event) {
      case 'block':
        return jobs.block(ID, this.#blocked([{ queue_name: 'other', job_id: 'other' }]))
      case 'enqueue':
        return (await durably.redrive(ID)) || this.#enqueue()
      case 'hold':
        throw new Error('a job is held only as it enters its queue')
      case 'deliver':
        for (const message of await queue.receive({ subscriberId: consumer }))
          this.claim = { id: ID, consumer, attempt: message.attempt, token: message.token }
        return
      case 'giveBack':
        return reject({ detail: CONSUMER_STOPPED })
      case 'requeue':
        return reject({})
      case 'fail':
        return reject({ requeue: false })
      case 'suspend':
        return jobs.steps.suspend(this.claim, 1_000, null)
      case 'restart':
        return (await jobs.steps.restart(this.claim, `[${++this.#count}]`, [])) && this.#release()
      case 'close':
        return jobs.signals.close(this.claim, 1_000)
      case 'complete':
        return jobs.complete(ID, consumer, attempt, '1', token)
      case 'failDependency':
        return jobs.failBlocked(ID, 'its dependency has failed')
      case 'wake': {
        const { state } = await jobs.signals.add(ID, this.signal(), 'node')
        return state === 'suspended' && this.#release()
      }
      case 'cancel':
        return jobs.cancel(ID, 'no')
      case 'expire':
        return this.#subject.advance(2 * TTL_SECONDS)
      case 'remove':
        return queue.purge()
      case 'retry': {
        const job = await jobs.stored(ID)
        return job && jobs.reopen(job, this.#blocked([]))
      }
      case 'start': {
        const job = await jobs.stored(ID)
        const ended = job && !isOpenJob(job.state as JobState) ? { job, signals: [] } : undefined
        const { isNew } = await jobs.signals.start(ID, this.#blocked([]), this.signal(), ended)
        return isNew && this.#release()
      }
    }
  }

  /** For a job that has a message or is suspended, this repeats its submission. */
  async #enqueue(): Promise<void> {
    const { queue } = this.#subject
    const [report] = await queue.jobs.reports([ID])
    const state = report?.state ?? 'unknown'
    const isSubmission = state === 'unknown' || (isOpenJob(state) && state !== 'blocked')
    await this.#send(isSubmission ? 'submission' : `again-${++this.#count}`)
  }

  /** A node does this for a blocked job that has nothing left to wait for. */
  async #release(): Promise<void> {
    const blocked = await this.#subject.queue.jobs.blockedJob(ID)
    if (blocked !== undefined) await this.#send(blocked.repeatKey)
  }

  async #send(repeatKey: string): Promise<void> {
    const message = { topic: 'q', payload: new RawJson('1'), options: jobOptions({}) }
    await this.#subject.queue.enqueue({ ...message, id: ID, repeatKey })
  }

  #blocked(after: BlockedJob['after']): BlockedJob {
    return { topic: 'q', payload: '1', options: {}, repeatKey: `blocked-${++this.#count}`, after }
  }
}
