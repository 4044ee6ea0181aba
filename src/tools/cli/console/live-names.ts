/** The names that Tab and `?` suggest, fetched from the running fabric. */
import { bodyIfAny } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt, textAt } from '../output/json-value.ts'

interface Source {
  readonly path: string
  namesIn(body: unknown): readonly unknown[]
}

const LIMIT = 1_000
const SOURCES: ReadonlyMap<string, Source> = new Map([
  [
    'node',
    {
      path: '/mgmt/v1/nodes?as=columns&limit=10000',
      namesIn: (body: unknown) => listAt(body, 'columns', 'name'),
    },
  ],
  ['cluster', listed(`/topology?limit=${LIMIT}`, 'clusters', 'cluster_id')],
  ['client', listed(`/clients?limit=${LIMIT}`, 'clients', 'client_id')],
  ['token', listed(`/tokens?limit=${LIMIT}`, 'tokens', 'token_id')],
  ['problem', listed(`/problems?limit=${LIMIT}`, 'problems', 'id')],
  ['kind', listed(`/problems?limit=${LIMIT}`, 'problems', 'code')],
  ['request', listed(`/calls?limit=${LIMIT}`, 'calls', 'id')],
  ['topic', listed(`/catalog?type=topics&limit=${LIMIT}`, 'topics', 'pattern')],
  [
    'queue',
    {
      path: `/mgmt/v1/catalog?type=queues&limit=${LIMIT}`,
      // Several clusters may have a queue of the same name, so also suggest `CLUSTER/NAME`.
      namesIn: (body: unknown) =>
        listAt(body, 'queues').flatMap((row) => {
          const name = textAt(row, 'name')
          return [name, `${textAt(row, 'cluster_id')}/${name}`]
        }),
    },
  ],
  ['scope', { path: '/log', namesIn: (body: unknown) => listAt(body, 'log', 'known_scopes') }],
  [
    'type',
    {
      path: '/mgmt/v1/systems',
      namesIn: (body: unknown) => [
        ...['functions', 'topics', 'queues'],
        ...listAt(body, 'systems')
          .flatMap((system) => listAt(system, 'tables'))
          .map((table) => textAt(table, 'type')),
      ],
    },
  ],
])

/**
 * Defines a source that reads one field from each row of a list.
 * @param path The path relative to `/mgmt/v1`.
 */
function listed(path: string, list: string, member: string): Source {
  return {
    path: `/mgmt/v1${path}`,
    namesIn: (body) => listAt(body, list).map((row) => textAt(row, member)),
  }
}

/**
 * How long names are cached. Completion requests the same names repeatedly while the user types.
 */
const CACHE_TTL_MS = 5_000

export class LiveNames {
  readonly #client: MonitorClient
  readonly #cache = new Map<string, { readonly names: Promise<readonly string[]>; atMs: number }>()

  constructor(client: MonitorClient) {
    this.#client = client
  }

  /**
   * Returns the names of all resources of a kind, or an empty array if the node lists none.
   * @param kind The kind in the singular: `node`, `queue`, or any kind that a system lists.
   */
  of(kind: string): Promise<readonly string[]> {
    const known = this.#cache.get(kind)
    const nowMs = performance.now()
    if (known !== undefined && nowMs - known.atMs < CACHE_TTL_MS) return known.names
    const names = this.#fetchNames(kind)
    this.#cache.set(kind, { names, atMs: nowMs })
    return names
  }

  async #fetchNames(kind: string): Promise<readonly string[]> {
    const type = `${kind}s`
    const { namesIn, path } =
      SOURCES.get(kind) ?? listed(`/catalog?type=${type}&limit=${LIMIT}`, type, 'name')
    const names = namesIn(await bodyIfAny(this.#client, path))
    return [...new Set(names.filter((name) => typeof name === 'string'))].sort()
  }
}
