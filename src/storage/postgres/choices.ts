/**
 * What nodes decide together, each thing once: the first that is asked decides, and the others hear
 * what it decided. Each decision may depend on the one before, whichever node made that.
 */
import { gathered } from './gather.ts'
import type { Query } from './query.ts'
import type { Decide } from './shared-queue-store.ts'

type Asked = readonly [key: string, decide: Decide]

const DECIDED_AT_ONCE = 1_000
/** Another node may decide at the same moment. */
const TRIES = 100
/** How long a decision is known. */
const KNOWN_MS = 60_000
const TIDY_MS = 10_000
/** The clock of the server, for those of the nodes may differ. */
const SERVER_MS = 'floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint'
/** Of what the next decision depends on. */
const STATE = ''

/** @param home before the name of each group */
export function createChoices(
  query: Query,
  home: string,
): (group: string, key: string, decide: Decide) => Promise<string> {
  /** By group. */
  const lines = new Map<string, (asked: Asked) => Promise<string>>()
  let tidiedMs = Number.NEGATIVE_INFINITY

  async function known(namespace: string, keys: readonly string[]): Promise<Map<string, string>> {
    const sql = 'SELECT key, value FROM mpreg.pair WHERE namespace = $1 AND key = ANY ($2::text[])'
    const found = await query<{ key: string; value: string }>(sql, [namespace, [STATE, ...keys]])
    return new Map(found.map(({ key, value }) => [key, value]))
  }

  async function decideAll(namespace: string, asked: readonly Asked[]): Promise<readonly string[]> {
    const byKey = new Map(asked)
    for (let tries = 0; tries < TRIES; tries++) {
      const choices = await known(namespace, [...byKey.keys()])
      const before = choices.get(STATE) ?? null
      let state = before
      const fresh = new Map<string, string>()
      for (const [key, decide] of byKey) {
        if (choices.has(key)) continue
        const decided = decide(state)
        state = decided.state
        fresh.set(key, decided.choice)
      }
      if (fresh.size === 0) return asked.map(([key]) => choices.get(key) ?? '')
      // Nothing is written if another node has decided since. If so, its decision counts.
      await query(
        `WITH moved AS (INSERT INTO mpreg.pair AS p VALUES ($1, '${STATE}', $2, NULL)
           ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value WHERE p.value = $3 RETURNING key)
         INSERT INTO mpreg.pair SELECT $1, c.key, c.value, ${SERVER_MS} + $6::bigint FROM unnest($4::text[], $5::text[]) AS c (key, value) WHERE EXISTS (SELECT FROM moved)
         ON CONFLICT DO NOTHING`,
        [namespace, state, before, [...fresh.keys()], [...fresh.values()], KNOWN_MS],
      )
    }
    throw new Error(`other nodes decide ${namespace} again and again`)
  }

  async function run(namespace: string, asked: readonly Asked[]): Promise<readonly string[]> {
    const nowMs = performance.now()
    if (nowMs - tidiedMs > TIDY_MS) {
      tidiedMs = nowMs
      const sql = `DELETE FROM mpreg.pair WHERE starts_with(namespace, $1) AND expires <= ${SERVER_MS}`
      await query(sql, [home])
    }
    return decideAll(namespace, asked)
  }

  return (group, key, decide) => {
    const namespace = `${home}${group}`
    const known = lines.get(namespace)
    const line =
      known ??
      gathered<Asked, string>({
        weightMax: DECIDED_AT_ONCE,
        weightOf: () => 1,
        run: (asked) => run(namespace, asked),
      })
    if (known === undefined) lines.set(namespace, line)
    return line([key, decide])
  }
}
