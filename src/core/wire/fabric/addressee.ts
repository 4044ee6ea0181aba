/**
 * Determines the target node of a message between nodes. The message's metadata normally names it.
 * Python nodes do not use that metadata. They name the target in the payload of cache and Raft
 * messages, and their queue messages are addressed to any node of a cluster.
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
 * Returns the target node of a message, or undefined if it is for any node of its target cluster.
 * @param scan The scan of the text in which the message arrived, if there is one.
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
    // The payload is not valid JSON. The code that decodes it reports that.
    return undefined
  }
}

/**
 * Returns whether the metadata names a target node, in which case no other node may act on the
 * message.
 */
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
 * Builds message metadata that names a target node.
 * @param more Further members as JSON text, each preceded by a comma.
 */
export function metadataNaming(node: string, more = ''): RawJson {
  return new RawJson(`{${TARGET}:${quoted(node)}${more}}`)
}

/** Returns a copy of the headers that readdresses the message to `node`. */
export function addressedTo(node: string, headers: FabricHeaders): FabricHeaders {
  return { ...headers, metadata: withMembers(headers.metadata, { target_node: quoted(node) }) }
}
