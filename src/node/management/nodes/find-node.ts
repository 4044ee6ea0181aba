/** Resolves a reference to a node. People use its name, and applications use its URL. */
import { isSameNodeUrl } from '../../../core/base/index.ts'
import { RequestRefusal } from '../../../observe/http-api/index.ts'
import type { NodeTable } from './node-table.ts'

/**
 * @param asked A name, or any spelling of the node's URL.
 * @returns The node id, or undefined if the node is unknown.
 * @throws {RequestRefusal} With status 409 if several nodes have the name.
 */
export function resolveNode(
  table: Pick<NodeTable, 'row' | 'rows'>,
  asked: string,
): string | undefined {
  const exact = table.row(asked)
  if (exact !== undefined) return exact.node_id
  const named = table.rows().filter(({ name }) => name === asked)
  if (named.length > 1) {
    const ids = named.map(({ node_id }) => node_id)
    throw new RequestRefusal(
      409,
      `${named.length} nodes are called ${asked}: name one by its URL, ${ids.join(' or ')}`,
      ids,
    )
  }
  return (named[0] ?? table.rows().find(({ node_id }) => isSameNodeUrl(node_id, asked)))?.node_id
}
