import type { Message } from '../wire/index.ts'
import { textDigest } from './node-token.ts'

/** Real ids are short. Longer ones must not fill the memory. */
const KEY_CHARACTERS_MAX = 512

/**
 * By what a message is known when another copy of it comes in. Copies are normal: nodes of the
 * Python implementation forward to all nodes that are not in the path of their own copy, and flood
 * when a link is missing.
 *
 * An id alone is no key: publishers choose it, and other types of messages reuse ids. The cluster
 * that a copy came from is not part of the key: a copy that returns through a foreign node has that
 * node's cluster.
 */
export function messageKey({ messageId, publisher, timestamp, topic }: Message): string {
  const key = `${messageId}\n${publisher}\n${timestamp}\n${topic}`
  return key.length <= KEY_CHARACTERS_MAX ? key : `${key.length}\n${textDigest(key)}`
}
