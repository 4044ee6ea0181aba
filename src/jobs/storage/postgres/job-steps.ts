/**
 * The steps of jobs in PostgreSQL. Calls of different jobs that come at the same time
 * share one statement, and therefore one commit.
 */
import type { Cancel } from '../../../core/base/index.ts'
import { gathered } from '../../../core/storage/postgres/gather.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import type { Closing, JobHistoryPage, Suspension } from '../../wire/index.ts'
import {
  DUE_SOON_MS,
  JOB_PARTS,
  type JobPart,
  numberedPart,
  OVERDUE_AT_ONCE,
  type SeenRun,
  type StoredWait,
} from '../job-table.ts'
import type { Cursors } from './cursors.ts'
import { DEADLINE, IS_START, isClaimed } from './functions/fragments.ts'
import { JobRewrites } from './job-rewrites.ts'
import type { PostgresJobSignals } from './job-signals.ts'
import { timeAt } from './job-statements.ts'
import { deliverSignals } from './pending-starts.ts'
import { batchOf, column, jsonTexts } from './statements/batches.ts'
import { WAKE_FLOOR } from './statements/spans.ts'

interface OneJob {
  readonly queue: number
  readonly id: string
}

interface Claimed extends OneJob {
  readonly consumer: string
  readonly attempt: number
  readonly token?: string | undefined
}

type Reading = OneJob &
  Partial<Claimed> & { readonly stepPlace: number; readonly signalPlace: number }
type Appending = Claimed & {
  readonly place: number
  readonly records: string
  readonly parts?: readonly JobPart[] | undefined
}
type Suspending = Claimed & {
  readonly signalsSeen: number
  readonly wakeAt: number | null
  readonly wait: (StoredWait & { readonly isForJob?: boolean }) | undefined
}
type Restarting = Claimed & { readonly records: string; readonly dropped: readonly number[] }
type Rewinding = OneJob &
  SeenRun & {
    readonly names: readonly string[]
    readonly values: readonly string[]
    readonly signalsKept: number
    readonly message: string
  }

interface Appended {
  readonly signals: number
}

interface Suspended {
  readonly outcome: Suspension
  /** How long the attempt has taken. */
  readonly ms: number
  /** The time until the job is due. */
  readonly waitMs: number | null
}

interface DueListener {
  /**
   * A job of the queue is the next of the followed queues to be resumed or to reach its deadline.
   */
  dueIn(ms: number): void
  resumed(): void
}

interface Read {
  readonly page: JobHistoryPage
  readonly isOverdue: boolean
  readonly hasPending: boolean
}

/** The columns of a batch of calls. */
type Columns = Readonly<Record<string, string | readonly unknown[]>>

const READ_AT_ONCE = 64
const READ_BYTES_MAX = 1_000_000
const WOKEN_AT_ONCE = 1_000
const CHARACTERS_AT_ONCE = 4_000_000
/** What a call weighs besides its records, so that a statement has at most 1,000 calls. */
const CALL_CHARACTERS = 4_000

/** Whether the message `m` is in flight for the claim `s`. */
const IS_CLAIMED = `m.queue = s.queue AND m.name = s.job
      AND ${isClaimed('s.consumer', 's.attempt', 's.token')}`
/** The parameters that {@link columnsOf} gives. */
const CLAIMS = {
  queue: '@queues integer',
  job: '@ids text',
  consumer: '@consumers text',
  attempt: '@attempts integer',
  token: '@tokens text',
}

/** Signals sort before steps, so a step never arrives before the signal with which it ended. */
const readHistories = statement<
  Columns,
  {
    place: number
    now: number
    isHeld: boolean
    fair_key: string | null
    deadline: number | null
    hasPending: boolean | null
    name: string | null
    value: string
    total: number | null
  }
>(`
  SELECT place, date_part('epoch', now()) AS now, claimed.id IS NOT NULL AS "isHeld",
         claimed.fair_key, claimed.deadline, claimed."hasPending", p.name, p.value, p.total
  FROM ${batchOf({ ...CLAIMS, first_signal: '@signals text', first_step: '@steps text' })} s
  LEFT JOIN LATERAL (
    SELECT id, fair_key, date_part('epoch', ${DEADLINE}) AS deadline,
      (SELECT true FROM mpreg.pending_signal WHERE queue = s.queue AND job = s.job LIMIT 1) AS "hasPending"
    FROM mpreg.message m WHERE ${IS_CLAIMED} LIMIT 1) claimed ON true
  LEFT JOIN LATERAL (
    SELECT name, value, count(*) OVER () AS total,
           sum(octet_length(value)) OVER (ORDER BY name) - octet_length(value) AS before
    FROM (VALUES (first_signal, 'signal0'), (first_step, 'step0')) AS range (low, high), LATERAL (
      SELECT name, value FROM mpreg.job_part
      WHERE queue = s.queue AND job = s.job AND name >= low AND name < high OFFSET 0) part
  ) p ON p.before < ${READ_BYTES_MAX}
  ORDER BY place, p.name`)

/** The lock keeps a delivery from ending until its step is committed. */
const APPEND = `
  INSERT INTO mpreg.job_part AS p (queue, job, name, value)
  SELECT s.queue, s.job, s.name, s.value
  FROM ${batchOf({ ...CLAIMS, name: '@names text', value: '@values json text', previous: '@previous text' })} s,
  LATERAL (
    SELECT FROM mpreg.message m WHERE ${IS_CLAIMED} LIMIT 1 FOR KEY SHARE) claimed
  WHERE s.previous = '' OR (
    SELECT true FROM mpreg.job_part WHERE queue = s.queue AND job = s.job AND name = s.previous)
  ON CONFLICT (queue, job, name) DO UPDATE SET value = p.value WHERE p.value = excluded.value
  RETURNING queue, job AS id, name,
    (SELECT signals FROM mpreg.job j WHERE j.queue = p.queue AND j.name = p.job) AS signals`

const appendSteps = statement<Columns, OneJob & Appended & { name: string }>(APPEND)

/** A part is stored only together with the list that it belongs to. */
const appendStepsWithParts = statement<Columns, OneJob & Appended & { name: string }>(`
  WITH appended AS (${APPEND}),
  added AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT more.queue, more.job, more.name, more.value
    FROM unnest(@partQueues::integer[], @partIds::text[], @partLists::text[], @partNames::text[],
      @partValues::text[]) AS more (queue, job, list, name, value)
    JOIN appended a ON a.queue = more.queue AND a.id = more.job AND a.name = more.list
    ON CONFLICT DO NOTHING)
  SELECT * FROM appended`)

const restartJob = statement<Restarting, { ms: number | null }>(`
  SELECT mpreg.restart_job(@queue, @id, @consumer, @attempt, @token, @records, @dropped::integer[])
    AS ms`)

const rewindJob = statement<Rewinding, { isRewound: boolean }>(`
  SELECT mpreg.rewind_job(@queue, @id, ${timeAt('@beganMs')}, ${timeAt('@endedMs')}, @generation,
    @signalCount, @nextList, @conflictingText, @names::text[], @values::text[], @signalsKept, @message)
    AS "isRewound"`)

const closeJobs = statement<Columns, { outcome: Closing }>(`
  SELECT mpreg.close_job(queue, job, consumer, attempt, token, seen) AS outcome
  FROM ${batchOf({ ...CLAIMS, seen: '@seen integer' })} s
  ORDER BY place`)

/** A time that has passed is stored as the present, because searches start near the present. */
const suspendJobs = statement<Columns, Suspended>(`
  SELECT outcome, ms, 1000 * (wake_at - date_part('epoch', clock_timestamp())) AS "waitMs"
  FROM ${batchOf({ ...CLAIMS, seen: '@seen integer', wake_at: '@wakes float8', wait: '@waits text' })} s,
    mpreg.suspend_job(queue, job, consumer, attempt, token, seen,
      CASE WHEN wake_at < date_part('epoch', now()) THEN date_part('epoch', now()) ELSE wake_at END,
      wait::jsonb)
  ORDER BY place`)

/**
 * It also delivers the signals of committed transactions, and finds the runs that are overdue. The
 * rows with `dueInMs` tell when it is needed next. Starts are chosen at random, so that those which
 * have to wait cannot hide the others.
 */
const resumeDue = statement<
  { wakeFloor: number | null; followed: readonly number[] },
  {
    queue: number
    endedJob: string | null
    overdueJob: string | null
    startingJob: string | null
    dueInMs: number | null
  }
>(`
  WITH due AS MATERIALIZED (
    SELECT j FROM mpreg.job j WHERE state = 'suspended' AND wake BETWEEN ${WAKE_FLOOR} AND now()
    ORDER BY wake LIMIT ${WOKEN_AT_ONCE} FOR NO KEY UPDATE SKIP LOCKED)
  SELECT (j).queue, nullif(mpreg.resume_job(j)::text, '') AS "endedJob", NULL AS "overdueJob",
    NULL AS "startingJob", NULL::float8 AS "dueInMs"
  FROM due
  UNION ALL
  SELECT to_queue, ended_job, NULL, NULL, NULL FROM mpreg.deliver_signals(${WOKEN_AT_ONCE})
  UNION ALL
  SELECT of_queue, NULL, job_id, NULL, NULL FROM mpreg.take_overdue_in(@followed::integer[], ${OVERDUE_AT_ONCE})
  UNION ALL (
    SELECT queue, NULL, NULL, job, NULL FROM mpreg.pending_signal
    WHERE queue = ANY (@followed::integer[]) AND ${IS_START}
    GROUP BY queue, job ORDER BY random() LIMIT ${WOKEN_AT_ONCE})
  UNION ALL ${nextDue('wake', "state = 'suspended'")}
  UNION ALL ${nextDue('deadline', 'ended IS NULL')}`)

function nextDue(time: string, isWaiting: string): string {
  return `(
    SELECT queue, NULL, NULL, NULL, 1000 * date_part('epoch', ${time} - clock_timestamp()) FROM mpreg.job
    WHERE ${isWaiting} AND ${time} > now() AND ${time} <= now() + interval '${DUE_SOON_MS} ms'
      AND queue - 0 = ANY (@followed::integer[])
    ORDER BY ${time} LIMIT 1)`
}

const deleteBlocked = statement<OneJob>(`
  DELETE FROM mpreg.job WHERE queue = @queue AND name = @id AND state = 'blocked'`)

type LateList = OneJob & JobPart & { readonly endedMs: number }

/** The lock holds a retry back until its worker can see the list. */
const insertLateList = statement<LateList>(`
  INSERT INTO mpreg.job_part (queue, job, name, value)
  SELECT queue, name, @name::text, @value::text FROM mpreg.job
  WHERE queue = @queue AND name = @id AND coalesce(ended = ${timeAt('@endedMs')}, false) FOR SHARE
  ON CONFLICT DO NOTHING`)

export class PostgresJobSteps {
  readonly rewrites: JobRewrites
  readonly #query: Query
  readonly #cursors: Cursors
  readonly #signals: PostgresJobSignals
  readonly #onOverdue = new Map<number, (id: string) => Promise<void>>()
  readonly #onDue = new Map<number, DueListener>()

  readonly #read = gathered<Reading, Read>({
    weightMax: READ_AT_ONCE,
    weightOf: () => 1,
    run: (readings) => this.#readAll(readings),
  })

  /** Resolves with undefined if the attempt is over, or if other records have the place. */
  readonly append = gathered<Appending, Appended | undefined>({
    weightMax: CHARACTERS_AT_ONCE,
    weightOf: ({ records }) => CALL_CHARACTERS + records.length,
    run: (calls) => this.#appendAll(calls),
  })

  readonly suspend = gathered<Suspending, Suspended>({
    weightMax: WOKEN_AT_ONCE,
    weightOf: () => 1,
    run: (calls) =>
      suspendJobs(this.#query, {
        ...columnsOf(calls),
        seen: calls.map(({ signalsSeen }) => signalsSeen),
        wakes: calls.map(({ wakeAt }) => wakeAt),
        waits: calls.map(({ wait }) => (wait === undefined ? null : JSON.stringify(wait))),
      }),
  })

  readonly close = gathered<Claimed & { readonly signalsSeen: number }, Closing>({
    weightMax: WOKEN_AT_ONCE,
    weightOf: () => 1,
    run: async (calls) => {
      const seen = calls.map(({ signalsSeen }) => signalsSeen)
      const rows = await closeJobs(this.#query, { ...columnsOf(calls), seen })
      return rows.map(({ outcome }) => outcome)
    },
  })

  /** Resumes the jobs that are due or have a committed signal, and resolves with their queues. */
  readonly wakeDue = gathered<void, number[]>({
    weightMax: Number.POSITIVE_INFINITY,
    weightOf: () => 1,
    run: async (calls) => {
      const followed = [...this.#onDue.keys()]
      const rows = await resumeDue(this.#query, { ...this.#cursors.bounds, followed })
      for (const { dueInMs, endedJob, overdueJob, queue, startingJob } of rows) {
        if (startingJob !== null) this.#signals.starts.found(queue, startingJob)
        if (endedJob !== null) this.#signals.cameLate(queue, endedJob)
        if (overdueJob !== null) void this.#onOverdue.get(queue)?.(overdueJob)
        if (dueInMs !== null) this.#onDue.get(queue)?.dueIn(dueInMs)
      }
      const queues = rows.flatMap(({ dueInMs, queue }) => (dueInMs === null ? queue : []))
      return calls.map(() => queues)
    },
  })

  constructor(query: Query, cursors: Cursors, signals: PostgresJobSignals) {
    this.#query = query
    this.rewrites = new JobRewrites(query)
    this.#cursors = cursors
    this.#signals = signals
  }

  /** A worker acts on the page, so it must show what the next poll would do to the run. */
  async history(reading: Reading): Promise<JobHistoryPage> {
    const { hasPending, isOverdue, page } = await this.#read(reading)
    if (!hasPending && !isOverdue) return page
    if (hasPending) await deliverSignals(this.#query, reading)
    if (isOverdue) await this.#onOverdue.get(reading.queue)?.(reading.id)
    // Only the signals up to the time of the first read are certain to be included.
    return { ...page, ...(await this.#read(reading)).page, now: page.now }
  }

  /**
   * Like {@link wakeDue}, and tells the listeners of the queues whose jobs it has resumed.
   * @param due Its listener is always told, because a process without one may have resumed its job.
   */
  async wakeAndAnnounce(due: number): Promise<void> {
    for (const queue of new Set(await this.wakeDue()).add(due)) this.#onDue.get(queue)?.resumed()
  }

  followDue(queue: number, listener: DueListener): Cancel {
    this.#onDue.set(queue, listener)
    return () => void (this.#onDue.get(queue) === listener && this.#onDue.delete(queue))
  }

  /** Calls the listener with each run of a queue whose deadline `wakeDue` finds to have passed. */
  followOverdue(queue: number, listener: (id: string) => Promise<void>): Cancel {
    this.#onOverdue.set(queue, listener)
    return () => void (this.#onOverdue.get(queue) === listener && this.#onOverdue.delete(queue))
  }

  /** Resolves with the duration of the attempt in milliseconds, or with null if it was over. */
  async restart(restarting: Restarting): Promise<number | null> {
    return (await restartJob(this.#query, restarting))[0]?.ms ?? null
  }

  async rewind(rewinding: Rewinding): Promise<boolean> {
    return (await rewindJob(this.#query, rewinding))[0]?.isRewound === true
  }

  async appendToEnded(list: LateList): Promise<void> {
    await insertLateList(this.#query, list)
  }

  async dropRelay(queue: number, id: string): Promise<void> {
    await deleteBlocked(this.#query, { queue, id })
  }

  async #readAll(readings: readonly Reading[]): Promise<Read[]> {
    const rows = await readHistories(this.#query, {
      ...columnsOf(readings),
      signals: readings.map(({ signalPlace }) => numberedPart(JOB_PARTS.signal, signalPlace)),
      steps: readings.map(({ stepPlace }) => numberedPart(JOB_PARTS.step, stepPlace)),
    })
    return [...Map.groupBy(rows, ({ place }) => place).values()].map((parts, at) => {
      const textsOf = (prefix: string) =>
        parts.filter(({ name }) => name?.startsWith(prefix)).map(({ value }) => value)
      const { deadline, fair_key, hasPending, isHeld, now, total } =
        parts[0] as (typeof parts)[number]
      const [steps, signals] = [textsOf(JOB_PARTS.step), textsOf(JOB_PARTS.signal)]
      const held = readings[at]?.consumer !== undefined && {
        is_held: isHeld,
        ...(fair_key && { fair_key }),
        ...(deadline !== null && deadline > now && { deadline }),
      }
      return {
        page: { steps, signals, is_complete: parts.length >= (total ?? 0), now, ...held },
        isOverdue: deadline !== null && deadline <= now,
        hasPending: hasPending === true,
      }
    })
  }

  async #appendAll(calls: readonly Appending[]): Promise<(Appended | undefined)[]> {
    const names = calls.map(({ place }) => numberedPart(JOB_PARTS.step, place))
    const values = jsonTexts(calls.map(({ records }) => records))
    const keys = calls.map(({ id, queue }, at) => `${queue} ${id} ${names[at]}`)
    // Two attempts may compete for one place, and the rows would not tell which one has won.
    if (new Set(keys).size < keys.length) {
      const answers: (Appended | undefined)[] = []
      for (const call of calls) answers.push(...(await this.#appendAll([call])))
      return answers
    }
    const previous = calls.map(({ place }) =>
      place > 0 ? numberedPart(JOB_PARTS.step, place - 1) : '',
    )
    const columns = { ...columnsOf(calls), names, values, previous }
    const parts = calls.flatMap(({ id, parts, queue }, at) =>
      (parts ?? []).map((part) => ({ ...part, id, queue, list: names[at] })),
    )
    const rows = await (parts.length === 0
      ? appendSteps(this.#query, columns)
      : appendStepsWithParts(this.#query, {
          ...columns,
          partQueues: parts.map(({ queue }) => queue),
          partIds: parts.map(({ id }) => id),
          partLists: parts.map(({ list }) => list),
          partNames: parts.map(({ name }) => name),
          partValues: parts.map(({ value }) => value),
        }))
    const stored = new Map(
      rows.map(({ id, name, queue, signals }) => [`${queue} ${id} ${name}`, { signals }]),
    )
    return keys.map((key) => stored.get(key))
  }
}

function columnsOf(calls: readonly (OneJob & Partial<Claimed>)[]): Columns {
  return {
    queues: column(calls, ({ queue }) => queue),
    ids: calls.map(({ id }) => id),
    consumers: column(calls, ({ consumer }) => consumer),
    attempts: column(calls, ({ attempt }) => attempt),
    tokens: column(calls, ({ token }) => token),
  }
}
