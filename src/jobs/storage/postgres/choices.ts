/**
 * Stores decisions that are made once for all nodes. The first node that is asked decides, and the
 * others read its decision. Each decision may depend on the previous one, regardless of which node
 * made it.
 */
import { gathered } from '../../../core/storage/postgres/gather.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import type { Decide } from './queue-store-types.ts'

type Asked = readonly [key: string, decide: Decide]

const DECIDED_AT_ONCE = 1_000
/**
 * The maximum number of attempts. An attempt must be repeated if another node decides at the same
 * moment.
 */
const TRIES = 100
/** How long a decision is stored. */
const KNOWN_MS = 60_000
const PRUNE_MS = 10_000
/** The server's clock is used, because the clocks of the nodes may differ. */
const SERVER_MS = 'floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint'
/** The key of the state on which the next decision depends. */
const STATE = ''

const readChoices = statement<
  { namespace: string; keys: string[] },
  { key: string; value: string }
>(`
  SELECT key, value FROM mpreg.pair
  WHERE namespace = @namespace AND key = ANY (@keys::text[])`)

/** Writes nothing if another node has changed the state since it was read. */
const writeChoices = statement<{
  namespace: string
  state: string | null
  before: string | null
  keys: string[]
  values: string[]
}>(`
  WITH moved AS (
    INSERT INTO mpreg.pair AS p (namespace, key, value)
    VALUES (@namespace, '${STATE}', @state)
    ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value
    WHERE p.value = @before
    RETURNING key)
  INSERT INTO mpreg.pair (namespace, key, value, expires)
  SELECT @namespace, c.key, c.value, ${SERVER_MS} + ${KNOWN_MS}
  FROM unnest(@keys::text[], @values::text[]) AS c (key, value)
  WHERE EXISTS (SELECT FROM moved)
  ON CONFLICT DO NOTHING`)

const pruneChoices = statement<{ home: string }>(`
  DELETE FROM mpreg.pair
  WHERE starts_with(namespace, @home) AND expires <= ${SERVER_MS}`)

/** @param home The prefix of each group's name. */
export function createChoices(
  query: Query,
  home: string,
): (group: string, key: string, decide: Decide) => Promise<string> {
  /** One batching function for each group. */
  const lines = new Map<string, (asked: Asked) => Promise<string>>()
  let prunedMs = Number.NEGATIVE_INFINITY

  async function known(namespace: string, keys: readonly string[]): Promise<Map<string, string>> {
    const found = await readChoices(query, { namespace, keys: [STATE, ...keys] })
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
      const [keys, values] = [[...fresh.keys()], [...fresh.values()]]
      await writeChoices(query, { namespace, state, before, keys, values })
    }
    throw new Error(`other nodes keep changing the decision on ${namespace}`)
  }

  async function run(namespace: string, asked: readonly Asked[]): Promise<readonly string[]> {
    const nowMs = performance.now()
    if (nowMs - prunedMs > PRUNE_MS) {
      prunedMs = nowMs
      await pruneChoices(query, { home })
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
