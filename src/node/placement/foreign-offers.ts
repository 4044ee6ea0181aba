/**
 * Functions and queues of clusters that this node does not allow. The catalog keeps them out; a
 * request for one is answered with that reason instead of "not found". They are not recorded as
 * refusals: a neighbour passes all of them on, and they would fill the record.
 */

import { type Clock, copiedText } from '../../base/index.ts'
import type { CatalogEntry, CatalogKey, CatalogKind } from '../../fabric/index.ts'
import type { Settings } from '../../settings/index.ts'
import type { ForeignOffer, ForeignOffers } from '../../systems/contract/index.ts'
import type { FunctionEntry, QueueEntry } from '../../wire/index.ts'
import { unfitCandidate } from '../diagnosis/unfit-candidate.ts'

/** The same, with where they come from. */
export interface ForeignOfferBook extends ForeignOffers {
  /** An entry was kept out since its cluster is not allowed, or the removal of one. */
  note(kind: CatalogKind, subject: CatalogEntry | CatalogKey): void
}

/** Names remembered; the one heard of longest ago is forgotten first. */
const NAMES_MAX = 10_000
const CLUSTERS_PER_NAME_MAX = 8
/** Longer names and ids are not kept. */
const TEXT_MAX = 300
/** What is kept out is heard of again once in its life, at the latest a moment after. */
const LIVES_KEPT = 2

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
    const since = clock.wall() - LIVES_KEPT * fabricCatalogTtlSeconds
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

/** A copy: the map keeps it. */
function keyOf(kind: string, name: string): string {
  return copiedText(`${kind}\n${name}`)
}
