/**
 * A publisher that waits for routed queues on other nodes asks for receipts in the `metadata` of
 * its copies. Relays pass that member on, and nodes that do not know it ignore it.
 */
import { type FabricHeaders, withMembers } from '../wire/index.ts'

/** The node at which a message was published, and the neighbour through which it has come. */
export interface PublicationOrigin {
  readonly node: string
  readonly cluster: string | undefined
  readonly from: string
}

const RECEIPTS = 'pubsub_receipts'

export function askingForReceipts(headers: FabricHeaders): FabricHeaders {
  return { ...headers, metadata: withMembers(headers.metadata, { [RECEIPTS]: 'true' }) }
}

/** Returns where the receipt of a copy goes, or undefined if it asks for none. */
export function receiptAddress(
  { federation_path: clusters, metadata, routing_path: nodes, source_cluster }: FabricHeaders,
  from: string,
): PublicationOrigin | undefined {
  if (!metadata.text.includes(RECEIPTS) || Object(metadata.parse())[RECEIPTS] !== true)
    return undefined
  return { node: nodes[0] ?? from, cluster: clusters[0] ?? source_cluster ?? undefined, from }
}
