/**
 * Moves messages to another queue on any node. A message is removed only once the other queue has
 * it.
 *
 * In the other queue, the message gets an id that identifies both the message and the move. If the
 * node is killed during the move and repeats it within five minutes, the message arrives only once.
 * It can also be moved back within that time without counting as a repeat.
 *
 * A dead letter becomes an ordinary message in the other queue, so that a consumer can try it. Its
 * header {@link DEATH_HEADER} records how it failed, and makes it a dead letter again if it is
 * moved back.
 */

import { mapConcurrently } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import {
  DEATH_HEADER,
  type DeadLetter,
  type DeathRecord,
  deathRecord,
  type QueueMessage,
  type QueueSendOptions,
} from '../../wire/index.ts'
import { announcesKey } from '../front/key-options.ts'
import type { ChosenMessages } from '../front/message-operations.ts'
import type { Queue } from '../front/queue.ts'
import { digestOf } from '../registry/publication-key.ts'
import type { QueueApi } from '../serving/queue-api.ts'

export interface MessageMove {
  readonly queues: QueueApi
  readonly from: Queue
  /** The name of the target queue. */
  readonly to: string
  /** The cutoff in Unix seconds. Messages that are sent later are not moved. */
  readonly at: number
  /**
   * The id of the operation. It is the same on all nodes, and when the operation resumes after a
   * restart.
   */
  readonly id: string
}

export interface Moved {
  readonly messages: number
  /** Why some messages were not moved, or undefined if all were. */
  readonly problem: string | undefined
}

/** A message for the target queue. */
interface Outgoing {
  readonly message: QueueMessage
  /** Headers to add to the message's own. */
  readonly headers?: Readonly<Record<string, string>>
  /** If set, the message becomes a dead letter in the target queue. */
  readonly deadLetter?: DeathRecord | undefined
}

interface Sent {
  /** The ids of the messages that the target queue has accepted. */
  readonly ids: readonly string[]
  readonly problem: string | undefined
}

const AT_ONCE = 100
/** The separator that precedes the move's id in the id of a moved message. */
const MOVE_SEPARATOR = '~'
/**
 * How many characters of the operation's id are used: its timestamp, plus enough to distinguish
 * operations in the same millisecond.
 */
const MOVE_LENGTH = 16
/** How many characters of its original id a message keeps, so that people can recognise it. */
const KEPT_LENGTH = 100

/** Returns the suffix of the ids of moved messages. */
export function markOf({ id }: Pick<MessageMove, 'id'>): string {
  return `${MOVE_SEPARATOR}${id.slice(0, MOVE_LENGTH)}`
}

/**
 * Returns the id of a moved message. It includes a digest, because two messages can have ids with
 * the same prefix, or even the same id if a sender reuses it later.
 */
function movedId({ created_at: sentAt, message_id: id }: QueueMessage, move: MessageMove): string {
  const [kept = ''] = id.split(MOVE_SEPARATOR, 1)
  return `${kept.slice(0, KEPT_LENGTH)}${MOVE_SEPARATOR}${digestOf([id, sentAt])}${markOf(move)}`
}

/**
 * Moves waiting messages in delivery order. Delayed messages are not moved.
 * @param isRevived If true, messages that were dead letters before they were moved here become dead
 *   letters again.
 */
export async function moveWaiting(
  move: MessageMove,
  chosen: Pick<ChosenMessages, 'idEnd' | 'ids'>,
  isRevived = false,
): Promise<Moved> {
  const { at: sentUntil, from, id } = move
  const { operations } = from
  const wanted = { ...chosen, move: id, sentUntil }
  return inBatches(async () => {
    const batch = await operations.reserve(AT_ONCE, wanted)
    if (batch.length === 0) return undefined
    const outgoing = batch.map((message) => (isRevived ? asBefore(message) : { message }))
    const sent = await sendAll(move, outgoing)
    return { ...sent, settle: () => operations.settle(wanted, sent.ids, unsent(batch, sent)) }
  })
}

export async function moveDeadLetters(move: MessageMove, ids: readonly string[]): Promise<Moved> {
  const { operations } = move.from
  let start = 0
  return inBatches(async () => {
    if (start >= ids.length) return undefined
    const letters = await operations.reserveLetters(move.id, ids.slice(start, start + AT_ONCE))
    start += AT_ONCE
    const sent = await sendAll(move, letters.map(withDeath))
    const messages = letters.map(({ message }) => message)
    return {
      ...sent,
      settle: () => operations.settleLetters(move.id, sent.ids, unsent(messages, sent)),
    }
  })
}

function unsent(batch: readonly QueueMessage[], { ids }: Sent): readonly string[] {
  const isSent = new Set(ids)
  return batch.map(({ message_id: id }) => id).filter((id) => !isSent.has(id))
}

function withDeath({ message, ...death }: DeadLetter): Outgoing {
  return { message, headers: { [DEATH_HEADER]: deathRecord.write(death) } }
}

/** Undoes {@link withDeath}. A message without the header stays an ordinary message. */
function asBefore(message: QueueMessage): Outgoing {
  const { [DEATH_HEADER]: text, ...headers } = message.options.headers
  if (text === undefined) return { message }
  try {
    const reading = { text, now: message.created_at, dropped: [] }
    const deadLetter = deathRecord.read(JSON.parse(text), reading, 0)
    return { message: { ...message, options: { ...message.options, headers } }, deadLetter }
  } catch {
    // The header is malformed, so a consumer or sender must have written it.
    return { message }
  }
}

interface Batch extends Sent {
  /** Removes the messages that the target has accepted from the source queue. */
  settle(): Promise<unknown>
}

/**
 * Runs batches until none is left. An error after some messages have moved is returned instead of
 * thrown, because the audit log must report how many were moved.
 * @param next Sends the next batch. It resolves with undefined if there is none.
 */
async function inBatches(next: () => Promise<Batch | undefined>): Promise<Moved> {
  let messages = 0
  try {
    for (;;) {
      const batch = await next()
      if (batch === undefined) return { messages, problem: undefined }
      messages += batch.ids.length
      await batch.settle()
      if (batch.problem !== undefined) return { messages, problem: batch.problem }
    }
  } catch (error) {
    if (messages === 0) throw error
    return { messages, problem: errorLine(error) }
  }
}

async function sendAll(move: MessageMove, messages: readonly Outgoing[]): Promise<Sent> {
  const problems = await mapConcurrently(messages, AT_ONCE, (message) => send(move, message))
  return {
    ids: messages.flatMap(({ message }, at) =>
      problems[at] === undefined ? message.message_id : [],
    ),
    problem: problems.find((problem) => problem !== undefined),
  }
}

/**
 * Returns the message's fair key only if the target queue is fair. Any other queue would refuse a
 * message with one.
 */
function fairKeyIn(
  { queues, to }: MessageMove,
  { options: { fair_key: key } }: QueueMessage,
): string | null {
  if (key === undefined) return null
  const entries = queues.anywhere.discover(to).filter(({ queue_name }) => queue_name === to)
  return entries.every((entry) => announcesKey(entry, 'fair_key')) ? key : null
}

/** @returns The reason if the target queue refused the message. */
async function send(
  move: MessageMove,
  { deadLetter, headers, message }: Outgoing,
): Promise<string | undefined> {
  const { from, queues, to } = move
  const { delivery_guarantee: guarantee, payload, topic } = message
  const options: QueueSendOptions = {
    ...message.options,
    headers: { ...message.options.headers, ...headers },
    delay_seconds: 0,
    ...(guarantee !== 'quorum' && { required_acknowledgments: 1 }),
    // A moved message must not replace one in the target queue, which may be newer.
    replace_key: null,
    fair_key: fairKeyIn(move, message),
  }
  try {
    const init = {
      topic: topic === from.name ? to : topic,
      guarantee,
      messageId: movedId(message, move),
      options,
      deadLetter,
    }
    const sent = await queues.measured(to, () => queues.anywhere.send(to, payload, init))
    return sent.error_message ?? undefined
  } catch (error) {
    return errorLine(error)
  }
}
