/**
 * What a directory of clusters is to this room, whatever it is made of. The lists that people and
 * programs write have the same fields, so these are written as they travel.
 */
import { hostForUrl, maskCredentials } from '../../base/index.ts'
import { MpregError } from '../../wire/index.ts'

export interface FoundCluster {
  /** As the source has it. Where it knows only addresses, a name for them. */
  readonly cluster_id: string
  readonly cluster_name: string
  readonly region: string
  readonly server_url: string
  readonly bridge_url: string
  readonly health_status: string
  /** From 0 to 100. */
  readonly health_score: number
  readonly metadata: Readonly<Record<string, string>>
  /** The protocol of the source. */
  readonly discovery_source: string
}

export interface SourceAnswer {
  readonly clusters: readonly FoundCluster[]
  /** What is wrong with each entry that was left out. */
  readonly omitted: readonly string[]
  /** What a person should know who wonders why nothing is found. Logged when it changes. */
  readonly remark?: string
  /**
   * Handed back with the next question, which is then answered when something has changed.
   * Undefined: ask again after the interval.
   */
  readonly since?: unknown
}

export interface Source {
  readonly protocol: string
  /** For people: `consul http://localhost:8500`. */
  readonly name: string
  readonly intervalSeconds: number
  /** Whether `cluster_id` is that of a cluster, and not made of an address. */
  readonly knowsClusters: boolean
  /** @throws Error that says what answered what */
  ask(signal: AbortSignal, since?: unknown): Promise<SourceAnswer>
  /** Undefined: nothing can be registered there. */
  register?(own: OwnCluster): Registration
}

/** What a node registers: the way into its cluster. */
export interface OwnCluster {
  readonly cluster_id: string
  readonly region: string
  readonly server_url: string
}

export interface Registration {
  /** Without a renewal for this time, the entry ends. */
  readonly ttlSeconds: number
  /**
   * Writes the entry, or keeps it.
   * @returns the node that holds the entry of this cluster
   */
  renew(signal: AbortSignal): Promise<string>
  /** Removes the entry, if it is that of this node. */
  withdraw(signal: AbortSignal): Promise<void>
}

/** The source can not be asked, or its answer can not be used. */
export class SourceError extends MpregError {
  override readonly name = 'SourceError'
  readonly code = 'discovery_source'

  constructor(message: string, options?: ErrorOptions) {
    super(maskCredentials(message), options)
  }
}

/** Nodes of one source that are kept; the others are left out, with a remark. */
export const FOUND_MAX = 1_000
/** A bridge listens this many ports above its server, unless the source says otherwise. */
const BRIDGE_PORT_OFFSET = 1_000
/** How long a source may wait for a change before it answers. */
export const CHANGE_WAIT_SECONDS = 50

/**
 * A node of which the source has the address.
 * @param id of its cluster, or what stands for it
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
 * An answer of no more nodes than are kept.
 * @param what the source lists: `records`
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
