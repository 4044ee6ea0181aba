/**
 * The steps of jobs in a queue that one node has. Memory holds only the number of suspended jobs
 * and the earliest time at which one is due. A job resumes by becoming a blocked job with nothing
 * left to wait for, which job-dependencies.ts sends to the queue exactly once.
 */
import { type Cancel, copiedText } from '../../../../../base/index.ts'
import {
  JOB_PARTS,
  type JobPart,
  type JobRow,
  needsNoInput,
  numberedPart,
  PART_CHARACTERS_MAX,
  type StoredWait,
  type WaitPart,
  waitOf,
} from '../../../../../storage/index.ts'
import type {
  JobHistoryPage,
  JobReference,
  JobState,
  QueueMessage,
  Suspension,
} from '../../../../../wire/index.ts'
import { blockedParts } from '../../../front/jobs/job-entries.ts'
import { JobMovingError } from '../../../front/jobs/job-errors.ts'
import {
  type Appended,
  type NewSignal,
  type StepClaim,
  type StepStore,
  signalsMaxFor,
} from '../../../front/jobs/step-store.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { Acknowledgements } from '../acknowledgements.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { JobRecords } from './job-records.ts'
import { ARRIVING } from './job-transfer.ts'

const WOKEN_AT_ONCE = 500
/** The wall clock may be set, so no timer waits longer than this. */
const CHECK_MS = 1_000
const FULL_PAUSE_MS = 100

export class LocalSteps implements StepStore {
  readonly #state: LocalQueueState
  readonly #records: JobRecords
  readonly #acknowledgements: Acknowledgements
  /** The place after the last list that was stored for a message. */
  readonly #places = new WeakMap<StoredMessage, number>()
  /** The latest change of each job that is waiting for the storage. */
  readonly #turns = new Map<string, Promise<unknown>>()
  /** No job is due before this time, in Unix milliseconds. */
  #nextWakeMs = Number.POSITIVE_INFINITY
  #cancelTimer: Cancel | undefined
  #isWaking = false

  constructor(state: LocalQueueState, acknowledgements: Acknowledgements) {
    this.#state = state
    this.#records = state.jobs
    this.#acknowledgements = acknowledgements
    if (this.#records.suspended > 0) this.wakeBy(0)
  }

  get nextWakeAt(): number | null {
    const isDue = this.#records.suspended > 0 && Number.isFinite(this.#nextWakeMs)
    return isDue ? this.#nextWakeMs / 1000 : null
  }

  async history(
    id: string,
    stepPlace: number,
    signalPlace: number,
    claim?: StepClaim,
  ): Promise<JobHistoryPage> {
    const now = this.#state.env.clock.wall()
    const read = async (prefix: string, place: number) =>
      (await this.#parts(id, prefix, place)).map(({ value }) => value)
    const [steps, signals] = await Promise.all([
      read(JOB_PARTS.step, stepPlace),
      read(JOB_PARTS.signal, signalPlace),
    ])
    const characters = [...steps, ...signals].reduce((sum, text) => sum + text.length, 0)
    const stored = claim && this.#delivered(claim)
    const fair_key = stored?.message.options.fair_key
    const held = claim && { is_held: stored !== undefined, ...(fair_key && { fair_key }) }
    return { steps, signals, is_complete: characters < PART_CHARACTERS_MAX, now, ...held }
  }

  async append(claim: StepClaim, place: number, records: string): Promise<Appended | undefined> {
    const stored = this.#delivered(claim)
    if (stored === undefined) return undefined
    const next = this.#places.get(stored)
    if (next !== place) {
      const [[known], previous] = await Promise.all([
        this.#parts(claim.id, JOB_PARTS.step, place),
        place === 0 ? undefined : this.#parts(claim.id, JOB_PARTS.step, place - 1),
      ])
      if (this.#delivered(claim) !== stored) return undefined
      if (known !== undefined) return known.value === records ? this.#appended(claim.id) : undefined
      // Another list was stored during the read, perhaps at this place.
      if (this.#places.get(stored) !== next) return this.append(claim, place, records)
      if (previous?.length === 0) return undefined
    }
    this.#places.set(stored, place + 1)
    const name = numberedPart(JOB_PARTS.step, place)
    this.#records.archive.write(['jobPart', claim.id, name, copiedText(records)])
    await this.#state.journal?.written()
    return this.#appended(claim.id)
  }

  #appended(id: string): Appended {
    return { signals: this.#records.signalCounts.get(id) ?? 0 }
  }

  restart(claim: StepClaim, records: string, dropped: readonly number[]): Promise<boolean> {
    const { id } = claim
    const { archive, signalCounts } = this.#records
    return this.#inTurn(id, async () => {
      const [[first], signals, keys] = await Promise.all([
        this.#parts(id, JOB_PARTS.step, 0),
        this.#allParts(id, JOB_PARTS.signal),
        this.#allParts(id, JOB_PARTS.signalKey),
      ])
      const steps = await archive.table.jobPartSizes(this.#state.name, id, JOB_PARTS.step)
      const stored = this.#delivered(claim)
      if (stored === undefined) return false
      if (first?.value === records) return true
      const gone = new Set(dropped)
      const kept = signals.filter((_, place) => !gone.has(place))
      for (const { name } of [...steps, ...signals]) archive.write(['jobPart', id, name, null])
      for (const { name, value } of keys)
        archive.write(['jobPart', id, name, value === '' ? 'old' : null])
      archive.writeParts(id, [
        { name: numberedPart(JOB_PARTS.step, 0), value: copiedText(records) },
        ...kept.map(({ value }, place) => ({ name: numberedPart(JOB_PARTS.signal, place), value })),
        { name: JOB_PARTS.signalCount, value: String(kept.length) },
      ])
      this.#places.delete(stored)
      signalCounts.delete(id)
      await this.#state.journal?.written()
      return true
    })
  }

  async suspend(
    claim: StepClaim,
    signalsSeen: number,
    wakeAt: number | null,
    wait?: StoredWait,
  ): Promise<Suspension> {
    const { attempt, consumer, id } = claim
    return this.#inTurn(id, async () => {
      const [signals, [children]] = await Promise.all([
        this.#signalCount(id),
        this.#parts(id, JOB_PARTS.children, 0),
      ])
      const stored = this.#delivered(claim)
      if (stored === undefined) return 'lost'
      if (signals > signalsSeen) return 'signalled'
      this.#records.attempts.end(id, null)
      this.setSuspended(stored.message, JSON.parse(children?.value ?? '[]'), wakeAt, wait)
      await this.#acknowledgements.acknowledge(id, consumer, attempt)
      return 'suspended'
    })
  }

  /** Makes a queued job a suspended one. The caller removes its message in the same turn. */
  setSuspended(
    message: QueueMessage,
    after: readonly JobReference[],
    wakeAt: number | null,
    wait: StoredWait | undefined,
  ): void {
    const { message_id: id, options: all, payload, topic } = message
    const { delay_seconds: _, replace_key: __, ...options } = all
    const repeatKey = this.#state.env.random.ulid()
    const wakeMs = wakeAt === null ? null : Math.ceil(wakeAt * 1000)
    const job = this.#records.queued.get(id) as JobRow
    this.#records.suspended++
    const sinceMs = this.#records.nowMs()
    const parts = blockedParts({ topic, payload: payload.text, options, repeatKey, after })
    if (wait !== undefined) {
      const part: WaitPart = { ...wait, suspendedMs: sinceMs }
      parts.push({ name: JOB_PARTS.wait, value: JSON.stringify(part) })
    }
    this.#records.set({ ...job, state: 'suspended', sinceMs, row: null, wakeMs }, parts)
    this.wakeBy(wakeMs)
  }

  /** Calls `change` with the job's current row, between the job's other changes. */
  withRow(id: string, change: (job: JobRow | undefined) => void): Promise<void> {
    return this.#inTurn(id, async () => change(await this.#row(id)))
  }

  async signal(id: string, signal: NewSignal): Promise<JobState | 'full'> {
    const { key, name, value } = signal
    const { env, journal, observer } = this.#state
    const runs = signal.isOwn === true ? undefined : observer?.meters?.runs
    const keyName = `${JOB_PARTS.signalKey}${key} `
    return this.#inTurn(id, async () => {
      const [count, [repeated], waits] = await Promise.all([
        this.#signalCount(id),
        this.#parts(id, keyName, 0),
        runs && this.#parts(id, JOB_PARTS.wait, 0),
      ])
      const job = await this.#row(id)
      if (this.#isMoving(job)) throw new JobMovingError(this.#state.name, id)
      if (job === undefined) return 'unknown'
      const state = (job.state === 'queued' ? 'waiting' : job.state) as JobState
      if (repeated !== undefined) return 'waiting'
      if (needsNoInput(job)) return state
      if (count >= signalsMaxFor(signal)) return 'full'
      const text = `{"name":${JSON.stringify(name)},"at":${env.clock.wall()},"value":${value}}`
      this.#records.archive.writeParts(id, [
        { name: numberedPart(JOB_PARTS.signal, count), value: copiedText(text) },
        { name: keyName, value: '' },
        { name: JOB_PARTS.signalCount, value: String(count + 1) },
      ])
      this.resume(job)
      this.#records.signalled(id, count + 1)
      await journal?.written()
      runs?.signalled(this.#state.name, name, waitOf(job, waits?.[0]?.value))
      return state
    })
  }

  async dropRelay(id: string): Promise<void> {
    if (this.#records.blocked.has(id)) this.#records.remove(id)
  }

  /** Returns false if the job is not suspended. */
  cancel(id: string, reason: string): Promise<boolean> {
    return this.#inTurn(id, async () => {
      const job = await this.#row(id)
      if (job?.state !== 'suspended') return false
      if (this.#isMoving(job)) throw new JobMovingError(this.#state.name, id)
      this.#records.endJob(job, 'cancelled', { error: reason })
      await this.#state.journal?.written()
      return true
    })
  }

  /** Makes sure that the due jobs are looked for at this time, or earlier. */
  wakeBy(wakeMs: number | null): void {
    if (wakeMs === null || wakeMs >= this.#nextWakeMs) return
    this.#nextWakeMs = wakeMs
    this.#setTimer(0)
  }

  close(): void {
    this.#cancelTimer?.()
  }

  #setTimer(minMs: number): void {
    const { env, isClosed } = this.#state
    this.#cancelTimer?.()
    if (isClosed || this.#isWaking || !Number.isFinite(this.#nextWakeMs)) return
    const leftMs = Math.max(minMs, Math.ceil(this.#nextWakeMs - env.clock.wall() * 1000))
    this.#cancelTimer = env.timers.after(Math.min(leftMs, CHECK_MS), () => void this.#wakeDue())
  }

  /** Resumes as many due jobs as the queue has room for. Never rejects. */
  async #wakeDue(): Promise<void> {
    const { config, env, gate, journal, name } = this.#state
    const { archive, blocked, queued } = this.#records
    const nowMs = Math.ceil(env.clock.wall() * 1000)
    if (this.#records.suspended === 0) this.#nextWakeMs = Number.POSITIVE_INFINITY
    if (nowMs < this.#nextWakeMs) return this.#setTimer(1)
    const room = Math.min(WOKEN_AT_ONCE, config.max_size - queued.size - blocked.size)
    if (room <= 0 || gate.is('transferring')) return this.#setTimer(FULL_PAUSE_MS)
    this.#isWaking = true
    this.#nextWakeMs = Number.POSITIVE_INFINITY
    let pauseMs = 0
    try {
      await journal?.flushed()
      const { ids, nextWakeMs } = await archive.table.dueJobs(name, nowMs, room)
      await Promise.all(ids.map((id) => this.withRow(id, (job) => this.resume(job))))
      this.wakeBy(nextWakeMs)
    } catch {
      // The journal reports a storage that fails.
      this.#nextWakeMs = nowMs
      pauseMs = CHECK_MS
    }
    this.#isWaking = false
    this.#setTimer(pauseMs)
  }

  /**
   * Returns whether another queue may have a copy of the job, which would miss a change. A queue
   * that leaves keeps its jobs without a message until it has no message in flight.
   */
  #isMoving(job: JobRow | undefined): boolean {
    const { gate, limits, messages } = this.#state
    if (!gate.is('transferring')) return job?.state === ARRIVING
    if (job?.state === 'queued') return messages.get(job.id)?.place !== 'in_flight'
    if (job?.state === 'blocked' || job?.state === 'suspended') return limits.inFlight === 0
    return job === undefined || !needsNoInput(job)
  }

  resume(job: JobRow | undefined): void {
    if (job?.state !== 'suspended' || this.#state.isClosed) return
    if (this.#records.slots?.keepsSuspended(job)) return
    this.#records.suspended--
    this.#records.set({ ...job, state: 'blocked', wakeMs: 0 })
  }

  #delivered({ attempt, consumer, id }: StepClaim): StoredMessage | undefined {
    const stored = this.#state.messages.get(id)
    const isHeld = stored?.place === 'in_flight' && stored.isWith(consumer, attempt)
    return isHeld && this.#records.queued.has(id) ? stored : undefined
  }

  /** Runs the changes of one job one after another, because each reads before it writes. */
  #inTurn<T>(id: string, change: () => Promise<T>): Promise<T> {
    const turn = this.#turns.get(id)?.then(change, change) ?? change()
    const forget = () => this.#turns.get(id) === turn && this.#turns.delete(id)
    this.#turns.set(id, turn)
    turn.then(forget, forget)
    return turn
  }

  async #row(id: string): Promise<JobRow | undefined> {
    const records = this.#records
    const known = records.peek(id)
    if (known !== undefined) return known ?? undefined
    const [row] = await records.archive.table.readJobs(this.#state.name, [id])
    return records.peek(id) ?? row
  }

  async #signalCount(id: string): Promise<number> {
    return Number((await this.#parts(id, JOB_PARTS.signalCount, 0))[0]?.value ?? 0)
  }

  async #allParts(id: string, prefix: string): Promise<JobPart[]> {
    const all = [...(await this.#parts(id, prefix, 0))]
    for (let known = 0; known < all.length; ) {
      known = all.length
      const afterName = (all.at(-1) as JobPart).name
      const { table } = this.#records.archive
      all.push(...(await table.jobParts(this.#state.name, id, prefix, afterName)))
    }
    return all
  }

  /** @throws StorageError while a part of the job could not be written, and so cannot be read. */
  async #parts(id: string, prefix: string, place: number) {
    const { journal, name } = this.#state
    await journal?.flushed()
    journal?.checkJobSaved(id)
    const afterName = place === 0 ? '' : numberedPart(prefix, place - 1)
    return this.#records.archive.table.jobParts(name, id, prefix, afterName)
  }
}
