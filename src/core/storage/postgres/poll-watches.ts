/**
 * Lets features ask their periodic questions in the node's poll, so that an idle node sends little
 * else. A feature runs its own statements only if the answer says so, or if no answer has come in
 * time. It therefore works just as well while the poll is slow, is broken, or does not run at all.
 */
import { type Cancel, currentContext, type LogScope, withoutSpans } from '../../base/index.ts'
import { StorageError } from '../errors.ts'
import { sqlStateOf } from './postgres-error.ts'
import type { Query } from './query.ts'

export interface Question {
  /**
   * A `flag` must be true whenever the feature has something to do, and may be true more often. A
   * `fingerprint` counts if it differs from the previous one. The feature reads later than the
   * poll, so it may keep what it saw of a change that is undone before the next poll. If that
   * matters, use a flag that compares the tables with what the feature has read.
   */
  readonly kind: 'flag' | 'fingerprint'
  /** Runs a statement that only reads, and that returns one column of at most one row. */
  ask(query: Query): unknown
}

/**
 * The periodic work of a feature. If it rejects, its next call has `isDue` set. The doctor reports
 * a database that fails, and any other error is logged.
 * @param isDue False if the poll has shown that the feature's own statements would find nothing.
 */
export type Look = (isDue: boolean) => unknown

/** A question is asked from this long before its deadline, which leaves room for one whole poll. */
const LEAD_MS = 750
/** A poll that takes this long may be waiting for a lock on a table that only a question reads. */
const LATE_MS = 500
/** Polls then omit the questions until that poll has been answered, or must have timed out. */
const OMITTED_MS = 30_000
/** The SQLSTATEs that a question can cause, such as those for a missing table and for a standby. */
const REFUSALS = /^(?:0A|22|3F|42)/

interface Sql {
  readonly text: string
  readonly values: readonly unknown[]
}

interface Carried {
  readonly pollAnswers: string
  readonly pollRow: number | null
}

export class PollWatches {
  readonly #log: LogScope | undefined
  readonly #watches = new Set<Watch>()
  #omittedUntilMs = Number.NEGATIVE_INFINITY
  /** A long backlog makes each poll slow. Its answers would be late, and repeating it is costly. */
  #isSlow = false

  constructor(log?: LogScope) {
    this.#log = log
  }

  /** Calls `look` once in each interval, unless it is still running. Two calls never overlap. */
  add(everyMs: number, question: Question, look: Look): Cancel {
    // A call of the application can cause a poll, and must not get the look into its trace.
    const inContext = currentContext()
    const lookUntraced: Look = (isDue) => inContext(() => withoutSpans(() => look(isDue)))
    const watch = new Watch(everyMs, question, lookUntraced, this.#log)
    this.#watches.add(watch)
    return () => {
      this.#watches.delete(watch)
      watch.stop()
    }
  }

  /** Returns a function that runs a `SELECT`, and asks the questions that are due along with it. */
  carriedBy(query: Query): Query {
    return async <Row>(text: string, values: readonly unknown[] = []) => {
      const askedMs = performance.now()
      const isAnyDue = [...this.#watches].some((watch) => watch.waitAt(askedMs) !== undefined)
      const carries = isAnyDue && !this.#isSlow && askedMs >= this.#omittedUntilMs
      const rows = await (carries
        ? this.#askOrOmit<Row>(query, { text, values })
        : query<Row>(text, values))
      this.#isSlow = performance.now() - askedMs >= LATE_MS
      return rows
    }
  }

  /** A question must not stop the poll, so a poll that is refused or late is repeated alone. */
  #askOrOmit<Row>(query: Query, poll: Sql): Promise<Row[]> {
    const trouble = Promise.withResolvers<void>()
    const timer = setTimeout(trouble.resolve, LATE_MS)
    const alone = trouble.promise.then(() => {
      this.#omittedUntilMs = performance.now() + OMITTED_MS
      return query<Row>(poll.text, poll.values)
    })
    const together = this.#ask<Row>(query, poll).then(
      (rows) => {
        this.#omittedUntilMs = Number.NEGATIVE_INFINITY
        return rows
      },
      (error: unknown) => {
        if (!REFUSALS.test(String(sqlStateOf(error)))) throw error
        trouble.resolve()
        return alone
      },
    )
    // With one connection, the repetition may time out while it waits behind the first try.
    return Promise.race([together, alone.catch(() => together)]).finally(() => clearTimeout(timer))
  }

  async #ask<Row>(query: Query, poll: Sql): Promise<Row[]> {
    const askedMs = performance.now()
    const watches = [...this.#watches]
    const waits = watches.map((watch) => watch.waitAt(askedMs))
    const questions = watches.map(({ question }, at) => ({
      ...sqlOf(question),
      isAsked: waits[at] !== undefined,
    }))
    const { text, values } = withQuestions(poll, questions)
    const rows = await query<Row & Carried>(text, values)
    const answers: (string | null)[] = JSON.parse((rows[0] as Carried).pollAnswers)
    for (const [at, wait] of waits.entries()) wait?.(answers[at] ?? null, askedMs)
    return rows.flatMap(({ pollAnswers: _, pollRow, ...row }) =>
      pollRow === null ? [] : [row as Row],
    )
  }
}

type OnAnswer = (answer: string | null, askedMs: number) => void

class Watch {
  readonly question: Question
  readonly #everyMs: number
  readonly #look: Look
  readonly #log: LogScope | undefined
  /** The wait for an answer. There is none while the feature works, or after a stop. */
  #wait: { readonly untilMs: number; readonly timer: NodeJS.Timeout } | undefined
  #fingerprint: string | null | undefined
  #hasFailed = false
  /** An error is logged once, until the feature has worked again. */
  #hasLogged = false
  #isStopped = false

  constructor(everyMs: number, question: Question, look: Look, log: LogScope | undefined) {
    this.question = question
    this.#everyMs = everyMs
    this.#look = look
    this.#log = log
    this.#waitFrom(performance.now())
  }

  /** Returns the callback for the answer of a poll that begins now, unless that is too early. */
  waitAt(nowMs: number): OnAnswer | undefined {
    const wait = this.#wait
    if (wait === undefined || nowMs < wait.untilMs - LEAD_MS) return undefined
    return (answer, askedMs) => {
      // An answer that has missed its deadline is older than what the feature has read since.
      if (this.#wait !== wait) return
      const isDue = answer !== (this.question.kind === 'flag' ? 'false' : this.#fingerprint)
      this.#fingerprint = answer
      void this.#run(isDue, askedMs)
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#endWait()
  }

  async #run(isDue: boolean, sinceMs: number): Promise<void> {
    this.#endWait()
    try {
      await this.#look(isDue || this.#hasFailed)
      this.#hasFailed = false
      this.#hasLogged = false
    } catch (error) {
      this.#hasFailed = true
      this.#report(error)
    }
    if (!this.#isStopped) this.#waitFrom(sinceMs)
  }

  #report(error: unknown): void {
    if (error instanceof StorageError || this.#hasLogged || this.#isStopped) return
    this.#hasLogged = true
    this.#log?.scope('tasks').error('A periodic check failed, and will be repeated', error)
  }

  #waitFrom(sinceMs: number): void {
    const nowMs = performance.now()
    const untilMs = Math.max(sinceMs + this.#everyMs, nowMs + LEAD_MS)
    const timer = setTimeout(() => void this.#run(true, performance.now()), untilMs - nowMs)
    this.#wait = { untilMs, timer: timer.unref() }
  }

  #endWait(): void {
    clearTimeout(this.#wait?.timer)
    this.#wait = undefined
  }
}

function sqlOf(question: Question): Sql {
  let sql: Sql = { text: 'SELECT NULL', values: [] }
  question.ask(async (text, values = []) => {
    sql = { text, values }
    return []
  })
  return sql
}

/**
 * The text has all questions, so that a connection prepares it only once. The server evaluates only
 * those that are asked. The outer join keeps the answers if the poll itself has no rows.
 */
function withQuestions(poll: Sql, questions: readonly (Sql & { isAsked: boolean })[]): Sql {
  const values = [...poll.values]
  const answers = questions.map(({ isAsked, text, values: own }) => {
    const last = values.push(isAsked)
    values.push(...own)
    const renumbered = text.replace(/\$(\d+)/g, (_, number) => `$${last + Number(number)}`)
    return `CASE WHEN $${last}::boolean THEN (${renumbered})::text END`
  })
  const text = `WITH asked AS MATERIALIZED (
    SELECT json_build_array(${answers.join(',\n      ')})::text AS "pollAnswers")
  SELECT * FROM asked
  LEFT JOIN (SELECT row_number() OVER () AS "pollRow", * FROM (${poll.text}) poll) polled ON true
  ORDER BY "pollRow"`
  return { text, values }
}
