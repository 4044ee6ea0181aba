import { type QueueRefusal, queueRefusal } from '../../../../core/wire/index.ts'
import type { ConcreteQueueOptions } from '../../../wire/index.ts'

/**
 * Refuses a message with U+0000 in a text that has a column of its own. PostgreSQL would answer
 * with an error, which aborts the application's transaction. The payload and the headers are stored
 * as JSON, which escapes the character.
 */
export function unstorableRefusal(
  topic: string,
  options: ConcreteQueueOptions,
): QueueRefusal | undefined {
  const columns = {
    topic,
    'order key': options.order_key,
    'fair key': options.fair_key,
    'replace key': options.replace_key,
  }
  const [name] = Object.entries(columns).find(([, text]) => text?.includes('\0')) ?? []
  if (name === undefined) return undefined
  return queueRefusal(
    'storage_failed',
    `The ${name} of the message contains U+0000, which PostgreSQL cannot store: remove that character`,
  )
}
