/**
 * How messages get into the queues of all nodes: those that are sent at the same time by one
 * statement, in the order of sending.
 *
 * A message whose id or content an open transaction of a program has sent must wait for the end of
 * that transaction. It does so in a second line, so that the others go on.
 */
import { queueEnded, StorageError } from '../errors.ts'
import { gathered } from './gather.ts'
import { REPLACEABLE } from './key-schema.ts'
import { idsOfKeys, removeSuperseded, removing } from './keys.ts'
import type { Query } from './query.ts'
import type { SharedAdded, SharedMessage, SharedReplaced } from './shared-queue-store.ts'

type Sent = readonly [queue: number, message: SharedMessage]

interface Row {
  readonly queue: number
  readonly name: string
  /** It was not added, but removed for one that was. */
  readonly isReplaced?: boolean
}

/** Characters that one statement brings. */
const CHARACTERS_MAX = 4 * 1024 * 1024
/** Of a message besides its body. */
const CHARACTERS = 4 * 1024
const WEIGHTS = {
  weightMax: CHARACTERS_MAX,
  weightOf: ([, { body }]: Sent) => CHARACTERS + body.length,
}

/** https://www.postgresql.org/docs/current/errcodes-appendix.html */
const FOREIGN_KEY_VIOLATION = '23503'
const DIVISION_BY_ZERO = '22012'
const LOCK_NOT_AVAILABLE = '55P03'

/** For the statement of another node to end. After that, each message is tried alone. */
const LOCK_TIMEOUT = '200ms'
/** Short, because all later messages wait for each of these attempts. */
const LOCK_TIMEOUT_ALONE = '20ms'

const sentWith = (
  parameters: string,
  columns: string,
): string => `unnest($1::integer[], $2::text[], $3::text[], $4::bigint[], $5::text[], $6::text[], $7::integer[], $8::float8[], $9::float8[],
  $10::float8[]${parameters}) WITH ORDINALITY AS s (queue, name, topic, rank, key, body, deliveries, pulled, pushed, delay${columns}, place)`
const insertWith = (
  columns: string,
): string => `INSERT INTO mpreg.message (queue, name, topic, rank, key, body, deliveries_max, pulled_for, pushed_for, due${columns})
  SELECT s.queue, s.name, topic, rank, key, body, deliveries, pulled, pushed, CASE WHEN delay > 0 THEN now() + delay * interval '1 s' END${columns} FROM`
const END = 'ORDER BY place ON CONFLICT (queue, name) DO NOTHING RETURNING queue, name'
const ADD = `${insertWith('')} ${sentWith('', '')} ${END}`
const KNOWN = `, $11::text[], $12::float8[], $13::text[], $14::float8[]`
const KEYS = ', fair_key, replace_key'
/**
 * A message is added if its fingerprint and the key of its sender, where it has them, are new. Of
 * one that is not added nothing is remembered: else its sender would take it for stored when it
 * sends it again. $15 is the lock timeout; null: that of the session.
 */
const once = (
  parameters: string,
  columns: string,
  condition: string,
): string => `WITH s AS (SELECT * FROM ${sentWith(KNOWN + parameters, `, fingerprint, known, repeat_key, repeatable${columns}`)} WHERE NOT EXISTS (
      SELECT FROM mpreg.fingerprint f WHERE f.queue = s.queue AND f.text IN (s.fingerprint, s.repeat_key) AND f.ends > now())
    AND NOT EXISTS (SELECT FROM mpreg.message m WHERE m.queue = s.queue AND m.name = s.name)${condition}
    AND (SELECT set_config('lock_timeout', coalesce($15::text, current_setting('lock_timeout')), true)) IS NOT NULL),
  fresh AS (INSERT INTO mpreg.fingerprint AS f (queue, text, message, ends)
    SELECT queue, text, name, now() + seconds * interval '1 s' FROM s, LATERAL (VALUES (fingerprint, known), (repeat_key, repeatable)) AS v (text, seconds)
    WHERE text IS NOT NULL
    ON CONFLICT (queue, text) DO UPDATE SET message = excluded.message, ends = excluded.ends WHERE f.ends <= now() RETURNING f.queue, f.text)`
const insertFresh = (
  columns: string,
): string => `${insertWith(columns)} s WHERE CASE (SELECT count(*) FROM fresh WHERE fresh.queue = s.queue AND text IN (fingerprint, repeat_key))
    WHEN num_nonnulls(fingerprint, repeat_key) THEN true WHEN 0 THEN false
    -- Another node was faster with one of the two: all of it is undone, and tried again.
    ELSE 1 / (num_nonnulls(fingerprint, repeat_key) - 2) = 1 END ${END}`
const ADD_ONCE = `${once('', '', '')} ${insertFresh('')}`
const REPLACES_IF_REQUIRED = ` AND (NOT must_replace
  OR EXISTS (SELECT FROM mpreg.message m WHERE m.queue + 0 = s.queue AND m.replace_key = s.replace_key AND ${REPLACEABLE}))`
/** The messages that new ones replace are removed by the same statement, and returned too. */
const ADD_KEYED = `${once(', $16::text[], $17::text[], $18::boolean[]', `${KEYS}, must_replace`, REPLACES_IF_REQUIRED)}, added AS (${insertFresh(KEYS)}, replace_key),
  replaced AS (${removing(idsOfKeys('added', 0))} RETURNING queue, name)
  SELECT queue, name, false AS "isReplaced" FROM added UNION ALL SELECT queue, name, true FROM replaced`
/** $2: the text of its fingerprint, $3: the key of its sender */
const FIND = `SELECT message AS id, false AS "isNew", text IS NOT DISTINCT FROM $3 AS "isRepeated" FROM mpreg.fingerprint
  WHERE queue = $1 AND text IN ($2, $3) AND ends > now() ORDER BY text = $3 DESC NULLS LAST LIMIT 1`

/** @param onReplaced called before the senders have their answers */
export function createAdds(
  query: Query,
  onReplaced: (replaced: readonly SharedReplaced[]) => void,
): (queue: number, message: SharedMessage) => Promise<SharedAdded> {
  async function known([queue, { fingerprint, id, repeatKey }]: Sent): Promise<SharedAdded> {
    const texts = [fingerprint?.text ?? null, repeatKey?.text ?? null]
    const [found] = await query<SharedAdded>(FIND, [queue, ...texts])
    return found ?? { id, isNew: false, isTaken: true }
  }

  /** The messages are stored: what fails here is done when the nodes tend their queues. */
  function superseded(sent: readonly Sent[]): Promise<readonly SharedReplaced[]> {
    const queues = sent.map(([queue]) => queue)
    const keys = sent.map(([, { replaceKey = '' }]) => replaceKey)
    return removeSuperseded(query, { queues, keys }).catch(() => [])
  }

  async function run(sent: readonly Sent[], lockTimeout: string | null): Promise<SharedAdded[]> {
    try {
      const rows = await query<Row>(...statementFor(sent, lockTimeout))
      const added = new Set(rows.map(({ name, queue }) => `${queue} ${name}`))
      if (sent.some(([, { replaceKey }]) => replaceKey !== undefined)) {
        const replaced = rows
          .filter(({ isReplaced }) => isReplaced)
          .map(({ name: id, queue }) => ({ queue, id }))
        for (const { id, queue } of replaced) added.delete(`${queue} ${id}`)
        onReplaced([...replaced, ...(await superseded(sent))])
      }
      return await Promise.all(
        sent.map((one) => {
          const [queue, { id }] = one
          // Of two with one id the first was added.
          return added.delete(`${queue} ${id}`) ? { id, isNew: true } : known(one)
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
   * Passes the messages that meet a lock to the second line. Their answers are promises, which the
   * first line does not wait for.
   */
  async function runApart(sent: readonly Sent[]): Promise<Promise<SharedAdded>[]> {
    const answers: Promise<SharedAdded>[] = []
    for (const one of sent) {
      const attempt = run([one], LOCK_TIMEOUT_ALONE)
      const answer = attempt.then(
        ([added]) => added as SharedAdded,
        (error: unknown) => (isLocked(error) ? addWhenUnlocked(one) : Promise.reject(error)),
      )
      // Its sender gets a rejection after the loop.
      answer.catch(() => {})
      answers.push(answer)
      await attempt.catch(() => {})
    }
    return answers
  }

  const addWhenUnlocked = gathered<Sent, SharedAdded>({
    ...WEIGHTS,
    run: (sent) => run(sent, null),
  })
  const add = gathered<Sent, SharedAdded>({
    ...WEIGHTS,
    run: (sent) =>
      run(sent, LOCK_TIMEOUT).catch((error: unknown) =>
        isLocked(error) ? runApart(sent) : Promise.reject(error),
      ),
  })
  return (queue, message) => add([queue, message])
}

function isLocked(error: unknown): boolean {
  const cause = error instanceof StorageError ? error.cause : undefined
  return (cause as { readonly code?: unknown } | undefined)?.code === LOCK_NOT_AVAILABLE
}

/** The simplest statement that adds these messages. */
function statementFor(
  sent: readonly Sent[],
  lockTimeout: string | null,
): [sql: string, values: unknown[]] {
  const column = (read: (message: SharedMessage) => unknown): unknown[] =>
    sent.map(([, message]) => read(message))
  const columns: unknown[] = [
    sent.map(([queue]) => queue),
    column(({ id }) => id),
    column(({ topic }) => topic),
    column(({ rank }) => rank),
    column(({ key }) => key),
    column(({ body }) => body),
    column(({ deliveriesMax }) => deliveriesMax),
    column(({ pulledSeconds }) => pulledSeconds),
    column(({ pushedSeconds }) => pushedSeconds),
    column(({ delaySeconds }) => delaySeconds),
  ]
  const isKeyed = sent.some(([, { fairKey, replaceKey }]) => (fairKey ?? replaceKey) !== undefined)
  const isKnown = sent.some(
    ([, { fingerprint, repeatKey }]) => (fingerprint ?? repeatKey) !== undefined,
  )
  if (!isKeyed && !isKnown) return [ADD, columns]
  columns.push(
    column(({ fingerprint }) => fingerprint?.text ?? null),
    column(({ fingerprint }) => fingerprint?.seconds ?? null),
    column(({ repeatKey }) => repeatKey?.text ?? null),
    column(({ repeatKey }) => repeatKey?.seconds ?? null),
    lockTimeout,
  )
  if (!isKeyed) return [ADD_ONCE, columns]
  columns.push(
    column(({ fairKey }) => fairKey ?? null),
    column(({ replaceKey }) => replaceKey ?? null),
    column(({ mustReplace }) => mustReplace === true),
  )
  return [ADD_KEYED, columns]
}
