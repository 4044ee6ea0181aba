/**
 * The node that a message between nodes is for. Its metadata name it. Nodes of the Python
 * implementation skip these, and name the node in the payloads of caches and Raft groups; what they
 * send about queues is for any node of a cluster.
 */

import { quoted, RawJson, withMembers } from '../codec/json.ts'
import {
  type FabricHeaders,
  type FabricMessage,
  type PayloadScan,
  scanFabricPayload,
  scannedText,
} from './fabric.ts'

export const RAFT_TOPICS = 'mpreg.fabric.raft.'
const TARGET = '"target_node"'

/**
 * Undefined: any node of its cluster.
 * @param scan of the text the message came as
 */
export function addresseeOf(
  message: FabricMessage,
  scan: PayloadScan | undefined,
): string | undefined {
  if (namesAddressee(message.headers)) {
    const { target_node: node } = JSON.parse(message.headers.metadata.text) as {
      readonly target_node?: unknown
    }
    return typeof node === 'string' ? node : undefined
  }
  const payload = isAddressedInPayload(message)
    ? (scan ?? scanFabricPayload(message.payload))
    : undefined
  if (payload === undefined) return undefined
  try {
    const ofCache = payload.members.has('responder') ? 'reply_to' : 'target_node'
    const member = message.message_type === 'control' ? 'target_id' : ofCache
    return scannedText(payload, member) ?? undefined
  } catch {
    // No JSON: whoever reads it reports that.
    return undefined
  }
}

/** Whether the metadata name a node, so that nobody else may do what the message asks. */
export function namesAddressee({ metadata }: FabricHeaders): boolean {
  return metadata.text.includes(TARGET)
}

export function isAddressedInPayload({
  message_type,
  topic,
}: Pick<FabricMessage, 'message_type' | 'topic'>): boolean {
  return message_type === 'cache' || (message_type === 'control' && topic.startsWith(RAFT_TOPICS))
}

/**
 * Metadata that name a node.
 * @param more further members, each with a comma before it
 */
export function metadataNaming(node: string, more = ''): RawJson {
  return new RawJson(`{${TARGET}:${quoted(node)}${more}}`)
}

/** The headers of a message that is for another node from here on. */
export function addressedTo(node: string, headers: FabricHeaders): FabricHeaders {
  return { ...headers, metadata: withMembers(headers.metadata, { target_node: quoted(node) }) }
}
