/**
 * Replaces node URLs in text with node names. Facts identify a node by its URL, but people know it
 * by a name such as `eu-web-2`.
 */

import { bodyIfAny } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt } from '../output/json-value.ts'

/** A function that replaces the node URLs in a text with node names. */
export type NamedText = (text: string) => string

const NODES_MAX = 10_000
const NODE_URL = /\b(?:ws|tcp)s?:\/\/[^\s,;'"()<>]*[\w\]]/g

/**
 * Builds a replacer from the queried node's list of nodes. URLs that are not in the list are left
 * unchanged.
 */
export async function nodeNames(client: MonitorClient): Promise<NamedText> {
  const body = await bodyIfAny(client, `/mgmt/v1/nodes?as=columns&limit=${NODES_MAX}`)
  const names = listAt(body, 'columns', 'name')
  const ids = listAt(body, 'columns', 'node_id')
  return namedBy(ids.map((id, at) => [String(id), String(names[at] ?? '')]))
}

/**
 * Builds a replacer for the given nodes. If several nodes share a name, the URL is shown next to
 * it.
 * @param nodes The URL and name of each node.
 */
function namedBy(nodes: readonly (readonly [url: string, name: string])[]): NamedText {
  const counts = new Map<string, number>()
  for (const [, name] of nodes) counts.set(name, (counts.get(name) ?? 0) + 1)
  const shown = new Map(
    nodes
      // Skip nodes without a real name, which are named after their address.
      .filter(([url, name]) => name !== '' && !url.endsWith(`//${name}`))
      .map(([url, name]) => [url, counts.get(name) === 1 ? name : `${name} (${url})`]),
  )
  return (text) => text.replace(NODE_URL, (url) => shown.get(url) ?? url)
}
