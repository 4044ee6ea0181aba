/** Erases jobs and messages from a local queue. */

import { RawJson } from '../../../../core/wire/index.ts'
import { hasEnded, JOB_PARTS } from '../../../storage/index.ts'
import {
  ERASED_ID_SECONDS,
  FENCE_SECONDS,
  PAST_TOMBSTONE,
  type QueueMessage,
  type QueueSendOptions,
  REUSED_TOMBSTONE,
  TOMBSTONE_PREFIX,
} from '../../../wire/index.ts'
import { fingerprintOf } from '../../front/deduplication.ts'
import type {
  ErasedMessages,
  ErasureStore,
  JobInstance,
  TagSelection,
} from '../../front/erasure-store.ts'
import { isJob } from '../../front/jobs/job-store.ts'
import type { MessageOperations, TaggedMessage } from '../../front/message-operations.ts'
import { givenMsOf, scheduledMsOf } from '../../front/ticks.ts'
import type { LocalContents } from './contents.ts'
import type { LocalJobs } from './jobs/local-jobs.ts'
import { firstBatch } from './letters/dead-letters.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { MessageLifecycle } from './message-lifecycle.ts'
import type { Backlog } from './storage/backlog.ts'
import type { QueuePlace } from './storage/journal.ts'

interface EngineParts {
  readonly jobs: LocalJobs
  readonly operations: MessageOperations
  readonly contents: LocalContents
  readonly lifecycle: MessageLifecycle
  readonly place: QueuePlace | undefined
  readonly backlog: Backlog | undefined
}

type Content = Pick<QueueMessage, 'payload' | 'topic'> & { readonly options: QueueSendOptions }

export class LocalErasure implements ErasureStore {
  readonly jobs: LocalJobs
  readonly operations: MessageOperations
  readonly tombstones: LocalQueueState['tombstones']
  readonly #state: LocalQueueState
  readonly #parts: EngineParts

  constructor(state: LocalQueueState, parts: EngineParts) {
    this.jobs = parts.jobs
    this.operations = parts.operations
    this.tombstones = state.tombstones
    this.#state = state
    this.#parts = parts
  }

  async fence(names: readonly string[]): Promise<void> {
    for (const name of names) this.#state.addTombstone(name, FENCE_SECONDS * 1000)
    await this.#state.journal?.written()
  }

  async freeId(id: string, beforeMs: number): Promise<boolean> {
    const leftMs = this.tombstones.free(id, beforeMs)
    if (leftMs === undefined) return false
    this.#state.addTombstone(REUSED_TOMBSTONE + id, leftMs)
    this.#state.journal?.record(['dropFingerprints', [TOMBSTONE_PREFIX + id]])
    await this.#state.journal?.written()
    return true
  }

  async current(id: string) {
    const [job, [scheduled]] = await Promise.all([
      this.jobs.instance(id),
      this.jobs.parts(id, JOB_PARTS.scheduled, ''),
    ])
    if (job === undefined) return undefined
    // A stored tick may have this time only in its message.
    const scheduledMs = scheduled
      ? Number(scheduled.value)
      : scheduledMsOf(job.message?.options ?? {})
    return { ...job, givenMs: givenMsOf(job.beganMs, scheduledMs) }
  }

  withInstance<T>({ id }: JobInstance, cancel: (jobs: LocalJobs) => Promise<T>): Promise<T> {
    return this.#state.jobs.archive.pin([id], () => cancel(this.jobs))
  }

  eraseJobs(instances: readonly JobInstance[]): Promise<string[]> {
    const ids = instances.map(({ id }) => id)
    return this.#state.jobs.archive.pin(ids, () => this.#erasePinned(instances))
  }

  async #erasePinned(instances: readonly JobInstance[]): Promise<string[]> {
    const { jobs: records, journal } = this.#state
    const read = await Promise.all(
      instances.map(async (one) => ({ ...one, job: await this.current(one.id) })),
    )
    const meant = read.filter(({ beganMs, job }) => job === undefined || job.beganMs <= beganMs)
    // Nothing is awaited between this check and the deletion.
    for (const { id } of meant) {
      const latest = records.peek(id)
      if (latest && !hasEnded(latest)) throw new Error(`job ${id} has just been started again`)
    }
    const ids = meant.map(({ id }) => id)
    for (const id of ids) {
      this.#state.addTombstone(id, ERASED_ID_SECONDS * 1000)
      this.#state.addTombstone(PAST_TOMBSTONE + id, FENCE_SECONDS * 1000)
    }
    const contents = meant.flatMap(({ job }) => job?.message ?? [])
    this.#forgetFingerprints(
      ids,
      contents.map((one) => ({ ...one, payload: new RawJson(one.payload) })),
    )
    const erased: string[] = []
    this.#state.deadLetters.prefetch(ids)
    for (const { id, job } of meant) {
      const latest = records.peek(id)
      // A cancelled job keeps its message while its handler holds a key.
      this.#removeMessage(id, undefined)
      this.jobs.dropDeadLetter(id)
      if (job === undefined || latest === null) continue
      records.remove(id)
      records.archive.kept = Math.max(0, records.archive.kept - 1)
      erased.push(id)
    }
    await journal?.written()
    return erased
  }

  async eraseMessages(selection: TagSelection): Promise<ErasedMessages> {
    const { isDryRun, tags, untilMs } = selection
    const { deadLetters, journal, messages, reserved } = this.#state
    const isMeant = ({ message }: { message: QueueMessage }) =>
      givenMsOf(message.created_at * 1000, scheduledMsOf(message.options)) <= untilMs
    let found: TaggedMessage[] = []
    let count = 0
    for await (const page of this.#parts.contents.taggedPages(tags)) {
      found = page.filter((one) => isMeant(one) && !isJob(one.message))
      count += found.length
      if (count > 0 && !isDryRun) break
    }
    const meantLetters = deadLetters
      .all(tags)
      .map(({ letter }) => letter)
      .filter(
        (one) =>
          isMeant(one) && !(isJob(one.message) && this.#state.jobs.getNow(one.message.message_id)),
      )
    if (isDryRun) return { messages: count, deadLetters: meantLetters.reduce((sum) => sum + 1, 0) }
    const letters = firstBatch(meantLetters)
    const counts = { messages: count, deadLetters: letters.length }
    const all = [...found, ...letters].map(({ message }) => message)
    const ids = all.map(({ message_id }) => message_id)
    if (reserved.size > 0 || ids.some((id) => deadLetters.isReserved(id)))
      throw new Error('an operator is moving its messages')
    if (ids.some((id) => messages.get(id)?.place === 'recording')) {
      await journal?.written()
      return this.eraseMessages(selection)
    }
    const gone = this.#goneAmong(found.flatMap(({ row }) => row ?? []))
    for (const { message, row } of found)
      if (!gone.has(row)) this.#removeMessage(message.message_id, row)
    deadLetters.prefetch(ids)
    for (const { message } of letters) this.jobs.dropDeadLetter(message.message_id)
    this.#forgetFingerprints(ids, all)
    await journal?.written()
    return counts
  }

  /** A message may have left the store since it was read, and must not leave the backlog twice. */
  #goneAmong(rows: readonly number[]): ReadonlySet<number | undefined> {
    if (rows.length === 0) return new Set()
    this.#state.journal?.writeNow()
    return new Set(this.#parts.place?.storage.now.queues.missing(this.#state.name, rows))
  }

  #removeMessage(id: string, row: number | undefined): void {
    const { backlog, contents, lifecycle } = this.#parts
    const stored = this.#state.messages.get(id)
    if (row !== undefined && stored?.order !== row) backlog?.remove(row)
    else if (stored?.place === 'in_flight') lifecycle.erase(stored)
    else if (stored !== undefined) contents.remove(stored)
  }

  /**
   * A fingerprint from before a restart does not know its message's id, so it is computed again.
   */
  #forgetFingerprints(ids: readonly string[], contents: readonly Content[]): void {
    const { config, deduplication, journal } = this.#state
    if (!config.enable_deduplication || ids.length === 0) return
    const texts = [
      ...deduplication.fingerprintsOf(new Set(ids)),
      ...contents.map(({ options, payload, topic }) =>
        fingerprintOf(topic, payload, options.headers ?? {}),
      ),
    ]
    for (const text of texts) deduplication.refused(text)
    journal?.record(['dropFingerprints', texts])
  }
}
