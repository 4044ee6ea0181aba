/** The statements that signal jobs. Their functions are in `functions/signals.ts`. */

import type { Cancel } from '../../../core/base/index.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { storableText } from '../../../core/storage/postgres/storable-text.ts'
import type { Tags } from '../../wire/index.ts'
import { JOB_PARTS } from '../job-table.ts'
import { isReused, wasErasedSince } from './functions/erasure.ts'
import {
  IS_INSTANCE,
  milliseconds,
  type OneInstance,
  type PostgresBlockedJob,
  timeAt,
} from './job-statements.ts'
import { PostgresPendingStarts } from './pending-starts.ts'

export interface NewJobSignal {
  /** A job takes one signal under each key, so a sender can repeat it. */
  readonly key: string
  readonly name: string
  /** JSON text. */
  readonly value: string
  /** The member `start` of the signal's record, as JSON text. */
  readonly start?: string | undefined
  /** Set for a committed start. It begins a run only while the outbox has this row. */
  readonly outboxPlace?: string | undefined
  /**
   * When the delivery of an event began, in Unix milliseconds. If the run's id was erased then or
   * later, the event may have been erased with it, and the signal is refused.
   */
  readonly asOfMs?: number | undefined
  /** Keeps the signal of a handle from a run that has replaced a kept one since it was sent. */
  readonly sent?: SignalAge | undefined
}

/**
 * Nothing tells how long a request was under way, and the sender's clock may be wrong. A run that
 * follows a kept one refuses the first request, and answers with the time of the storage. A sender
 * that still waits asks again. The signal was then sent no later than that time, and at least
 * `ageMs` ago, and a run that began afterwards refuses it for good.
 */
interface SignalAge {
  readonly ageMs: number
  /** The time in the first answer, in Unix milliseconds. */
  readonly seenMs: number | undefined
}

interface Signalling extends NewJobSignal, OneInstance {
  readonly queue: number
  readonly id: string
}

interface Rules {
  readonly origin: string
  /** The job takes no signal once it has this many. */
  readonly max: number
}

interface Signalled {
  readonly outcome: string
  /** The stored state that the job had, or `unknown`. */
  readonly state: string
  /** The `StoredWait` of a suspended job, as JSON text. */
  readonly wait: string | null
  readonly nowMs?: number | null
}

interface NewRun extends Pick<PostgresBlockedJob, 'message'> {
  readonly jobKey: string | null
  readonly traceId: string | null
  readonly tags?: Tags | undefined
  /** When the job ended that the run replaces, if there is one. */
  readonly endedMs: number | undefined
  /** The records of the signals that it takes over from that job. */
  readonly inherited: readonly string[]
}

/** The replaced run, as it is to be stored under its new id. */
export interface PostgresKeptRun {
  readonly keptId: string
  readonly keptMessage: string
  readonly keptError: string | null
  /** The log of its attempts, as JSON text. */
  readonly keptLog: string
  readonly partNames: readonly string[]
  readonly partValues: readonly string[]
}

const addSignal = statement<Signalling & Rules, Signalled>(`
  SELECT * FROM mpreg.add_signal(@queue, @id, @key, @name, @value, @start, @origin, @max)`)

/** This is `Tombstones.refusesSignal`, for the signal of an event or of a `startOrSignal`. */
const IS_TOO_LATE = `(${wasErasedSince('@queue', '@id::text', '@asOfMs::float8')}
    OR @asOfMs::float8 IS NULL AND ${isReused('@queue', '@id::text')})`

const signalAsOf = statement<Signalling & Rules, Signalled>(`
  SELECT * FROM mpreg.add_signal(@queue, @id, @key, @name, @value, @start, @origin, @max)
  WHERE NOT ${IS_TOO_LATE}`)

const signalInstance = statement<Signalling & Rules, Signalled>(`
  WITH locked AS MATERIALIZED (
    SELECT name FROM mpreg.job WHERE queue = @queue AND name = @id AND ${IS_INSTANCE} FOR NO KEY UPDATE)
  SELECT added.*
  FROM locked, mpreg.add_signal(@queue, locked.name COLLATE "default", @key, @name, @value, @start, @origin, @max) added`)

const BEGAN = 'SELECT submitted FROM mpreg.job WHERE queue = @queue AND name = @id'
const hasPart = (name: string): string =>
  `EXISTS (SELECT FROM mpreg.job_part WHERE queue = @queue AND job = @id AND name = ${name})`

/**
 * See {@link SignalAge}. If the locked row differs from that of the snapshot, the run has just been
 * replaced, and the snapshot lacks its parts. A run began in the future if the clock was set back.
 */
const signalWithAge = statement<Signalling & Rules & SignalAge, Signalled>(`
  WITH added AS MATERIALIZED (
    SELECT * FROM mpreg.add_signal(@queue, @id, @key, @name, @value, @start, @origin, @max)
    WHERE CASE WHEN @seenMs::numeric IS NULL
      THEN ${hasPart(`'${JOB_PARTS.followsKept}'`)} OR (${BEGAN} FOR NO KEY UPDATE) <> (${BEGAN})
      ELSE (
        SELECT submitted <= clock_timestamp() AND submitted >
          least(${timeAt('@seenMs')}, statement_timestamp() - @ageMs::float8 * interval '1 ms')
        FROM (${BEGAN} FOR NO KEY UPDATE) locked)
      END IS NOT TRUE OR ${hasPart('@key')})
  SELECT *, NULL::float8 AS "nowMs" FROM added
  UNION ALL
  SELECT 'refused', 'removed', NULL, ceil(${milliseconds('clock_timestamp()')})::float8
  WHERE NOT EXISTS (SELECT FROM added)`)

const OUTBOX_ROW =
  'mpreg.pending_signal WHERE queue = @queue AND job = @id AND id = @outboxPlace::bigint'

/**
 * A run from the outbox counts as submitted when its transaction sent it. An erasure that follows
 * the commit therefore either deletes the row or finds the run.
 */
const beginBy = (call: string): string => `
  SELECT CASE
    WHEN ${IS_TOO_LATE} THEN mpreg.refuse_erased()
    WHEN @outboxPlace::bigint IS NOT NULL AND NOT EXISTS (SELECT FROM ${OUTBOX_ROW} FOR KEY SHARE) THEN false
    WHEN NOT ${call} THEN false
    WHEN @outboxPlace::bigint IS NOT NULL AND NOT mpreg.backdate_job(@queue, @id, greatest(
      (SELECT to_timestamp((prepared->>'at')::float8) FROM ${OUTBOX_ROW}),
      (SELECT submitted + interval '1 ms' FROM mpreg.job WHERE queue = @queue AND name = @id))) THEN false
    WHEN @tags::jsonb IS NULL THEN true
    ELSE mpreg.tag_job(@queue, @id, @tags)
  END AS "isBegun"`

const NEW_RUN = `@queue, @id, ${timeAt('@endedMs')}, @message, @jobKey, @traceId,
      @key, @name, @value, @start, @inherited::text[]`
const BEGIN_JOB = beginBy(`mpreg.begin_job(${NEW_RUN})`)

const beginAndKeep = statement<Signalling & NewRun & PostgresKeptRun, { isBegun: boolean }>(
  beginBy(`mpreg.begin_job_and_keep(${NEW_RUN},
      @keptId, @keptMessage, @keptError, @keptLog::jsonb, @partNames::text[], @partValues::text[])`),
)

const beginJob = statement<Signalling & NewRun, { isBegun: boolean }>(BEGIN_JOB)

/**
 * A run with other tags may serve another customer, whose erasure must spare the earlier children.
 * The statement's snapshot still shows the tags of the ended run.
 */
const replaceWithTags = statement<Signalling & NewRun, { isBegun: boolean }>(`
  WITH begun AS (${BEGIN_JOB}),
  unlinked AS (
    DELETE FROM mpreg.job_part
    WHERE (SELECT "isBegun" FROM begun)
      AND (SELECT tags FROM mpreg.job WHERE queue = @queue AND name = @id) IS DISTINCT FROM @tags::jsonb
      AND queue = @queue AND job = @id AND starts_with(name, '${JOB_PARTS.descendant}'))
  SELECT * FROM begun`)

export class PostgresJobSignals {
  readonly starts: PostgresPendingStarts
  readonly #query: Query
  readonly #lateListeners = new Map<number, (id: string) => void>()

  constructor(query: Query) {
    this.#query = query
    this.starts = new PostgresPendingStarts(query)
  }

  async add(signal: Signalling, rules: Rules): Promise<Signalled> {
    const toAnyInstance = (signal.asOfMs ?? signal.start) === undefined ? addSignal : signalAsOf
    const add = signal.beganMs === undefined ? toAnyInstance : signalInstance
    const input = { ...stored(signal), ...rules }
    const [row] = await (signal.sent && add === addSignal
      ? signalWithAge(this.#query, { ...input, ...signal.sent })
      : add(this.#query, input))
    return row ?? { outcome: 'refused', state: 'unknown', wait: null }
  }

  /** Returns false unless the id is free, or still belongs to the job that the run replaces. */
  async begin(signal: Signalling, run: NewRun, kept?: PostgresKeptRun): Promise<boolean> {
    const jobKey = storableText(run.jobKey)
    const begin = run.tags && run.endedMs !== undefined ? replaceWithTags : beginJob
    const input = { ...stored(signal), ...run, jobKey }
    const [row] = await (kept
      ? beginAndKeep(this.#query, { ...input, ...kept })
      : begin(this.#query, input))
    return row?.isBegun === true
  }

  /** Calls the listener with each job that has ended before a committed signal reached it. */
  followLate(queue: number, listener: (id: string) => void): Cancel {
    this.#lateListeners.set(queue, listener)
    return () => {
      if (this.#lateListeners.get(queue) === listener) this.#lateListeners.delete(queue)
    }
  }

  cameLate(queue: number, id: string): void {
    this.#lateListeners.get(queue)?.(id)
  }
}

function stored(signal: Signalling): Signalling {
  return { ...signal, key: JOB_PARTS.signalKey + signal.key, name: JSON.stringify(signal.name) }
}
