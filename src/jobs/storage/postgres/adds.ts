/**
 * Adds messages to their queues. Messages that are sent at the same time share one statement, and
 * keep the order of sending.
 *
 * If an open transaction of an application has sent the same id or content, a message must wait for
 * the end of that transaction. It waits in a second batch, so that the other messages go on.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { queueEnded } from '../../../core/storage/errors.ts'
import { STATEMENT_SECONDS } from '../../../core/storage/postgres/connection.ts'
import { gathered } from '../../../core/storage/postgres/gather.ts'
import { sqlStateOf } from '../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { removeSuperseded } from './keys.ts'
import type { PostgresAdded, PostgresMessage, PostgresReplaced } from './queue-store-types.ts'
import { column } from './statements/batches.ts'
import {
  columnsOf,
  contentsOf,
  findOriginal,
  type Inserted,
  insertChecked,
  insertPlain,
  insertWithTicks,
} from './statements/insert.ts'

type Sent = readonly [queue: number, message: PostgresMessage]

/** The maximum number of characters in one statement. */
const CHARACTERS_MAX = 4 * 1024 * 1024
/** The fixed overhead that each message adds to the size of a batch, besides its body. */
const CHARACTERS = 4 * 1024
const WEIGHTS = {
  weightMax: CHARACTERS_MAX,
  weightOf: ([, { body }]: Sent) => CHARACTERS + body.length,
}

/** https://www.postgresql.org/docs/current/errcodes-appendix.html */
const FOREIGN_KEY_VIOLATION = '23503'
const UNIQUE_VIOLATION = '23505'
const DIVISION_BY_ZERO = '22012'
const LOCK_NOT_AVAILABLE = '55P03'

/**
 * How long a batch waits for a lock held by another node's statement. After this timeout, each
 * message is tried on its own.
 */
const LOCK_TIMEOUT = '200ms'
/**
 * The lock timeout for a single message. It is short because all later messages wait for each of
 * these attempts.
 */
const LOCK_TIMEOUT_ALONE = '20ms'
/** A blocked message tries again after this pause, in which others can use the connection. */
const BLOCKED_PAUSE_MS = 80

/**
 * @param onReplaced Receives the messages that were replaced. It is called before the senders get
 *   their results.
 */
export function createAdds(
  query: Query,
  onReplaced: (replaced: readonly PostgresReplaced[]) => void,
): (queue: number, message: PostgresMessage) => Promise<PostgresAdded> {
  async function originalOf([queue, message]: Sent): Promise<PostgresAdded> {
    const { fingerprint, id, mustReplace, repeatKey, tick } = message
    const texts = { fingerprint: fingerprint?.text, repeatKey: repeatKey?.text }
    const [found] = await findOriginal(query, { queue, ...texts })
    // Another node has sent such a tick, so it must not be tried under a new id.
    const reason = tick !== undefined && !mustReplace ? { isRepeated: true } : { isTaken: true }
    return found ?? { id, isNew: false, ...reason }
  }

  /** The messages are stored: what fails here is done by the next sweep of any node. */
  function supersede(sent: readonly Sent[]): Promise<readonly PostgresReplaced[]> {
    const queues = sent.map(([queue]) => queue)
    const keys = sent.map(([, { replaceKey = '' }]) => replaceKey)
    return removeSuperseded(query, { queues, keys }).catch(() => [])
  }

  async function run(sent: readonly Sent[], lockTimeout: string): Promise<PostgresAdded[]> {
    try {
      if (await addedPlainly(query, sent)) return sent.map(([, { id }]) => ({ id, isNew: true }))
      const rows = await insert(query, sent, lockTimeout)
      const added = new Set(rows.map(({ name, queue }) => `${queue} ${name}`))
      if (sent.some(([, { replaceKey }]) => replaceKey !== undefined)) {
        const replaced = rows
          .filter(({ isReplaced }) => isReplaced)
          .map(({ name: id, queue }) => ({ queue, id }))
        for (const { id, queue } of replaced) added.delete(`${queue} ${id}`)
        onReplaced([...replaced, ...(await supersede(sent))])
      }
      return await Promise.all(
        sent.map((one) => {
          const [queue, { id }] = one
          // If two messages in the batch have the same id, only the first one was added.
          return added.delete(`${queue} ${id}`) ? { id, isNew: true } : originalOf(one)
        }),
      )
    } catch (error) {
      const { code } = error as { readonly code?: unknown }
      if (code === DIVISION_BY_ZERO) return run(sent, lockTimeout)
      const isGone = code === FOREIGN_KEY_VIOLATION
      const [[queue]] = sent as [Sent]
      throw isGone && sent.length === 1 ? queueEnded(`number ${queue}`) : error
    }
  }

  /**
   * Tries each message on its own, and passes those that hit a lock to `addWhenUnlocked`. The
   * results are promises, so the main batch does not wait for the blocked messages.
   */
  async function runApart(sent: readonly Sent[]): Promise<Promise<PostgresAdded>[]> {
    const answers: Promise<PostgresAdded>[] = []
    for (const one of sent) {
      const attempt = run([one], LOCK_TIMEOUT_ALONE)
      const answer = attempt.then(
        ([added]) => added as PostgresAdded,
        (error: unknown) => (isLocked(error) ? addWhenUnlocked(one) : Promise.reject(error)),
      )
      // Prevents an unhandled rejection. The sender receives the error after the loop.
      answer.catch(() => {})
      answers.push(answer)
      await attempt.catch(() => {})
    }
    return answers
  }

  const addWhenUnlocked = gathered<Sent, PostgresAdded>({
    ...WEIGHTS,
    async run(sent) {
      for (const endMs = performance.now() + STATEMENT_SECONDS * 1000; ;) {
        await sleep(BLOCKED_PAUSE_MS)
        try {
          return await run(sent, LOCK_TIMEOUT_ALONE)
        } catch (error) {
          if (!isLocked(error) || performance.now() > endMs) throw error
        }
      }
    },
  })
  const add = gathered<Sent, PostgresAdded>({
    ...WEIGHTS,
    run: (sent) =>
      run(sent, LOCK_TIMEOUT).catch((error: unknown) =>
        isLocked(error) ? runApart(sent) : Promise.reject(error),
      ),
  })
  return (queue, message) => add([queue, message])
}

function isLocked(error: unknown): boolean {
  return sqlStateOf(error) === LOCK_NOT_AVAILABLE
}

/** Whether a message is added whatever the queue already contains. */
function isPlain({ fairKey, fingerprint, repeatKey, replaceKey }: PostgresMessage): boolean {
  return (fairKey ?? replaceKey ?? fingerprint ?? repeatKey) === undefined
}

function sentColumns(sent: readonly Sent[]): Record<string, unknown> {
  const messages = sent.map(([, message]) => message)
  return {
    ...columnsOf(messages),
    queue: column(sent, ([queue]) => queue),
    key: column(messages, ({ key }) => key),
    delaySeconds: column(messages, ({ delaySeconds }) => delaySeconds),
  }
}

/** Resolves with false if the messages need the checks, or if one of their ids is taken. */
async function addedPlainly(query: Query, sent: readonly Sent[]): Promise<boolean> {
  const messages = sent.map(([, message]) => message)
  if (!messages.every(isPlain)) return false
  try {
    await insertPlain[contentsOf(messages)](query, sentColumns(sent))
    return true
  } catch (error) {
    if (sqlStateOf(error) === UNIQUE_VIOLATION) return false
    throw error
  }
}

function insert(query: Query, sent: readonly Sent[], lockTimeout: string): Promise<Inserted[]> {
  const messages = sent.map(([, message]) => message)
  const ticks = messages.some(({ tick }) => tick !== undefined) && {
    schedule: column(messages, ({ tick }) => tick?.schedule),
    scheduleBody: column(messages, ({ tick }) => tick?.body),
    tickMs: column(messages, ({ tick }) => tick?.dueMs),
    nextTickMs: column(messages, ({ tick }) => tick?.nextMs),
  }
  return (ticks ? insertWithTicks : insertChecked[contentsOf(messages)])(query, {
    ...ticks,
    ...sentColumns(sent),
    fingerprint: column(messages, ({ fingerprint }) => fingerprint?.text),
    fingerprintSeconds: column(messages, ({ fingerprint }) => fingerprint?.seconds),
    repeatKey: column(messages, ({ repeatKey }) => repeatKey?.text),
    repeatSeconds: column(messages, ({ repeatKey }) => repeatKey?.seconds),
    fairKey: column(messages, ({ fairKey }) => fairKey),
    replaceKey: column(messages, ({ replaceKey }) => replaceKey),
    mustReplace: column(messages, ({ mustReplace }) => mustReplace === true),
    lockTimeout,
  })
}
