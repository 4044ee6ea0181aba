/** The signals of jobs in a queue that nodes share. The database applies the rules. */
import type { Cancel } from '../../../../core/base/index.ts'
import type {
  JobPart,
  NewJobSignal,
  PostgresKeptRun,
  PostgresQueueStore,
} from '../../../storage/index.ts'
import { type Closing, type JobState, tagsIn } from '../../../wire/index.ts'
import {
  SIGNALS_MAX,
  type SignalOrigin,
  type SignalOutcome,
} from '../../front/jobs/job-life-cycle.ts'
import { jobMessageIn, keyOf, pagesOfParts, traceIdOf } from '../../front/jobs/job-parts.ts'
import {
  type BlockAnswer,
  type BlockedJob,
  errorOfJob,
  type JobStore,
} from '../../front/jobs/job-store.ts'
import { KeptRun } from '../../front/jobs/kept-runs.ts'
import type { Keeping, Predecessor, Signalled, SignalStore } from '../../front/jobs/signal-store.ts'
import type { StepClaim } from '../../front/jobs/step-store.ts'
import type { QueueState } from '../../front/queue-state.ts'
import { PostgresOutbox } from './postgres-outbox.ts'
import type { PostgresStepsQueue } from './postgres-steps.ts'
import { unlessErased } from './postgres-tombstones.ts'

/** What {@link PostgresSignals} needs from the jobs of its queue. */
export interface SignalledJobs extends Pick<JobStore, 'parts'> {
  /** Returns why the queue takes no further blocked job like this one, if it does not. */
  blockProblem(job: BlockedJob): string | undefined
  /** A job has become blocked under an id that another job may have had. */
  blockedAgain(id: string): void
}

export class PostgresSignals implements SignalStore {
  readonly #state: QueueState
  readonly #store: PostgresQueueStore['jobs']
  readonly #queue: PostgresStepsQueue
  readonly #jobs: SignalledJobs
  #onEnded: ((id: string) => void) | undefined
  readonly stop: Cancel
  readonly outbox: PostgresOutbox

  constructor(
    state: QueueState,
    store: PostgresQueueStore['jobs'],
    queue: PostgresStepsQueue,
    jobs: SignalledJobs,
  ) {
    this.#state = state
    this.#store = store
    this.#queue = queue
    this.#jobs = jobs
    this.outbox = new PostgresOutbox(state.env.clock, store.signals.starts, queue)
    this.stop = store.signals.followLate(queue.number, (id) => this.ended(id))
  }

  async add(
    id: string,
    signal: NewJobSignal & { readonly beganMs?: number },
    origin: SignalOrigin,
    caller?: string,
  ): Promise<Signalled> {
    const { name, observer } = this.#state
    const { nowMs, outcome, state, wait } = await this.#store.signals.add(
      { ...signal, queue: this.#queue.number, id },
      { origin, max: SIGNALS_MAX[origin] },
    )
    if (outcome === 'stored' && origin !== 'node')
      observer?.meters?.runs.signalled(
        name,
        signal.name,
        wait ? JSON.parse(wait) : undefined,
        caller,
      )
    // This is the answer to a signal that must wait for a committed start.
    if (outcome === 'ending' && state === 'blocked') this.outbox.found(id)
    // The worker of a running job watches for signals.
    if (state === 'suspended' || state === 'queued') this.#queue.changed()
    return {
      outcome: outcome as SignalOutcome,
      state: (state === 'queued' ? 'waiting' : state) as JobState,
      ...(nowMs ? { nowMs } : {}),
    }
  }

  close(claim: StepClaim, signalsSeen: number): Promise<Closing> {
    return this.#store.steps.close({ ...claim, queue: this.#queue.number, signalsSeen })
  }

  async start(
    id: string,
    job: BlockedJob,
    signal: NewJobSignal,
    ended?: Predecessor,
  ): Promise<BlockAnswer> {
    const problem = this.#jobs.blockProblem(job)
    if (problem !== undefined) return { isNew: false, problem }
    const { after: _, ...message } = job
    const beginning = this.#store.signals.begin(
      { ...signal, queue: this.#queue.number, id },
      {
        message: JSON.stringify(message),
        jobKey: keyOf(job.options),
        traceId: traceIdOf(job.options),
        tags: tagsIn(job.options.headers ?? undefined),
        endedMs: ended?.job.sinceMs,
        inherited: ended?.signals ?? [],
      },
      ended?.keeping && (await this.#copyToKeep(id, ended.keeping)),
    )
    const answer = await unlessErased(beginning)
    if (answer.isNew) this.#jobs.blockedAgain(id)
    // Other runs are counted by their operation, which knows the caller.
    if (answer.isNew && signal.outboxPlace !== undefined)
      this.#state.observer?.meters?.runs.started(this.#state.name, id, undefined)
    return answer
  }

  /** If the run changes during these reads, the write that keeps it is refused. */
  async #copyToKeep(id: string, keeping: Keeping): Promise<PostgresKeptRun | undefined> {
    const { cipher, defaults } = this.#state
    const { number } = this.#queue
    const job = await this.#store.stored(number, id)
    if (!job?.message) return undefined
    const message = jobMessageIn(job.message, defaults)
    const error = errorOfJob(job.state as JobState, job.error)
    const stored: JobPart[] = []
    for await (const page of pagesOfParts(this.#jobs, id, '')) stored.push(...page)
    const run = new KeptRun(cipher, id, keeping)
    return cipher.withKeys(() => {
      const parts = run.parts(stored)
      return {
        keptId: run.id,
        keptMessage: run.message(message),
        keptError: error && run.errors(error),
        keptLog: run.errors(job.attemptLog),
        partNames: parts.map(({ name }) => name),
        partValues: parts.map(({ value }) => value),
      }
    })
  }

  followEnded(listener: (id: string) => void): void {
    this.#onEnded = listener
  }

  ended(id: string): void {
    this.#onEnded?.(id)
  }
}
