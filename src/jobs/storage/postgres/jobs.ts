/**
 * Reads and updates jobs in PostgreSQL. Changes that follow from a job's message are made by
 * the statement that changes the message.
 */

import { gathered } from '../../../core/storage/postgres/gather.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { storableText } from '../../../core/storage/postgres/storable-text.ts'
import { termsOf } from '../../wire/index.ts'
import {
  type FailureLimits,
  JOBS_PRUNED_AT_ONCE,
  type JobPart,
  type JobPartSize,
  type JobScan,
  PART_CHARACTERS_MAX,
} from '../job-table.ts'
import { lastPages } from '../last-pages.ts'
import type { Cursors } from './cursors.ts'
import { PostgresJobFollowers } from './job-followers.ts'
import { PostgresJobSignals } from './job-signals.ts'
import { PostgresJobSlots } from './job-slots.ts'
import * as sql from './job-statements.ts'
import { PostgresJobSteps } from './job-steps.ts'
import type { PostgresClaim } from './queue-store-types.ts'

/** `unchanged` means that the job still has the version that the caller named. */
export type PostgresJobReading = sql.PostgresJob | 'unchanged' | undefined

type NewPart = JobPart & {
  readonly queue: number
  readonly id: string
  readonly claim: PostgresClaim | undefined
}

interface Reading {
  readonly queue: number
  readonly ids: readonly string[]
  readonly versions: ReadonlyMap<string, string> | undefined
}

const READ_AT_ONCE = 2_000
/** A part counts as at least this large, which bounds the rows of one statement. */
const PART_BYTES = 100
/** No encoding of PostgreSQL needs more bytes for a character. */
const CHARACTER_BYTES_MAX = 4

export class PostgresJobTables {
  readonly #query: Query
  readonly #cluster: string
  readonly steps: PostgresJobSteps
  readonly signals: PostgresJobSignals
  readonly slots: PostgresJobSlots
  readonly followers: PostgresJobFollowers
  /** Callers that ask at the same time share one statement. */
  readonly #read = gathered<Reading, PostgresJobReading[]>({
    weightMax: READ_AT_ONCE,
    weightOf: ({ ids }) => ids.length,
    run: (readings) => this.#readAll(readings),
  })
  readonly #readFirstPart = gathered<sql.PartRange, JobPart[]>({
    weightMax: READ_AT_ONCE,
    weightOf: () => 1,
    run: async (ranges) => {
      const rows = await sql.readFirstParts(this.#query, {
        queues: ranges.map(({ queue }) => queue),
        ids: ranges.map(({ id }) => id),
        prefixes: ranges.map(({ prefix }) => prefix),
        afterNames: ranges.map(({ afterName }) => afterName),
      })
      const byPlace = new Map(rows.map(({ place, ...part }) => [place, [part]]))
      return ranges.map((_, at) => byPlace.get(at + 1) ?? [])
    },
  })
  readonly #addParts = gathered<readonly NewPart[], undefined>({
    weightMax: PART_CHARACTERS_MAX,
    weightOf: (parts) => parts.reduce((sum, { value }) => sum + PART_BYTES + value.length, 0),
    run: async (calls) => {
      const parts = calls.flat()
      await sql.writeParts(this.#query, {
        queues: parts.map(({ queue }) => queue),
        ids: parts.map(({ id }) => id),
        names: parts.map(({ name }) => name),
        values: parts.map(({ value }) => value),
        claimedIds: parts.map(({ claim }) => claim?.id ?? null),
        consumers: parts.map(({ claim }) => claim?.consumer ?? null),
        attempts: parts.map(({ claim }) => claim?.attempt ?? null),
        tokens: parts.map(({ claim }) => claim?.token ?? null),
      })
      return calls.map(() => undefined)
    },
  })

  constructor(query: Query, cluster: string, cursors: Cursors) {
    this.#query = query
    this.#cluster = cluster
    this.followers = new PostgresJobFollowers(query)
    this.slots = new PostgresJobSlots(query)
    this.signals = new PostgresJobSignals(query)
    this.steps = new PostgresJobSteps(query, cursors, this.signals)
  }

  /** Returns one reading for each id, which is undefined if there is no such job. */
  read(
    queue: number,
    ids: readonly string[],
    versions?: ReadonlyMap<string, string>,
  ): Promise<PostgresJobReading[]> {
    return this.#read({ queue, ids, versions })
  }

  async stored(queue: number, id: string): Promise<sql.PostgresStoredJob | undefined> {
    return (await sql.readStoredJob(this.#query, { queue, id }))[0]
  }

  scan(queue: number, scan: JobScan): Promise<readonly sql.PostgresScannedJob[]> {
    const { before, idPrefix, ids, key, max, sinceMs, states, tags } = scan
    const bounds = { queue, beforeMs: before.submittedMs, beforeId: before.id, sinceMs, max }
    if (ids !== undefined) return sql.scanByIds(this.#query, { ...bounds, values: ids })
    if (idPrefix !== undefined)
      return sql.scanByPrefixes(this.#query, { ...bounds, values: [idPrefix] })
    if (tags !== undefined) return sql.scanByTags(this.#query, { ...bounds, values: termsOf(tags) })
    if (key === undefined) return sql.scanByStates(this.#query, { ...bounds, values: states })
    return sql.scanByKeys(this.#query, { ...bounds, values: [storableText(key)] })
  }

  async runningIds(queue: number): Promise<string[]> {
    return (await sql.runningJobs(this.#query, { queue })).map(({ name }) => name)
  }

  failedParents(queue: number, afterId: string, max: number) {
    return sql.failedParents(this.#query, { queue, afterId, max })
  }

  // --- parts ---

  async parts(
    queue: number,
    id: string,
    prefix: string,
    afterName: string,
    bytesMax = PART_CHARACTERS_MAX,
  ): Promise<JobPart[]> {
    if (bytesMax === 1) return this.#readFirstPart({ queue, id, prefix, afterName })
    const max = Math.ceil(bytesMax / PART_BYTES)
    const page = await sql.readParts(this.#query, { queue, id, prefix, afterName, bytesMax, max })
    const characters = page.reduce((sum, { value }) => sum + value.length, 0)
    if (page.length < max && CHARACTER_BYTES_MAX * characters < bytesMax) lastPages.add(page)
    return page
  }

  partSizes(queue: number, id: string, prefix: string): Promise<JobPartSize[]> {
    return sql.readPartSizes(this.#query, { queue, id, prefix })
  }

  /** A part that exists keeps its value. Parts of unknown jobs are ignored. */
  async addParts(
    queue: number,
    parts: readonly (JobPart & { id: string })[],
    claim?: PostgresClaim,
  ): Promise<void> {
    await this.#addParts(parts.map((part) => ({ ...part, claim, queue })))
  }

  async removeParts(queue: number, parts: readonly { id: string; name: string }[]): Promise<void> {
    const ids = parts.map(({ id }) => id)
    await sql.deleteParts(this.#query, { queue, ids, names: parts.map(({ name }) => name) })
  }

  // --- attempts ---

  /**
   * Stores a provisional result. Returns false unless the message was pushed to subscribers of a
   * node.
   */
  async offerResult(
    queue: number,
    { attempt, id }: PostgresClaim,
    result: string,
  ): Promise<boolean> {
    return isOne(await sql.offerResult(this.#query, { queue, id, attempt, result }))
  }

  /** Returns false if the job has no message. */
  async cancelQueued(
    queue: number,
    id: string,
    { beganMs, error, isReported }: sql.JobEnding,
    claim?: PostgresClaim,
  ): Promise<boolean> {
    const reason = storableText(error)
    return isOne(
      await sql.cancelQueued(this.#query, { ...claim, queue, id, reason, isReported, beganMs }),
    )
  }

  // --- blocked jobs ---

  /** Stores a blocked job. Returns false if a job with that id already exists. */
  async block(
    queue: number,
    id: string,
    job: sql.NewBlockedJob,
    history?: { readonly parts: readonly JobPart[]; readonly signalCount: number },
  ): Promise<boolean> {
    const row = { ...job, queue, id, key: storableText(job.key) }
    const insert = job.ancestor === undefined ? sql.insertBlocked : sql.insertRelay
    if (history === undefined) return isOne(await insert(this.#query, row))
    const { parts, signalCount } = history
    const [names, values] = [parts.map(({ name }) => name), parts.map(({ value }) => value)]
    return isOne(await sql.insertFork(this.#query, { ...row, signalCount, names, values }))
  }

  async blocked(queue: number, id: string): Promise<sql.PostgresBlockedJob | undefined> {
    return (await sql.readBlocked(this.#query, { queue, id }))[0]
  }

  /** Returns the ids of the blocked jobs, oldest first. */
  async blockedIds(queue: number): Promise<string[]> {
    return (await sql.blockedIds(this.#query, { queue })).map(({ name }) => name)
  }

  /** Returns false if the job is neither blocked nor suspended. */
  async endBlocked(queue: number, id: string, ending: sql.JobEnding): Promise<boolean> {
    const error = storableText(ending.error)
    const end = ending.state === 'failed' ? sql.failBlocked : sql.cancelBlocked
    return isOne(await end(this.#query, { ...ending, queue, id, error }))
  }

  async removeBlocked(queue: number): Promise<number> {
    return (await sql.removeBlocked(this.#query, { queue })).length
  }

  /**
   * Makes an ended job blocked again. Returns false if the job's end time is no longer `endedMs`,
   * or if the job still has a message.
   */
  async reopen(queue: number, id: string, endedMs: number, job: sql.PostgresBlockedJob) {
    return isOne(await sql.reopenJob(this.#query, { ...job, queue, id, endedMs }))
  }

  // --- failure handlers ---

  async leaseFailure(queue: number, seconds: number): Promise<string | undefined> {
    return (await sql.leaseFailure(this.#query, { queue, seconds }))[0]?.name
  }

  /** @param seconds The new length of the lease, or null if the failure is handled. */
  async settleFailure(queue: number, id: string, endedMs: number, seconds: number | null) {
    await sql.settleFailure(this.#query, { queue, id, endedMs, seconds })
  }

  // --- pruning ---

  /**
   * Counts the jobs of one queue, or of every queue of the cluster.
   * @param keptMax If given, it counts only this many ended jobs of each queue.
   */
  count(queue?: number, keptMax?: number): Promise<readonly sql.PostgresJobCounts[]> {
    return sql.countJobs(this.#query, { cluster: this.#cluster, queue, keptMax })
  }

  /** Stores the limits of one kind of process, which {@link count} reports to all others. */
  async storeRetention(kind: string, limits: string): Promise<void> {
    await sql.storeRetention(this.#query, { cluster: this.#cluster, kind, limits })
  }

  /** Deletes the ended jobs beyond the limits that have no hold, in bounded batches. */
  async prune(
    { kept, oldestSeconds, options, queue }: sql.PostgresJobCounts,
    { countMax, seconds }: { readonly seconds: number; readonly countMax: number },
    { sparesFailures = false } = {},
  ): Promise<{ readonly kept: number; readonly dropped: number }> {
    const total = { kept, dropped: 0 }
    if (kept <= countMax && (oldestSeconds ?? 0) < seconds) return total
    const [oldest] =
      kept > countMax ? await sql.oldestKept(this.#query, { queue, keptMax: countMax }) : []
    const limits = { queue, options, seconds, beforeMs: oldest?.ms ?? 0, max: JOBS_PRUNED_AT_ONCE }
    for (let fromMs = 0; ;) {
      const [batch] = await sql.pruneJobs(this.#query, { ...limits, fromMs, sparesFailures })
      const { deleted = 0, dropped = 0, lastMs } = batch ?? {}
      fromMs = lastMs ?? fromMs
      total.kept = Math.max(0, total.kept - deleted)
      total.dropped += dropped
      if (deleted < JOBS_PRUNED_AT_ONCE) return total
    }
  }

  /** Deletes the failed jobs that {@link prune} has spared for long enough. Returns their ids. */
  async pruneFailures(
    { kept, oldestSeconds, options, queue }: sql.PostgresJobCounts,
    { countMax, expiresLetters, seconds }: FailureLimits,
  ): Promise<string[]> {
    const ids: string[] = []
    const hasOld = (oldestSeconds ?? 0) >= seconds
    const limits = { queue, options, seconds, countMax, max: JOBS_PRUNED_AT_ONCE }
    for (let isMore = hasOld || kept > countMax; isMore;) {
      if (hasOld && expiresLetters) await sql.expireLetters(this.#query, limits)
      const deleted = await sql.pruneFailures(this.#query, limits)
      ids.push(...deleted.map(({ name }) => name))
      isMore = deleted.length === JOBS_PRUNED_AT_ONCE
    }
    return ids
  }

  async #readAll(readings: readonly Reading[]): Promise<PostgresJobReading[][]> {
    const rows = await sql.readJobs(this.#query, {
      queues: readings.flatMap(({ ids, queue }) => ids.map(() => queue)),
      ids: readings.flatMap(({ ids }) => ids),
      versions: readings.flatMap(({ ids, versions }) => ids.map((id) => versions?.get(id) ?? null)),
    })
    const byPlace = new Map(rows.map((row) => [row.place, row]))
    let place = 0
    return readings.map(({ ids }) =>
      ids.map(() => {
        const row = byPlace.get(++place)
        if (row === undefined) return 'unchanged'
        return row.id === null && !row.isStarting ? undefined : row
      }),
    )
  }
}

function isOne(rows: readonly unknown[]): boolean {
  return rows.length > 0
}
