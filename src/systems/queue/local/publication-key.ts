/**
 * By what a publication is known when it comes again: a client that got no answer repeats it, maybe
 * at another node. An id alone is not enough: publishers choose it, and may use it for several
 * topics.
 */
import { createHash } from 'node:crypto'
import type { Message } from '../../../wire/index.ts'

const KEY_CHARACTERS_MAX = 256

export function publicationKey({ messageId, publisher, timestamp, topic }: Message): string {
  const key = `${messageId}\n${publisher}\n${timestamp}\n${topic}`
  return key.length <= KEY_CHARACTERS_MAX ? key : digestOf(key)
}

/** The same on every node that routes its topic to a queue that they share. */
export function publicationId({ messageId, publisher, timestamp }: Message): string {
  return digestOf([publisher, messageId, timestamp])
}

export function digestOf(value: unknown): string {
  return createHash('blake2s256').update(JSON.stringify(value)).digest('hex')
}
