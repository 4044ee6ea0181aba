/**
 * A node's role, derived from the list of hubs, which is the same on all nodes. A node is either
 * one of the hubs or a leaf that uses them.
 */

import type { HubRole } from '../../cluster/fabric/index.ts'
import { hash64, isSameNodeUrl, mixed32 } from '../../core/base/index.ts'
import { compareCodePoints } from '../../core/wire/index.ts'
import { HUBS_LINKED } from './constants.ts'

/**
 * Returns this node's role, or undefined if no hubs are configured.
 * @param ownUrls The node's id and its advertised URLs.
 */
export function hubRole(hubs: readonly string[], ownUrls: readonly string[]): HubRole | undefined {
  if (hubs.length === 0) return undefined
  return hubs.some((hub) => ownUrls.some((url) => isSameNodeUrl(hub, url))) ? 'hub' : 'leaf'
}

/**
 * Returns the hubs that a node links to at startup. A hub links to all other hubs, and a leaf links
 * to the first two in its cluster's order.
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
 * Returns the hubs in a cluster's order of preference, using rendezvous hashing. All nodes of a
 * cluster get the same order, and clusters are spread evenly over the hubs. Adding or removing a
 * hub affects only the clusters that use that hub.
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
