/**
 * The reasons for which a queue refuses a message. Code branches on the code of a refusal, and only
 * this file turns a code into text. Some of the texts are those of Python nodes, and must stay.
 */

import { workflowOfQueue } from './workflow-names.ts'

export const DUPLICATE_TEXT = 'Duplicate message within deduplication window'

export function idTakenText(queue: string, id: string): string {
  return `Queue ${queue} still has a message with the id ${id}: choose another messageId`
}

function fairKeyAdvice(queue: string): string {
  const workflow = workflowOfQueue(queue)
  return workflow === undefined
    ? ': fairKey needs a queue with fairShare: true (on the wire, fair_key and fair_share)'
    : `, so workflow '${workflow}' cannot take a fairKey. Define the workflow with the option queue: { maxOpenPerKey: N } to limit the open runs of each key, or with queue: { fairShare: true } to let the keys take turns. Otherwise leave out fairKey`
}

/** Clients use only the two texts above and {@link CODES}, so their bundle does without this. */
const TEXTS = {
  queue_full: () => 'Queue at maximum capacity',
  key_full: (key: string, limit: number) =>
    `Queue at maximum capacity for fair_key ${JSON.stringify(key)}: max_size_per_key is ${limit}`,
  duplicate_message: () => DUPLICATE_TEXT,
  /** @param node The node whose limit keeps the message from reaching its queue. */
  message_too_large: (bytesMax: number, node?: string) =>
    node === undefined
      ? `Message has more bytes than could leave its node again (${bytesMax}): send a reference to the data, or raise both client_message_bytes_max and peer_message_bytes_max`
      : `Message has more bytes than a link to its queue carries (${bytesMax}): send a reference to the data, or raise peer_message_bytes_max on ${node}`,
  queue_not_fair: (queue: string) =>
    `Queue ${queue} does not serve keys in turn${fairKeyAdvice(queue)}`,
  queue_paused: () => 'Queue is paused, and stores no fire_and_forget messages',
  queue_closed: () => 'Queue is closed',
  queue_not_found: (queue: string) => `Queue ${queue} does not exist`,
  id_taken: idTakenText,
  node_stopping: () => 'the node is stopping',
  /** The storage reported an error. The message may have been stored in spite of it. */
  storage_failed: (error: string) => error,
  /** The message has left for the queue's node, and no answer came. */
  outcome_unknown: (cause: string) =>
    `${cause}: not known whether the queue has the message; sent again with the same message_id it is taken once`,
  /** Any other failure, such as a queue on an unreachable node. The message may have arrived. */
  send_failed: (reason: string) => reason,
}

export type QueueRefusalCode = keyof typeof TEXTS

const CODES: Record<QueueRefusalCode, true> = {
  queue_full: true,
  key_full: true,
  duplicate_message: true,
  message_too_large: true,
  queue_not_fair: true,
  queue_paused: true,
  queue_closed: true,
  queue_not_found: true,
  id_taken: true,
  node_stopping: true,
  storage_failed: true,
  outcome_unknown: true,
  send_failed: true,
}

export interface QueueRefusal {
  readonly code: QueueRefusalCode
  readonly text: string
}

export function queueRefusal<Code extends QueueRefusalCode>(
  code: Code,
  ...details: Parameters<(typeof TEXTS)[Code]>
): QueueRefusal {
  return { code, text: (TEXTS[code] as (...details: unknown[]) => string)(...details) }
}

/** Such a queue counts as full, so that senders wait or retry as they do for any full queue. */
export function lettersRefusal(queue: string, lettersMax: number): QueueRefusal {
  return {
    code: 'queue_full',
    text: `Queue at maximum capacity: ${queue} has no storage, and takes no new work while it has ${lettersMax} dead letters. Redrive or delete them, give the node a storage, or set deadLettersMax to drop the oldest`,
  }
}

/** Python nodes answer with these texts, and without a code. */
const PYTHON_TEXTS: readonly (readonly [RegExp, QueueRefusalCode])[] = [
  [/^Queue at maximum capacity(:|$)/, 'queue_full'],
  [/^Duplicate message/, 'duplicate_message'],
  [/^Message has more bytes/, 'message_too_large'],
  [/^Queue .* does not serve keys in turn/, 'queue_not_fair'],
  [/^Queue is paused/, 'queue_paused'],
  [/^Queue is closed$/, 'queue_closed'],
  [/^Queue .* does not exist/, 'queue_not_found'],
  [/^the node is stopping$/, 'node_stopping'],
  [/not known whether the queue has the message/, 'outcome_unknown'],
]

/**
 * Reads the refusal in an answer. If the answer has no code that this release knows, the code is
 * derived from the text.
 */
export function readQueueRefusal(text: string, code?: string | null): QueueRefusal {
  if (typeof code === 'string' && Object.hasOwn(CODES, code))
    return { code: code as QueueRefusalCode, text }
  return { code: PYTHON_TEXTS.find(([form]) => form.test(text))?.[1] ?? 'send_failed', text }
}

/** Why `queue_create` created no queue. */
export type CreationRefusal = 'queue_exists' | 'queue_node_away' | 'too_many_queues'
