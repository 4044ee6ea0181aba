/** Reads the jobs of a local queue for changes that must see each other's writes. */
import {
  JOB_PARTS,
  type JobPart,
  type JobRow,
  needsNoInput,
  numberedPart,
} from '../../../../storage/index.ts'
import { ARRIVING } from '../../../front/jobs/job-copies.ts'
import type { StepClaim } from '../../../front/jobs/step-store.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { LocalQueueState } from '../local-queue-state.ts'

export class JobTurns {
  readonly #state: LocalQueueState
  /** The latest change of each job that is waiting for the storage. */
  readonly #turns = new Map<string, Promise<unknown>>()

  constructor(state: LocalQueueState) {
    this.#state = state
  }

  /** Runs the changes of one job one after another, because each reads before it writes. */
  inTurn<T>(id: string, change: () => Promise<T>): Promise<T> {
    const turn = this.#turns.get(id)?.then(change, change) ?? change()
    const forget = () => this.#turns.get(id) === turn && this.#turns.delete(id)
    this.#turns.set(id, turn)
    turn.then(forget, forget)
    return turn
  }

  /** Returns the latest change of the first of these jobs that has an unfinished one. */
  latestOf(ids: readonly string[]): Promise<unknown> | undefined {
    return ids.map((id) => this.#turns.get(id)).find((turn) => turn !== undefined)
  }

  /** Calls `change` with the job's current row, between the job's other changes. */
  withRow(id: string, change: (job: JobRow | undefined) => void): Promise<void> {
    return this.inTurn(id, async () => change(await this.row(id)))
  }

  /** Returns the job's message if this delivery of it is in flight. */
  delivered({ attempt, consumer, id, token }: StepClaim): StoredMessage | undefined {
    const { jobs, messages } = this.#state
    const stored = messages.get(id)
    const isInFlight = stored?.place === 'in_flight' && stored.isWith(consumer, attempt, token)
    return isInFlight && jobs.queued.has(id) ? stored : undefined
  }

  /**
   * Returns whether another queue may have a copy of the job, which would miss a change. A queue
   * that leaves keeps its jobs without a message until it has no message in flight.
   */
  isMoving(job: JobRow | undefined): boolean {
    const { gate, limits, messages } = this.#state
    if (!gate.is('transferring')) return job?.state === ARRIVING
    if (job?.state === 'queued') return messages.get(job.id)?.place !== 'in_flight'
    if (job?.state === 'blocked' || job?.state === 'suspended') return limits.inFlight === 0
    return job === undefined || !needsNoInput(job)
  }

  async row(id: string): Promise<JobRow | undefined> {
    const { jobs, name } = this.#state
    const known = jobs.peek(id)
    if (known !== undefined) return known ?? undefined
    const [row] = await jobs.archive.table.readJobs(name, [id])
    return jobs.peek(id) ?? row
  }

  async signalCount(id: string): Promise<number> {
    return Number((await this.parts(id, JOB_PARTS.signalCount))[0]?.value ?? 0)
  }

  /**
   * Reads a page of the parts with a prefix, from this place on if they are numbered.
   * @throws StorageError while a part of the job could not be written, and so cannot be read.
   */
  async parts(id: string, prefix: string, place = 0): Promise<readonly JobPart[]> {
    const { jobs, journal, name } = this.#state
    await journal?.flushed(id)
    const afterName = place === 0 ? '' : numberedPart(prefix, place - 1)
    return jobs.archive.table.jobParts(name, id, prefix, afterName)
  }

  /** Returns whether the stored records of a run contain this text. */
  async isInSteps(id: string, text: string): Promise<boolean> {
    return (await this.allParts(id, JOB_PARTS.step)).some(({ value }) => value.includes(text))
  }

  async allParts(id: string, prefix: string): Promise<JobPart[]> {
    const { jobs, name } = this.#state
    const all = [...(await this.parts(id, prefix))]
    for (let known = 0; known < all.length;) {
      known = all.length
      const afterName = (all.at(-1) as JobPart).name
      all.push(...(await jobs.archive.table.jobParts(name, id, prefix, afterName)))
    }
    return all
  }
}
