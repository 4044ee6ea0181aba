import type { Message } from '../wire/index.ts'
import { textDigest } from './node-token.ts'

/** Real ids are short. Longer keys are hashed so that they cannot fill the memory. */
const KEY_CHARACTERS_MAX = 512

/**
 * Returns the key by which duplicate copies of a message are recognized. Duplicates are normal:
 * nodes of the Python implementation forward to all nodes that are not in the path of their own
 * copy, and flood when a link is missing.
 *
 * The id alone is not enough, because publishers choose it and other message types reuse ids. The
 * source cluster is not part of the key, because a copy that returns through a node of another
 * cluster carries that node's cluster.
 */
export function messageKey({ messageId, publisher, timestamp, topic }: Message): string {
  const key = `${messageId}\n${publisher}\n${timestamp}\n${topic}`
  return key.length <= KEY_CHARACTERS_MAX ? key : `${key.length}\n${textDigest(key)}`
}
