/**
 * The key by which a repeated publication is recognised. A client that got no reply repeats its
 * publication, possibly on another node. The id alone is not enough, because publishers choose it
 * and may use it for several topics.
 */
import { createHash } from 'node:crypto'
import type { Message } from '../../../core/wire/index.ts'

const KEY_CHARACTERS_MAX = 256

export function publicationKey({ messageId, publisher, timestamp, topic }: Message): string {
  const key = `${messageId}\n${publisher}\n${timestamp}\n${topic}`
  return key.length <= KEY_CHARACTERS_MAX ? key : digestOf(key)
}

/**
 * Returns a message id for a publication. It is the same on every node that routes the topic to a
 * shared queue.
 */
export function publicationId({ messageId, publisher, timestamp }: Message): string {
  return digestOf([publisher, messageId, timestamp])
}

export function digestOf(value: unknown): string {
  return createHash('blake2s256').update(JSON.stringify(value)).digest('hex')
}
