/** The evidence of a cluster: that of its nodes and workers, whether they run or have ended. */
import { type EvidencePairs, PAIRS_AT_ONCE } from '../evidence-pairs.ts'
import type { KeyValue } from '../key-value-store.ts'
import type { Query } from './query.ts'
import { clusterHome, DEAD_SECONDS } from './replicas.ts'
import { statement } from './statement.ts'

interface Pair extends KeyValue {
  readonly namespace: string
}

/** Each step of the recursion skips one namespace, so that no pair is read. */
const listNamespaces = statement<{ homes: string }, { namespace: string }>(`
  WITH RECURSIVE found (namespace) AS (
    SELECT min(namespace) FROM mpreg.pair WHERE namespace >= @homes::text
    UNION ALL
    SELECT (SELECT min(namespace) FROM mpreg.pair WHERE namespace > found.namespace)
    FROM found WHERE starts_with(namespace, @homes))
  SELECT namespace FROM found WHERE starts_with(namespace, @homes)`)

const readPage = statement<{ namespace: string; after: string; prefix: string }, Pair>(`
  SELECT namespace, key, value FROM mpreg.pair
  WHERE namespace = @namespace AND key > @after::text AND starts_with(key, @prefix::text)
  ORDER BY key LIMIT ${PAIRS_AT_ONCE}`)

const readValue = statement<Omit<Pair, 'value'>, { value: string }>(`
  SELECT value FROM mpreg.pair WHERE namespace = @namespace AND key = @key`)

const swapValue = statement<Pair & { before: string }>(`
  UPDATE mpreg.pair SET value = @value
  WHERE namespace = @namespace AND key = @key AND value = @before
  RETURNING key`)

/** A node that is no replica has no row in the registry, so it leaves a pair. */
const announce = statement<{ namespace: string; owner: string; node: string }>(`
  WITH pruned AS (
    DELETE FROM mpreg.pair
    WHERE namespace = @namespace AND key <> @owner AND key NOT IN (SELECT id COLLATE "C" FROM mpreg.owner))
  INSERT INTO mpreg.pair (namespace, key, value) VALUES (@namespace, @owner, @node)
  ON CONFLICT DO NOTHING`)

const listHolders = statement<{ namespace: string; cluster: string }, { node: string }>(`
  SELECT holder.node FROM (
    SELECT owner COLLATE "C" AS owner, urls[1] AS node FROM mpreg.replica
    WHERE cluster = @cluster AND is_measured AND ended IS NULL
    UNION ALL
    SELECT key, value FROM mpreg.pair WHERE namespace = @namespace) holder
  JOIN mpreg.owner o ON o.id = holder.owner COLLATE "C"
  WHERE holder.node IS NOT NULL AND seen >= now() - interval '${DEAD_SECONDS} s'`)

export class ClusterEvidence {
  readonly #query: Query
  readonly #cluster: string
  readonly #owner: string
  readonly #holders: string

  constructor({ cluster, owner, query }: { query: Query; cluster: string; owner: string }) {
    this.#query = query
    this.#cluster = cluster
    this.#owner = owner
    this.#holders = `${clusterHome(cluster)}evidence.holders`
  }

  /** Notes that this node has evidence in memory. A replica need not call it. */
  async announce(node: string): Promise<void> {
    await announce(this.#query, { namespace: this.#holders, owner: this.#owner, node })
  }

  /** Returns the ids of the running nodes that have evidence in memory. */
  async holders(): Promise<string[]> {
    const rows = await listHolders(this.#query, {
      namespace: this.#holders,
      cluster: this.#cluster,
    })
    return rows.map(({ node }) => node)
  }

  /** Returns the pairs of all homes that exist now. */
  async pairs(): Promise<EvidencePairs> {
    const homes = `${encodeURIComponent(this.#cluster)}/`
    const all = (await listNamespaces(this.#query, { homes })).map(({ namespace }) => namespace)
    const named = (name: string) => all.filter((namespace) => namespace.endsWith(`/${name}`))
    return {
      read: async (name, prefix, visit) => {
        for await (const { value } of this.#pairsOf(named(name), prefix)) visit(value)
      },
      rewrite: async (name, change) => {
        for await (const pair of this.#pairsOf(named(name), '')) await this.#change(pair, change)
      },
    }
  }

  async *#pairsOf(namespaces: readonly string[], prefix: string): AsyncGenerator<Pair> {
    for (const namespace of namespaces)
      for (let after: string | undefined = ''; after !== undefined;) {
        const page: Pair[] = await readPage(this.#query, { namespace, after, prefix })
        yield* page
        after = page[PAIRS_AT_ONCE - 1]?.key
      }
  }

  /** A swap fails only if another process has written, whose value is then changed instead. */
  async #change(pair: Pair, change: (value: string) => string): Promise<void> {
    for (let before: string | undefined = pair.value; before !== undefined;) {
      const value = change(before)
      if (value === before) return
      if ((await swapValue(this.#query, { ...pair, before, value })).length > 0) return
      before = (await readValue(this.#query, pair))[0]?.value
    }
  }
}
