/** The steps of jobs in a queue that nodes share. The database applies the rules. */
import type {
  JobPart,
  PostgresClaim,
  PostgresQueueStore,
  StoredWait,
} from '../../../storage/index.ts'
import type { JobHistoryPage, Suspension } from '../../../wire/index.ts'
import { isJobWait } from '../../front/jobs/run-waits.ts'
import type { Appended, StepClaim, StepStore } from '../../front/jobs/step-store.ts'
import type { QueueState } from '../../front/queue-state.ts'

/** What {@link PostgresSteps} needs from its queue. */
export interface PostgresStepsQueue {
  readonly number: number
  /** Counts a delivery that has ended because its job was suspended, and wakes all nodes. */
  suspended(claim: PostgresClaim, ms: number): void
  /** Wakes this node and the others for the queue. */
  changed(): void
}

/** The poll of every node resumes due jobs. A shorter wait also gets a timer of its own. */
const TIMED_WAIT_MS_MAX = 1_000

/** The worker of a run that was delivered on insert must ask for its history within this time. */
const INSERTED_MS_MAX = 100

/** The jobs that one statement has inserted as delivered. */
export interface InsertedJobs {
  readonly ids: Set<string>
  readonly token: string
  /** The time of the statement in Unix seconds, and when it was sent in monotonic milliseconds. */
  readonly at: number
  readonly askedMs: number
}

export class PostgresSteps implements StepStore {
  /** Their histories were empty when they were inserted, so the first read needs no statement. */
  inserted: InsertedJobs | undefined
  readonly #state: QueueState
  readonly #store: PostgresQueueStore['jobs']['steps']
  readonly #queue: PostgresStepsQueue
  readonly #onDropped: (id: string) => void

  constructor(
    state: QueueState,
    store: PostgresQueueStore['jobs'],
    queue: PostgresStepsQueue,
    onDropped: (id: string) => void,
  ) {
    this.#onDropped = onDropped
    this.#state = state
    this.#store = store.steps
    this.#queue = queue
  }

  history(
    id: string,
    stepPlace: number,
    signalPlace: number,
    claim?: StepClaim,
  ): Promise<JobHistoryPage> {
    const { inserted } = this
    if (inserted !== undefined && claim?.token === inserted.token && inserted.ids.delete(id)) {
      const page = { steps: [], signals: [], is_complete: true, now: inserted.at, is_held: true }
      if (this.#state.env.clock.monotonic() - inserted.askedMs < INSERTED_MS_MAX)
        return Promise.resolve(page)
    }
    return this.#store.history({ ...claim, queue: this.#queue.number, id, stepPlace, signalPlace })
  }

  append(
    claim: StepClaim,
    place: number,
    records: string,
    parts?: readonly JobPart[],
  ): Promise<Appended | undefined> {
    return this.#store.append({ ...claim, queue: this.#queue.number, place, records, parts })
  }

  async restart(claim: StepClaim, records: string, dropped: readonly number[]): Promise<boolean> {
    const ms = await this.#store.restart({ ...claim, queue: this.#queue.number, records, dropped })
    if (ms !== null && claim.token !== undefined) this.#queue.suspended(claim, ms)
    return ms !== null
  }

  async suspend(
    claim: StepClaim,
    signalsSeen: number,
    wakeAt: number | null,
    wait?: StoredWait,
  ): Promise<Suspension> {
    const stored = wait && { ...wait, isForJob: isJobWait(wait.reason) }
    const request = { ...claim, queue: this.#queue.number, signalsSeen, wakeAt, wait: stored }
    const { ms, outcome, waitMs } = await this.#store.suspend(request)
    if (outcome !== 'suspended') return outcome
    this.#queue.suspended(claim, ms)
    if (waitMs !== null && waitMs <= TIMED_WAIT_MS_MAX)
      this.#state.env.timers.after(Math.max(0, waitMs) + 1, () => void this.#wakeDue())
    return outcome
  }

  async dropRelay(id: string): Promise<void> {
    await this.#store.dropRelay(this.#queue.number, id)
    this.#onDropped(id)
  }

  /** If this fails, the next poll resumes the job. */
  async #wakeDue(): Promise<void> {
    if (this.#state.isClosed) return
    await this.#store.wakeDue().catch(() => [])
    this.#queue.changed()
  }
}
