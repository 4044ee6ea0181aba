/**
 * Remembers the functions and queues of clusters that this node does not allow. The catalog rejects
 * these entries, and a request for one is answered with that reason instead of "not found". They
 * are not recorded as refusals, because a neighbour forwards all of them and they would flood the
 * refusal ledger.
 */

import type { ForeignOffer, ForeignOffers } from '../../../cluster/contract/index.ts'
import type { CatalogEntry, CatalogKey, CatalogKind } from '../../../cluster/fabric/index.ts'
import { type Clock, copiedText } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { FunctionEntry, QueueEntry } from '../../../core/wire/index.ts'
import { unfitCandidate } from './unfit-candidate.ts'

/** `ForeignOffers` plus the method that records them. */
export interface ForeignOfferBook extends ForeignOffers {
  readonly reason: NonNullable<ForeignOffers['reason']>
  /**
   * Records an entry, or the removal of an entry, that was rejected because its cluster is not
   * allowed.
   */
  note(kind: CatalogKind, subject: CatalogEntry | CatalogKey): void
}

/** The maximum number of names remembered. The least recently announced name is dropped first. */
const NAMES_MAX = 10_000
const CLUSTERS_PER_NAME_MAX = 8
/** Names and ids longer than this are not remembered. */
const TEXT_MAX = 300
/**
 * How many catalog TTLs an offer is remembered for. A rejected entry is announced again once per
 * TTL, or at worst slightly later.
 */
const TTLS_KEPT = 2

export function createForeignOffers(
  clock: Pick<Clock, 'wall'>,
  {
    clusterId,
    fabricCatalogTtlSeconds,
    federationConfig,
  }: Pick<Settings, 'clusterId' | 'fabricCatalogTtlSeconds' | 'federationConfig'>,
): ForeignOfferBook {
  const offers = new Map<string, readonly ForeignOffer[]>()

  function of(kind: 'functions' | 'queues', name: string): readonly ForeignOffer[] {
    const since = clock.wall() - TTLS_KEPT * fabricCatalogTtlSeconds
    return (offers.get(keyOf(kind, name)) ?? []).filter(({ last_at }) => last_at >= since)
  }

  function keep(key: string, kept: readonly ForeignOffer[]): void {
    if (kept.length === 0) offers.delete(key)
    else offers.set(key, kept)
    if (offers.size > NAMES_MAX) offers.delete(offers.keys().next().value as string)
  }

  function remedy(cluster: string): string {
    const mode = federationConfig.federationMode
    const why =
      mode === 'strict_isolation'
        ? "which this node does not allow (federation_config.federation_mode is 'strict_isolation'): set 'explicit_bridging' there and"
        : 'which this node does not allow:'
    return `${why} add '${cluster}' to federation_config.allowed_foreign_cluster_ids here, and '${clusterId}' to that of '${cluster}'`
  }

  return {
    note(kind, subject) {
      if (kind !== 'functions' && kind !== 'queues') return
      const offered = subject as FunctionEntry | QueueEntry
      const { cluster_id, node_id } = offered
      const name = 'identity' in offered ? offered.identity.name : offered.queue_name
      if (Math.max(name.length, cluster_id.length, node_id.length) > TEXT_MAX) return
      const key = keyOf(kind, name)
      const known = offers.get(key) ?? []
      const before = known.find((offer) => offer.cluster_id === cluster_id)
      const others = known.filter((offer) => offer !== before)
      if (!('advertised_at' in offered)) {
        if (before?.node_id === node_id) keep(key, others)
        return
      }
      const now = clock.wall()
      const offer = {
        cluster_id: before?.cluster_id ?? copiedText(cluster_id),
        node_id: before?.node_id === node_id ? before.node_id : copiedText(node_id),
        first_at: before?.first_at ?? now,
        last_at: now,
      }
      offers.delete(key)
      keep(key, [offer, ...others].slice(0, CLUSTERS_PER_NAME_MAX))
    },

    of,
    remedy,
    reason:
      federationConfig.federationMode === 'strict_isolation'
        ? 'cluster_isolated'
        : 'cluster_not_allowed',

    explain(kind, name) {
      const found = of(kind, name)
      if (found.length === 0) return undefined
      return {
        reason: found
          .map(
            ({ cluster_id }) => `it is offered by cluster '${cluster_id}', ${remedy(cluster_id)}`,
          )
          .join('; '),
        since: Math.min(...found.map(({ first_at }) => first_at)),
        candidates: found.map(({ cluster_id, last_at, node_id }) => {
          const text = `is in cluster '${cluster_id}', which federation_config of this node does not allow`
          return {
            ...unfitCandidate(node_id, 'cluster_not_allowed', text, { last_at }),
            cluster_id,
          }
        }),
        next: ['mpreg doctor'],
      }
    },
  }
}

/** The key is copied, because the map retains it. */
function keyOf(kind: string, name: string): string {
  return copiedText(`${kind}\n${name}`)
}
