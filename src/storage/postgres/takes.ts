/**
 * How nodes take messages of a queue: what no other node is taking at this moment (`SKIP LOCKED`),
 * so that none waits for another. Consumers that ask at the same time get theirs by one statement.
 *
 * Of the messages of a key only the first is taken, when the one before has come to its end. Should
 * two nodes begin two of them at the same moment, the database refuses the second (index
 * `message_turn`), and that node asks again.
 */
import { gathered } from './gather.ts'
import type { Query } from './query.ts'
import type { SharedRequest, SharedTaken, SharedTakes } from './shared-queue-store.ts'

export const WAITING = 'due IS NULL AND died IS NULL'

/** Messages among which it looks for others when the first have to wait for their key. */
const LOOKED_AT = 1_000
/** Messages taken by one statement. */
const TAKEN_MAX = 1_000
/** Timers are late: so much of the rate is made up for. */
const LATENESS = "interval '20 ms'"
/** Other nodes may begin the same keys again and again. */
const TRIES = 5

/** For fair queues: see migration 4. */
const TAKE_IN_TURN =
  'SELECT * FROM mpreg.take_in_turn($1, $2, $3, $4, $5, $6, $7, $8, $9) ORDER BY place'

type Row = {
  readonly hasKey: boolean | null
  readonly place: number | null
  readonly wait: number
} & SharedTaken

export type Takes = ReturnType<typeof createTakes>

/** @param owner this run of this node */
export function createTakes(query: Query, owner: string) {
  /** By queue. */
  const lines = new Map<number, (request: SharedRequest) => Promise<SharedTakes>>()
  /** Queues in which messages had a key. */
  const keyed = new Set<number>()

  async function rows(
    queue: number,
    request: SharedRequest,
    consumers: readonly string[] | number,
  ): Promise<Row[]> {
    const { lifetimeSeconds, topics } = request
    const isPushed = typeof consumers === 'number'
    const max = isPushed ? consumers : consumers.length
    const patterns = topics?.map(topicExpression) ?? null
    const values = [
      queue,
      max,
      isPushed ? null : consumers,
      patterns,
      lifetimeSeconds,
      owner,
      ...limitValues(request),
    ]
    for (let tries = 0; tries < TRIES; tries++) {
      try {
        const found = await query<Row>(statementFor(request, keyed.has(queue)), values)
        if (found.some(({ hasKey }) => hasKey)) keyed.add(queue)
        return found
      } catch (error) {
        if ((error as { readonly constraint?: unknown }).constraint !== 'message_turn') throw error
      }
    }
    return []
  }

  function lineOf(queue: number): (request: SharedRequest) => Promise<SharedTakes> {
    const known = lines.get(queue)
    if (known !== undefined) return known
    const line = gathered<SharedRequest, SharedTakes>({
      weightMax: TAKEN_MAX,
      weightOf: ({ max }) => max,
      async run(requests) {
        const [first] = requests as [SharedRequest]
        const found = await rows(
          queue,
          first,
          requests.flatMap(({ consumer = '', max }) => new Array<string>(max).fill(consumer)),
        )
        let end = 0
        return requests.map(({ max }) => {
          const start = end
          end += max
          return takes(found, start, end)
        })
      },
    })
    lines.set(queue, line)
    return line
  }

  return {
    async take(queue: number, request: SharedRequest): Promise<SharedTakes> {
      return request.consumer === undefined
        ? takes(await rows(queue, request, request.max), 0, request.max)
        : lineOf(queue)(request)
    },
    /** Forgets all queues but these. */
    keep(queues: ReadonlySet<number>): void {
      for (const queue of lines.keys()) if (!queues.has(queue)) lines.delete(queue)
      for (const queue of keyed) if (!queues.has(queue)) keyed.delete(queue)
    },
  }
}

function statementFor({ keyLimits, perSecond }: SharedRequest, hasKeys: boolean): string {
  return keyLimits === undefined ? taking(hasKeys, perSecond !== null) : TAKE_IN_TURN
}

/** The values of that statement from $7 on. */
function limitValues({ keyLimits, perSecond }: SharedRequest): unknown[] {
  if (keyLimits !== undefined) return [perSecond, keyLimits.perSecond, keyLimits.inFlight]
  return perSecond === null ? [] : [perSecond]
}

/** Those that were found for places from `start` up to `end`. */
function takes(found: readonly Row[], start: number, end: number): SharedTakes {
  const messages = found.slice(start, end).filter(({ place }) => place !== null)
  return { messages, waitSeconds: found[0]?.wait ?? 0 }
}

/**
 * $1 queue, $2 most of them, $3 a consumer for each or null, $4 topics, $5 lifetime, $6 owner, $7
 * messages a second
 * @param hasKeys many messages may have to wait for their key: only the first are looked at
 */
function taking(hasKeys: boolean, isPaced: boolean): string {
  const limit = isPaced ? '(SELECT least($2::bigint, allowed) FROM pace)' : '$2'
  const wanted = `queue = $1 AND ${WAITING} AND ($4::text[] IS NULL OR topic || '.' ~ ANY ($4))
    AND ($5::float8 IS NULL OR sent > now() - $5 * interval '1 s') AND NOT (SELECT paused FROM mpreg.queue WHERE number = $1)`
  const isFirst = `(c.key IS NULL OR c.attempt > 0 OR NOT EXISTS (SELECT FROM mpreg.message WHERE queue = $1 AND key = c.key AND attempt > 0 AND died IS NULL)
    AND NOT EXISTS (SELECT FROM mpreg.message e WHERE ${wanted} AND e.key = c.key AND (e.rank > c.rank OR e.rank = c.rank AND e.id < c.id)))`
  const next = hasKeys
    ? `SELECT m.id FROM (SELECT id, rank, key, attempt FROM mpreg.message WHERE ${wanted} ORDER BY rank DESC, id LIMIT $2 + ${LOOKED_AT}) c
         JOIN mpreg.message m ON m.id = c.id
       WHERE m.due IS NULL AND m.died IS NULL AND ${isFirst} ORDER BY c.rank DESC, c.id LIMIT ${limit} FOR UPDATE OF m SKIP LOCKED`
    : `SELECT id FROM mpreg.message c WHERE ${wanted} AND ${isFirst} ORDER BY rank DESC, id LIMIT ${limit} FOR UPDATE SKIP LOCKED`
  const taken = `next AS (${next}),
    placed AS (SELECT id, row_number() OVER () AS place FROM next),
    taken AS (UPDATE mpreg.message m SET attempt = m.attempt + 1, owner = $6::text, progress = NULL,
      consumers = CASE WHEN $3::text[] IS NULL THEN '{}'::text[] ELSE ARRAY[($3::text[])[place]] END,
      due = now() + CASE WHEN $3 IS NULL THEN m.pushed_for ELSE m.pulled_for END * interval '1 s'
      FROM placed WHERE m.id = placed.id RETURNING place, m.attempt, m.body, m.key IS NOT NULL AS "hasKey")`
  if (!isPaced)
    return `WITH ${taken} SELECT place, attempt, body, "hasKey", 0::float8 AS wait FROM taken ORDER BY place`
  // The row of the queue is locked: its nodes take one after another.
  return `WITH pace AS MATERIALIZED (
      SELECT start, CASE WHEN start > clock THEN 0 ELSE floor(extract(epoch FROM clock - start) * $7::float8)::bigint + 1 END AS allowed
      FROM (SELECT greatest(paced, clock_timestamp() - ${LATENESS}) AS start, clock_timestamp() AS clock FROM mpreg.queue WHERE number = $1
        FOR NO KEY UPDATE) q),
    ${taken},
    moved AS (UPDATE mpreg.queue SET paced = pace.start + (SELECT count(*) FROM taken) * (interval '1 s' / $7) FROM pace
      WHERE number = $1 AND EXISTS (SELECT FROM taken) RETURNING paced)
    SELECT place, attempt, body, "hasKey", greatest(0, extract(epoch FROM coalesce((SELECT paced FROM moved), start) - clock_timestamp()))::float8 AS wait
    FROM pace LEFT JOIN taken ON true ORDER BY place`
}

/**
 * A pattern of topics as a regular expression over topics with a dot at the end; `matchesTopicGlob`
 * says what patterns mean.
 */
function topicExpression(pattern: string): string {
  const exactly = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, String.raw`\$&`)
  if (!pattern.includes('.') && pattern !== '#')
    return String.raw`^${pattern.split(/[*#]/).map(exactly).join('[^.]*')}\.$`
  const words = pattern.split('.').map((word) => {
    if (word === '#') return String.raw`([^.]*\.)*`
    return word === '*' ? String.raw`[^.]*\.` : String.raw`${exactly(word)}\.`
  })
  return `^${words.join('')}$`
}
