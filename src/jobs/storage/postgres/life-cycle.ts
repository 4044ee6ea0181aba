/**
 * The statement for each event in `job-life-cycle.ts` of the queues. Nothing else changes the state
 * of a job, as `test/jobs/queue/life-cycle/statements.system.test.ts` checks.
 *
 * Each statement takes a table or a subquery, which it calls `e`. That has a row for each job, with
 * its `queue` and `name`, and the columns that the statement reads. Usually these are the rows that
 * an earlier part of the same `WITH` has changed in `mpreg.message`. A batch therefore costs one
 * statement, and each message is locked before its job.
 *
 * The stages `waiting`, `running` and `closed` are stored as the state `queued`. Such a job has a
 * message, and is running while that message has `consumers`.
 */
import { lookedUp } from '../../../core/storage/postgres/looked-up.ts'
import { workflowQueue } from '../../../core/wire/index.ts'
import { INTERRUPTED_NOTE } from '../job-table.ts'

const QUEUED = "'queued'"
/** The states of the open jobs that have no message. */
export const WITHOUT_MESSAGE = "'blocked', 'suspended'"

/** `coalesce` keeps the planner from searching by state instead of by name. */
const jobsOf = (rows: string, states: string): string => `FROM ${rows} e
    WHERE ${lookedUp('job.queue', 'e.queue')} AND job.name = e.name
      AND coalesce(job.state IN (${states}), false)`

/** Logs the `attempt` that was `delivered` to the `consumers` of `e`, if it has any. */
const endAttempt = (error: string): string => `started = NULL,
        attempt_log = CASE WHEN mpreg.is_delivered(e.consumers)
          THEN mpreg.with_attempt(
            job.attempt_log, e.attempt, e.consumers, coalesce(job.started, e.delivered), ${error})
          ELSE job.attempt_log END`

const END_DEPENDENCIES = 'children = coalesce(job.after, job.children), after = NULL'
const FORGET_OUTCOME = `ended = NULL, attempts = 0, error = NULL, reason = NULL, cause = NULL,
        failure_due = NULL, progress = '{}', progress_count = 0`

/** A job that has ended while a node released it must not start again. */
const enqueueAgain = (rows: string): string => `
    ON CONFLICT (queue, name) DO UPDATE
    SET state = 'queued', ${FORGET_OUTCOME}, ${END_DEPENDENCIES},
        message = NULL, is_closed = false, key = coalesce(job.key, excluded.key),
        trace = excluded.trace, parent = excluded.parent, slot_rivals = excluded.slot_rivals,
        tags = coalesce(excluded.tags, job.tags),
        deadline = CASE WHEN job.state = 'suspended' THEN job.deadline ELSE excluded.deadline END,
        slot_stage = CASE
          WHEN job.state = 'suspended' OR job.slot_stage = 'cancelling' AND job.state <> 'failed'
          THEN job.slot_stage END
    WHERE job.state NOT IN ('cancelled', 'completed')
      AND (job.ended IS NULL
        OR (job.queue, job.name) NOT IN (SELECT queue, name FROM ${rows} e WHERE e.facts ? 'isRelease'))`

/** `new` saves the search for an earlier job with the id. The statement fails if there is one. */
type Ids = 'new' | 'any'

export const EVENTS = {
  block: (rows: string) => `
    INSERT INTO mpreg.job (queue, name, state, message, after, key, trace, signals, slot_order, tags, parent)
    SELECT e.queue, e.name, 'blocked', e.message, e.after, e.key, e.trace, e.signals, e.slot_order, e.tags, e.parent
    FROM ${rows} e
    ON CONFLICT DO NOTHING`,

  /** Callers use it through {@link enqueueAdded} or {@link enqueueRedriven}. */
  enqueue: (rows: string, ids: Ids) => `
    INSERT INTO mpreg.job (queue, name, state, key, trace, parent, slot_rivals, tags, scheduled_ms, deadline)
    SELECT e.queue, e.name, 'queued',
      coalesce(e.key, CASE WHEN e.fair_key <> '' AND e.facts->'hasFlow' IS NULL THEN e.fair_key END, e.replace_key),
      e.facts->>'trace', e.facts->>'parent', e.facts->>'rivals', e.tags, (e.facts->'scheduledMs')::float8,
      clock_timestamp() + (e.facts->>'timeoutMs')::float8 * interval '1 ms'
    FROM ${rows} e ${ids === 'new' ? '' : enqueueAgain(rows)}`,

  hold: (rows: string) => `
    UPDATE mpreg.job
    SET state = 'suspended', wake = NULL, message = e.body
    ${jobsOf(rows, QUEUED)}`,

  /**
   * It changes only the message with the `id` of `e`. A message can also be inserted with these
   * values, as `statements/fetch-and-insert.ts` does.
   */
  deliver: (rows: string) => `
    UPDATE mpreg.message m
    SET attempt = m.attempt + 1, consumers = e.consumers, owner = e.owner,
        token = e.token, reporter = e.token, progress = NULL,
        due = now() + interval '1 s' * CASE WHEN e.is_pushed THEN m.pushed_for ELSE m.pulled_for END
    FROM ${rows} e
    WHERE ${lookedUp('m.id', 'e.id')}`,

  giveBack: (rows: string) => `
    UPDATE mpreg.job
    SET started = NULL, is_closed = false
    ${jobsOf(rows, QUEUED)}`,

  requeue: (rows: string) => `
    UPDATE mpreg.job
    SET is_closed = false, ${endAttempt("coalesce(e.detail, 'its delivery failed')")}
    ${jobsOf(rows, QUEUED)}`,

  /** It leaves a job that has more signals than its worker has seen. So does `close`. */
  suspend: (rows: string) => `
    UPDATE mpreg.job
    SET state = 'suspended', wake = e.wake, message = e.body, envelope = e.envelope,
        is_closed = false, slot_depth = abs(job.slot_depth), ${endAttempt('NULL')}
    ${jobsOf(rows, QUEUED)} AND job.signals <= e.signals_seen`,

  /** `mpreg.restart_job` replaces the history, and ends the delivery by `suspend` and `wake`. */
  restart: (rows: string) => `
    UPDATE mpreg.job
    SET signals = e.signals_kept
    ${jobsOf(rows, QUEUED)}`,

  close: (rows: string) => `
    UPDATE mpreg.job
    SET is_closed = true
    ${jobsOf(rows, QUEUED)} AND job.signals <= e.signals_seen`,

  /** Without a `result`, the job keeps the one that `offerResult` has stored for this attempt. */
  complete: (rows: string) => `
    UPDATE mpreg.job
    SET state = 'completed', ended = now(), attempts = e.attempt, results = '{}',
        result = coalesce(e.result, CASE WHEN job.attempts = e.attempt THEN job.result END),
        after = NULL, ${endAttempt('NULL')}
    ${jobsOf(rows, QUEUED)}`,

  fail: (rows: string) => `
    UPDATE mpreg.job
    SET state = 'failed', ended = now(), attempts = e.attempt, result = NULL, error = e.detail,
        reason = e.reason, message = e.body, failure_due = now(), is_closed = false,
        ${endAttempt('coalesce(e.detail, e.reason)')}
    ${jobsOf(rows, QUEUED)}`,

  /** A run that is kept under another id also fails in this way, and brings its `attempt_log`. */
  failDependency: (rows: string) => `
    UPDATE mpreg.job
    SET state = 'failed', ended = now(), error = e.error, cause = e.cause, failure_due = now(),
        attempt_log = coalesce(e.attempt_log, job.attempt_log), ${END_DEPENDENCIES}
    ${jobsOf(rows, "'blocked'")}`,

  wake: (rows: string) => `
    UPDATE mpreg.job
    SET state = 'queued', message = NULL, attempts = 0, slot_rivals = e.facts->>'rivals'
    ${jobsOf(rows, "'suspended'")}`,

  /** For jobs {@link WITHOUT_MESSAGE}, the message's columns are null here and in `remove`. */
  cancel: (rows: string, states: string = QUEUED) => `
    UPDATE mpreg.job
    SET state = 'cancelled', ended = now(), attempts = coalesce(e.attempt, job.attempts),
        result = NULL, error = e.error, message = coalesce(e.body, job.message),
        failure_due = CASE WHEN e.is_reported THEN now() END,
        ${END_DEPENDENCIES}, ${endAttempt('e.error')}
    ${jobsOf(rows, states)}`,

  expire: (rows: string) => `
    UPDATE mpreg.job
    SET state = 'expired', ended = now(), attempts = e.attempt, started = NULL, result = NULL,
        message = e.body, failure_due = now()
    ${jobsOf(rows, QUEUED)}`,

  remove: (rows: string, states: string = QUEUED) => `
    UPDATE mpreg.job
    SET state = 'removed', ended = now(), attempts = coalesce(e.attempt, job.attempts),
        started = NULL, result = NULL, results = '{}', message = NULL, ${END_DEPENDENCIES}
    ${jobsOf(rows, states)}`,

  /** The time `ended` tells the end that the caller has seen from a later one, also in `start`. */
  retry: (rows: string) => `
    UPDATE mpreg.job
    SET state = 'blocked', message = e.message, after = e.after, slot_stage = NULL,
        ${FORGET_OUTCOME}
    ${jobsOf(rows, "'failed', 'cancelled', 'expired'")} AND coalesce(job.ended = e.ended, false)`,

  /** It takes one row. The run is stored as blocked by nothing, and its node releases it next. */
  start: (row: string) => `
    INSERT INTO mpreg.job (queue, name, state, message, after, key, trace, signals, slot_order)
    SELECT e.queue, e.name, 'blocked', e.message, '[]', e.key, e.trace, e.signals, e.slot_order
    FROM ${row} e
    ON CONFLICT (queue, name) DO UPDATE
    SET state = 'blocked', message = excluded.message, after = '[]', key = excluded.key,
        trace = excluded.trace, signals = excluded.signals, slot_order = excluded.slot_order,
        slot_stage = NULL, slot_key = NULL, slot_id = NULL, slot_depth = 0, submitted = now(),
        attempt_log = '[]', started = NULL, result = NULL, results = '{}', children = NULL,
        parent = NULL, tags = NULL, scheduled_ms = NULL, is_closed = false, ${FORGET_OUTCOME}
    WHERE job.ended = (SELECT e.ended FROM ${row} e)`,
} as const

// --- what the callers of the statements share ---

/** The columns of a message `m` that {@link jobsIn} and the events need in every case. */
export const EVENT_COLUMNS = 'm.queue, m.name, m.attempt, m.is_job'

export const jobsIn = (messages: string, condition = 'true'): string =>
  `(SELECT * FROM ${messages} WHERE is_job AND ${condition})`

/** Keeps the start of an attempt whose deadline has moved, and so no longer reveals that start. */
export const keepStart = (rows: string): string => `
    UPDATE mpreg.job
    SET started = e.delivered
    ${jobsOf(rows, QUEUED)} AND job.started IS NULL`

const enteringColumns = (facts: string): string => `${EVENT_COLUMNS},
      m.id, m.key, m.fair_key, m.replace_key, m.tags, ${facts} AS facts`

/** The columns of a message `m` that enters its queue. */
export const ENTERING_COLUMNS = enteringColumns('m.job_facts')

/** Whether `mpreg.hold_job` has to look at the job that enters its queue as `e`. */
export const MAY_NEED_SLOT = `(e.facts ? 'rivals' OR e.fair_key <> '' AND (
      SELECT config::json->'max_open_per_key' IS NOT NULL FROM mpreg.queue WHERE number = e.queue))`

/**
 * The function sees what the statement has written so far, so the count of `enqueued` comes first.
 */
const enqueueAndHold = (messages: string, ids: Ids): string => `
  enqueued AS (${EVENTS.enqueue(jobsIn(messages), ids)}
    RETURNING queue, name, parent),
  held AS (
    SELECT count(mpreg.hold_job(e.id)) AS count FROM ${jobsIn(messages)} e
    WHERE (SELECT count(*) FROM enqueued) >= 0 AND (${MAY_NEED_SLOT}
      ${ids === 'new' ? '' : 'OR (e.queue, e.name) NOT IN (SELECT queue, name FROM enqueued)'}))`

/**
 * Continues a `WITH` whose table `messages` has the {@link ENTERING_COLUMNS}. The statement must
 * read `held.count`, unless its ids are new and no job can need a slot. A job whose parent is known
 * gets a part that keeps it from being pruned before that parent has linked itself.
 */
export const enqueueAdded = (messages: string, ids: Ids): string => `
  ${enqueueAndHold(messages, ids)},
  announced AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT queue, name, 'hold/ announced', 'parent/' || parent FROM enqueued WHERE parent IS NOT NULL
    ON CONFLICT DO NOTHING)`

/** A redrive is meant to start an ended job again, even one that was once released. */
export const REDRIVEN_COLUMNS = enteringColumns("m.job_facts - 'isRelease'")

/**
 * Like {@link enqueueAdded}, for a table with the {@link REDRIVEN_COLUMNS} and the `reason_code` of
 * each former dead letter. {@link INTERRUPTED_NOTE} says why a run may get a record.
 */
export const enqueueRedriven = (messages: string): string => `
  ${enqueueAndHold(messages, 'any')},
  interrupted AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT e.queue, e.name, 'step/' || lpad(steps.count::text, 8, '0'), format(
      '[{%1$s${INTERRUPTED_NOTE.members},"started_at":%2$s,"at":%2$s}]',
      steps.generation, extract(epoch FROM now()))
    FROM ${messages} e, LATERAL (
      SELECT count(*), max(substring(value FROM $re$${INTERRUPTED_NOTE.generation.source}$re$))
        FILTER (WHERE name = 'step/00000000') AS generation
      FROM mpreg.job_part WHERE queue = e.queue AND job = e.name AND starts_with(name, 'step/')) steps
    WHERE e.reason_code = 'exhausted'
      AND ((e.queue, e.name) IN (SELECT queue, name FROM enqueued)) IS TRUE
      AND starts_with((SELECT name FROM mpreg.queue WHERE number = e.queue), '${workflowQueue('')}')
    ON CONFLICT DO NOTHING)`
