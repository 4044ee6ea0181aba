/**
 * What a node is by the list of hubs, which is the same on all nodes: one of the hubs, or a node
 * that turns to them.
 */
import { hash64, isSameNodeUrl, mixed32 } from '../../base/index.ts'
import { compareCodePoints } from '../../wire/index.ts'
import { HUBS_LINKED } from './constants.ts'

export type HubRole = 'hub' | 'leaf'

/** @param ownUrls the node's id and advertised URLs; undefined: there are no hubs */
export function hubRole(hubs: readonly string[], ownUrls: readonly string[]): HubRole | undefined {
  if (hubs.length === 0) return undefined
  return hubs.some((hub) => ownUrls.some((url) => isSameNodeUrl(hub, url))) ? 'hub' : 'leaf'
}

/**
 * Hubs that a node links to from its start on: all others if it is one, else the first two of its
 * cluster's order.
 */
export function hubSeeds(
  role: HubRole,
  clusterId: string,
  hubs: readonly string[],
  ownUrls: readonly string[],
): readonly string[] {
  const order = hubsInOrder(clusterId, hubs)
  return role === 'leaf'
    ? order.slice(0, HUBS_LINKED)
    : order.filter((hub) => !ownUrls.some((url) => isSameNodeUrl(hub, url)))
}

/**
 * The hubs in the order in which a cluster turns to them (rendezvous hashing). All its nodes have
 * the same order, clusters spread evenly, and if a hub is added or removed, only the clusters that
 * use it change theirs.
 */
export function hubsInOrder(clusterId: string, hubs: readonly string[]): readonly string[] {
  const [own] = hash64(clusterId)
  const different = hubs.filter(
    (hub, at) => hubs.findIndex((other) => isSameNodeUrl(other, hub)) === at,
  )
  const weighed = different.map((hub) => ({ hub, weight: mixed32(own ^ hash64(hub)[0]) }))
  return weighed
    .sort((a, b) => b.weight - a.weight || compareCodePoints(a.hub, b.hub))
    .map(({ hub }) => hub)
}
