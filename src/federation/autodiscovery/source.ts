/**
 * The interface that every cluster registry has in this module, whatever its back end. Field names
 * are in their wire form, because cluster lists written by people and by tools use the same fields.
 */
import { hostForUrl, maskCredentials } from '../../core/base/index.ts'
import { MpregError } from '../../core/wire/index.ts'

export interface FoundCluster {
  /**
   * The cluster's id according to the source. A source that knows only addresses makes up a name
   * for them.
   */
  readonly cluster_id: string
  readonly cluster_name: string
  readonly region: string
  readonly server_url: string
  readonly bridge_url: string
  readonly health_status: string
  /** The cluster's health, from 0 to 100. */
  readonly health_score: number
  readonly metadata: Readonly<Record<string, string>>
  /** The protocol of the source. */
  readonly discovery_source: string
}

export interface SourceAnswer {
  readonly clusters: readonly FoundCluster[]
  /** The reason why each skipped entry was unusable. */
  readonly omitted: readonly string[]
  /**
   * A hint for an operator who is wondering why nothing is found. It is logged whenever it changes.
   */
  readonly remark?: string
  /**
   * A cursor to pass to the next query, which then waits until something changes. If it is
   * undefined, the source is polled again after its interval.
   */
  readonly since?: unknown
}

export interface Source {
  readonly protocol: string
  /** The display name, such as `consul http://localhost:8500`. */
  readonly name: string
  readonly intervalSeconds: number
  /** Whether `cluster_id` is a real cluster id, and not derived from an address. */
  readonly knowsClusters: boolean
  /**
   * Queries the source.
   * @throws {Error} If the query fails. The message names the server and its response.
   */
  ask(signal: AbortSignal, since?: unknown): Promise<SourceAnswer>
  /**
   * Creates a registration for this node's cluster. It is absent if the source does not support
   * registration.
   */
  register?(own: OwnCluster): Registration
}

/** The entry that a node registers, which tells others how to reach its cluster. */
export interface OwnCluster {
  readonly cluster_id: string
  readonly region: string
  readonly server_url: string
}

export interface Registration {
  /** The entry expires if it is not renewed within this time. */
  readonly ttlSeconds: number
  /**
   * Creates or renews the entry.
   * @returns The node that holds this cluster's entry.
   */
  renew(signal: AbortSignal): Promise<string>
  /** Removes the entry if this node holds it. */
  withdraw(signal: AbortSignal): Promise<void>
}

/** A source cannot be queried, or its response is unusable. */
export class SourceError extends MpregError {
  override readonly name = 'SourceError'
  readonly code = 'discovery_source'

  constructor(message: string, options?: ErrorOptions) {
    super(maskCredentials(message), options)
  }
}

/** The maximum number of nodes kept from one source. Any others are dropped and reported. */
export const FOUND_MAX = 1_000
/** A bridge's port is its server's port plus this offset, unless the source says otherwise. */
const BRIDGE_PORT_OFFSET = 1_000
/** How long a source may wait for a change before it responds. */
export const CHANGE_WAIT_SECONDS = 50

/**
 * Builds the entry for a node from the address that a source lists.
 * @param id The id of the node's cluster, or a stand-in for it.
 */
export function nodeAt(
  source: string,
  id: string,
  {
    host,
    port,
    scheme = 'ws',
  }: { readonly host: string; readonly port: number; readonly scheme?: string },
  more: Partial<FoundCluster>,
): FoundCluster {
  const url = `${scheme}://${hostForUrl(host)}`
  return {
    cluster_id: id,
    cluster_name: id,
    region: 'unknown',
    server_url: `${url}:${port}`,
    bridge_url: `${url}:${port + BRIDGE_PORT_OFFSET}`,
    health_status: 'healthy',
    health_score: 100,
    metadata: {},
    discovery_source: source,
    ...more,
  }
}

/**
 * Truncates a source's results to `FOUND_MAX` nodes, and reports how many were dropped.
 * @param what A plural noun for what the source lists, such as `records`.
 */
export function firstOf(
  clusters: readonly FoundCluster[],
  source: string,
  what: string,
): Pick<SourceAnswer, 'clusters' | 'omitted'> {
  const more = clusters.length - FOUND_MAX
  return {
    clusters: clusters.slice(0, FOUND_MAX),
    omitted: more > 0 ? [`${source}: ${more} ${what} after the first ${FOUND_MAX}`] : [],
  }
}
