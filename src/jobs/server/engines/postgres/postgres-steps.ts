/** The steps of jobs in a queue that nodes share. The database applies the rules. */
import type { Cancel } from '../../../../core/base/index.ts'
import type {
  JobPart,
  PostgresClaim,
  PostgresQueueStore,
  StoredWait,
} from '../../../storage/index.ts'
import { DUE_SOON_MS } from '../../../storage/index.ts'
import type { JobHistoryPage, Suspension } from '../../../wire/index.ts'
import {
  type Appended,
  type MessageContent,
  type Rewritten,
  type StepClaim,
  type StepStore,
  withContent,
} from '../../front/jobs/step-store.ts'
import { messageIn, storedText } from '../../front/message-format.ts'
import type { QueueState } from '../../front/queue-state.ts'

/** What {@link PostgresSteps} needs from its queue. */
export interface PostgresStepsQueue {
  readonly number: number
  /** Counts a delivery that has ended because its job was suspended, and wakes all nodes. */
  suspended(claim: PostgresClaim, ms: number): void
  /** Wakes this node and the others for the queue. */
  changed(): void
}

/** Jobs that are due within this time of each other are resumed by one statement. */
const WAKE_PAUSE_MS = 10

/** The worker of a run that was delivered on insert must ask for its history within this time. */
const INSERTED_MS_MAX = 100

/** The jobs that one statement has inserted as delivered. */
export interface InsertedJobs {
  /** The fair key of each job, by its id. */
  readonly fairKeys: Map<string, string | undefined>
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
  readonly #stopFollowing: Cancel
  /** The timer for the next job that is due, with its time in monotonic milliseconds. */
  #timer: { readonly dueMs: number; readonly cancel: Cancel } | undefined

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
    this.#stopFollowing = store.steps.followDue(queue.number, {
      dueIn: (ms) => this.#wakeIn(Math.max(WAKE_PAUSE_MS, ms)),
      resumed: () => queue.changed(),
    })
  }

  history(
    id: string,
    stepPlace: number,
    signalPlace: number,
    claim?: StepClaim,
  ): Promise<JobHistoryPage> {
    const { inserted } = this
    if (inserted !== undefined && claim?.token === inserted.token && inserted.fairKeys.has(id)) {
      const fair_key = inserted.fairKeys.get(id)
      inserted.fairKeys.delete(id)
      const empty = { steps: [], signals: [], is_complete: true, now: inserted.at, is_held: true }
      const page = { ...empty, ...(fair_key && { fair_key }) }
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

  appendToEnded(id: string, endedMs: number, list: JobPart): Promise<void> {
    return this.#store.appendToEnded({ ...list, queue: this.#queue.number, id, endedMs })
  }

  rewrite(claim: StepClaim, { parts = [], progress = new Map() }: Rewritten): Promise<void> {
    return this.#store.rewrites.values({ ...claim, queue: this.#queue.number }, parts, progress)
  }

  async restart(
    claim: StepClaim,
    records: string,
    dropped: readonly number[],
    content?: MessageContent,
  ): Promise<boolean> {
    const { storedDefaults } = this.#state
    // After a crash between the two writes, the run replays its old history, and restarts again.
    if (content !== undefined)
      await this.#store.rewrites.body({ ...claim, queue: this.#queue.number }, (body) =>
        storedText(withContent(messageIn(body, storedDefaults), content), storedDefaults),
      )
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
    const stored = wait && { ...wait, isForJob: wait.kind === 'job' }
    const request = { ...claim, queue: this.#queue.number, signalsSeen, wakeAt, wait: stored }
    const { ms, outcome, waitMs } = await this.#store.suspend(request)
    if (outcome !== 'suspended') return outcome
    this.#queue.suspended(claim, ms)
    if (waitMs !== null && waitMs <= DUE_SOON_MS) this.#wakeIn(Math.max(0, waitMs))
    return outcome
  }

  async dropRelay(id: string): Promise<void> {
    await this.#store.dropRelay(this.#queue.number, id)
    this.#onDropped(id)
  }

  close(): void {
    this.#stopFollowing()
    this.#timer?.cancel()
  }

  /** One timer is enough, because each statement that resumes jobs tells when the next is due. */
  #wakeIn(ms: number): void {
    const { clock, timers } = this.#state.env
    const dueMs = clock.monotonic() + ms
    if (this.#state.isClosed || (this.#timer !== undefined && this.#timer.dueMs <= dueMs)) return
    this.#timer?.cancel()
    const cancel = timers.after(ms + 1, () => {
      this.#timer = undefined
      // If this fails, the next poll resumes the job.
      this.#store.wakeAndAnnounce(this.#queue.number).catch(() => {})
    })
    this.#timer = { cancel, dueMs }
  }
}
