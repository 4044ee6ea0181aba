/**
 * The steps of jobs in a queue that one node has. Memory holds only the number of suspended jobs
 * and the earliest time at which one is due. A job resumes by becoming a blocked job with nothing
 * left to wait for, which job-dependencies.ts sends to the queue exactly once.
 */
import { type Cancel, copiedText } from '../../../../../core/base/index.ts'
import {
  hasEnded,
  INTERRUPTED_NOTE,
  JOB_PARTS,
  type JobPart,
  type JobRow,
  numberedPart,
  PART_CHARACTERS_MAX,
  REWOUND_PARTS,
  type SeenRun,
  type StoredWait,
  type WaitPart,
} from '../../../../storage/index.ts'
import {
  forkFence,
  type JobHistoryPage,
  type JobReference,
  LATE_FORK_REFUSAL,
  type QueueMessage,
  type Suspension,
} from '../../../../wire/index.ts'
import { blockedParts, newRow } from '../../../front/jobs/job-entries.ts'
import { JobMovingError } from '../../../front/jobs/job-errors.ts'
import {
  type Appended,
  type MessageContent,
  type Rewritten,
  type StepClaim,
  type StepStore,
  withContent,
} from '../../../front/jobs/step-store.ts'
import type { BlockAnswer, BlockedJob } from '../../../front/jobs/stored-job.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { LocalAcknowledgements } from '../acknowledgements.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { JobRecords } from './job-records.ts'
import type { JobTurns } from './job-turns.ts'
import { ageSignalKeys } from './local-signals.ts'

const WOKEN_AT_ONCE = 500
/** The wall clock may be set, so no timer waits longer than this. */
const CHECK_MS = 1_000
const FULL_PAUSE_MS = 100

export class LocalSteps implements StepStore {
  readonly #state: LocalQueueState
  readonly #records: JobRecords
  readonly #turns: JobTurns
  readonly #acknowledgements: LocalAcknowledgements
  /** The place after the last list that was stored for a message. */
  readonly #places = new WeakMap<StoredMessage, number>()
  /** No job is due before this time, in Unix milliseconds. */
  #nextWakeMs = Number.POSITIVE_INFINITY
  #cancelTimer: Cancel | undefined
  #isWaking = false

  constructor(state: LocalQueueState, turns: JobTurns, acknowledgements: LocalAcknowledgements) {
    this.#state = state
    this.#records = state.jobs
    this.#turns = turns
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
    const { deadlines } = this.#records
    const now = this.#state.env.clock.wall()
    const leftMs = claim && deadlines?.leftMs(id)
    const deadline = leftMs !== undefined && leftMs > 0 && { deadline: now + leftMs / 1000 }
    if (leftMs !== undefined && !deadline) await deadlines?.enforce(id)
    const read = async (prefix: string, place: number) =>
      (await this.#turns.parts(id, prefix, place)).map(({ value }) => value)
    const [steps, signals] = await Promise.all([
      read(JOB_PARTS.step, stepPlace),
      read(JOB_PARTS.signal, signalPlace),
    ])
    const characters = [...steps, ...signals].reduce((sum, text) => sum + text.length, 0)
    const stored = claim && this.#turns.delivered(claim)
    // The first list of a new run then needs no read of its own.
    if (stored && stepPlace === 0 && steps.length === 0 && !this.#places.has(stored))
      this.#places.set(stored, 0)
    if (signals.length > 0) this.#records.signalsRead(id)
    const fair_key = stored?.message.options.fair_key
    const held = claim && {
      is_held: stored !== undefined,
      ...(fair_key && { fair_key }),
      ...deadline,
    }
    return { steps, signals, is_complete: characters < PART_CHARACTERS_MAX, now, ...held }
  }

  async append(
    claim: StepClaim,
    place: number,
    records: string,
    parts?: readonly JobPart[],
  ): Promise<Appended | undefined> {
    const stored = this.#turns.delivered(claim)
    if (stored === undefined) return undefined
    const next = this.#places.get(stored)
    if (next !== place) {
      const [[known], previous] = await Promise.all([
        this.#turns.parts(claim.id, JOB_PARTS.step, place),
        place === 0 ? undefined : this.#turns.parts(claim.id, JOB_PARTS.step, place - 1),
      ])
      if (this.#turns.delivered(claim) !== stored) return undefined
      if (known !== undefined) return known.value === records ? this.#appended(claim.id) : undefined
      // Another list was stored during the read, perhaps at this place.
      if (this.#places.get(stored) !== next) return this.append(claim, place, records, parts)
      if (previous?.length === 0) return undefined
    }
    this.#places.set(stored, place + 1)
    const name = numberedPart(JOB_PARTS.step, place)
    this.#records.archive.write(['jobPart', claim.id, name, copiedText(records)])
    if (parts !== undefined) this.#records.archive.writeParts(claim.id, parts)
    await this.#state.journal?.written()
    return this.#appended(claim.id)
  }

  #appended(id: string): Appended {
    return { signals: this.#records.signalCounts.get(id) ?? 0 }
  }

  async appendToEnded(id: string, endedMs: number, list: JobPart): Promise<void> {
    await this.#turns.withRow(id, (job) => {
      if (this.#turns.isMoving(job)) throw new JobMovingError(this.#state.name, id)
      if (job?.sinceMs === endedMs && hasEnded(job)) this.#records.archive.writeParts(id, [list])
    })
    await this.#state.journal?.written()
  }

  rewrite(claim: StepClaim, { parts = [], progress: notes }: Rewritten): Promise<void> {
    const { archive, queued } = this.#records
    return this.#turns.inTurn(claim.id, async () => {
      if (this.#turns.delivered(claim) === undefined) return
      archive.writeParts(claim.id, parts)
      // The row is stored when the delivery ends.
      const job = queued.get(claim.id) as JobRow
      queued.set(job.id, { ...job, progress: job.progress.map((one) => notes?.get(one) ?? one) })
      await this.#state.journal?.written()
    })
  }

  restart(
    claim: StepClaim,
    records: string,
    dropped: readonly number[],
    content?: MessageContent,
  ): Promise<boolean> {
    const { id } = claim
    const { archive, signalCounts } = this.#records
    return this.#turns.inTurn(id, async () => {
      const [[first], signals, keys, after] = await Promise.all([
        this.#turns.parts(id, JOB_PARTS.step),
        this.#turns.allParts(id, JOB_PARTS.signal),
        this.#turns.allParts(id, JOB_PARTS.signalKey),
        this.#childrenOf(id),
      ])
      const steps = await archive.table.jobPartSizes(this.#state.name, id, JOB_PARTS.step)
      const stored = this.#turns.delivered(claim)
      if (stored === undefined) return false
      if (first?.value !== records) {
        const gone = new Set(dropped)
        const kept = signals.filter((_, place) => !gone.has(place))
        for (const { name } of [...steps, ...signals]) archive.write(['jobPart', id, name, null])
        ageSignalKeys(archive, id, keys)
        archive.writeParts(id, [
          { name: numberedPart(JOB_PARTS.step, 0), value: copiedText(records) },
          ...kept.map(({ value }, place) => ({
            name: numberedPart(JOB_PARTS.signal, place),
            value,
          })),
          { name: JOB_PARTS.signalCount, value: String(kept.length) },
        ])
        this.#places.set(stored, 1)
        signalCounts.delete(id)
      }
      if (claim.token === undefined) await this.#state.journal?.written()
      else await this.#requeue(stored, claim.consumer, after, content)
      return true
    })
  }

  /** Ends the delivery of a run whose history was replaced, and puts the run back in its queue. */
  async #requeue(
    stored: StoredMessage,
    consumer: string,
    after: readonly JobReference[],
    content?: MessageContent,
  ): Promise<void> {
    const { attempt, message } = stored
    const job = this.#records.queued.get(message.message_id) as JobRow
    const parts = this.#messageParts(content ? withContent(message, content) : message, after)
    this.#records.apply('restart', job, { row: { row: null }, stored, parts })
    await this.#acknowledgements.acknowledge(job.id, consumer, attempt)
  }

  /** See `JobStore.rewind`. */
  rewind(
    id: string,
    seen: SeenRun,
    parts: readonly JobPart[],
    job: BlockedJob,
  ): Promise<BlockAnswer> {
    const { deadLetters, journal, messages, name } = this.#state
    const [records, turns] = [this.#records, this.#turns]
    return turns.inTurn(id, async () => {
      const after = await this.#childrenOf(id)
      // Appends take no turn, so nothing may be awaited between these reads and the write.
      journal?.writeNow()
      const { archive } = records
      const [row, stored] = [records.getNow(id), messages.get(id)]
      if (turns.isMoving(row)) throw new JobMovingError(name, id)
      if (!this.#isForkable(row, seen)) return { isNew: false, problem: LATE_FORK_REFUSAL }
      const isInUse = stored || deadLetters.isReserved(id) || archive.isPinned(id)
      if (!this.#isAsSeen(row, seen) || (hasEnded(row) && isInUse)) return { isNew: false }
      // An ended run must not bring back its old claim to a slot, or its deadline.
      this.#deleteParts(id, hasEnded(row) ? [...REWOUND_PARTS, JOB_PARTS.input] : REWOUND_PARTS)
      archive.writeParts(id, parts)
      records.signalCounts.delete(id)
      if (stored !== undefined) this.#places.delete(stored)
      const consumer = stored?.place === 'in_flight' && stored.deliveries[0]?.subscriber
      if (hasEnded(row)) {
        const { key, submittedMs, traceId } = row
        const fresh = { ...newRow(id, 'blocked', records.nowMs()), key, submittedMs, traceId }
        records.apply('start', row, { row: { ...fresh, wakeMs: 0 }, parts: blockedParts(job) })
      } else if (consumer) await this.#requeue(stored, consumer, after)
      else records.wake(row)
      await journal?.written()
      return { isNew: true }
    })
  }

  /** Blocks the process. */
  #deleteParts(id: string, prefixes: readonly string[]): void {
    const { archive } = this.#records
    const old = prefixes.flatMap((prefix) => archive.now.jobPartSizes(this.#state.name, id, prefix))
    for (const part of old) archive.write(['jobPart', id, part.name, null])
  }

  /** Blocks the process. It tells the runs of one id apart as `LocalJobs.instance` does. */
  #isForkable(row: JobRow | undefined, { beganMs }: SeenRun): row is JobRow {
    if (row === undefined) return false
    const { id, submittedMs } = row
    return (
      Number(this.#records.archive.partNow(id, JOB_PARTS.replaced) ?? submittedMs) === beganMs &&
      !this.#state.tombstones.has(forkFence({ beganMs, id }))
    )
  }

  /** Blocks the process. */
  #isAsSeen(
    row: JobRow,
    { conflictingText, endedMs, generation, nextList, signalCount }: SeenRun,
  ): boolean {
    const { archive } = this.#records
    const read = (name: string) => archive.partNow(row.id, name) ?? ''
    const lists = archive.now.jobPartSizes(this.#state.name, row.id, JOB_PARTS.step)
    const first = read(numberedPart(JOB_PARTS.step, 0))
    return (
      (hasEnded(row) ? row.sinceMs : undefined) === endedMs &&
      (INTERRUPTED_NOTE.generation.exec(first)?.[1] ?? '') === generation &&
      Number(read(JOB_PARTS.signalCount)) === signalCount &&
      !lists.some(({ name }) => name >= nextList && read(name).includes(conflictingText))
    )
  }

  suspend(
    claim: StepClaim,
    signalsSeen: number,
    wakeAt: number | null,
    wait?: StoredWait,
  ): Promise<Suspension> {
    const { attempt, consumer, id } = claim
    return this.#turns.inTurn(id, async () => {
      const [signals, after] = await Promise.all([
        this.#turns.signalCount(id),
        this.#childrenOf(id),
      ])
      const stored = this.#turns.delivered(claim)
      if (stored === undefined) return 'lost'
      if (signals > signalsSeen) return 'signalled'
      this.setSuspended('suspend', stored.message, after, wakeAt, wait)
      this.#records.slots?.suspended(id, wait?.yieldsSlot === true)
      await this.#acknowledgements.acknowledge(id, consumer, attempt)
      return 'suspended'
    })
  }

  /** Makes a queued job a suspended one. The caller removes its message in the same turn. */
  setSuspended(
    event: 'suspend' | 'hold',
    message: QueueMessage,
    after: readonly JobReference[],
    wakeAt: number | null,
    wait: StoredWait | undefined,
  ): void {
    const wakeMs = wakeAt === null ? null : Math.ceil(wakeAt * 1000)
    const job = this.#records.queued.get(message.message_id) as JobRow
    const sinceMs = this.#records.nowMs()
    const stored = this.#state.messages.get(job.id)
    const parts = this.#messageParts(message, after)
    if (wait !== undefined) {
      const part: WaitPart = { ...wait, suspendedMs: sinceMs }
      parts.push({ name: JOB_PARTS.wait, value: JSON.stringify(part) })
    }
    this.#records.apply(event, job, { row: { sinceMs, row: null, wakeMs }, parts, stored })
    this.wakeBy(wakeMs)
  }

  /** Returns the parts from which a job's message is sent again. */
  #messageParts(message: QueueMessage, after: readonly JobReference[]): JobPart[] {
    const { options: all, payload, topic } = message
    const { delay_seconds: _, replace_key: __, ...options } = all
    const repeatKey = this.#state.env.random.ulid()
    return blockedParts({ topic, payload: payload.text, options, repeatKey, after })
  }

  async #childrenOf(id: string): Promise<JobReference[]> {
    return JSON.parse((await this.#turns.parts(id, JOB_PARTS.children))[0]?.value ?? '[]')
  }

  async dropRelay(id: string): Promise<void> {
    if (this.#records.blocked.has(id)) this.#records.remove(id)
  }

  /** Returns false if the job is not suspended. */
  cancel(id: string, reason: string): Promise<boolean> {
    return this.#turns.inTurn(id, async () => {
      const job = await this.#turns.row(id)
      if (job?.state !== 'suspended') return false
      if (this.#turns.isMoving(job)) throw new JobMovingError(this.#state.name, id)
      this.#records.apply('cancel', job, { error: reason })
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
      await Promise.all(ids.map((id) => this.#turns.withRow(id, (job) => this.#records.wake(job))))
      this.wakeBy(nextWakeMs)
    } catch {
      // The journal reports a storage that fails.
      this.#nextWakeMs = nowMs
      pauseMs = CHECK_MS
    }
    this.#isWaking = false
    this.#setTimer(pauseMs)
  }
}
