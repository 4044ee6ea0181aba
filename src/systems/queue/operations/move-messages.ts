/**
 * Moves messages to another queue, on whatever node that is. A message is removed once the other
 * queue has it.
 *
 * There it has an id that names the message and the move: if the node is killed on the way and
 * moves the message again within five minutes, it arrives once, and it can be moved back within
 * that time.
 *
 * A dead letter becomes an ordinary message there, so that a consumer can try it. Its header
 * {@link DEATH_HEADER} says how it died, and makes it a dead letter again if it is moved back.
 */
import { mapConcurrently } from '../../../base/index.ts'
import {
  type DeadLetter,
  type DeathRecord,
  deathRecord,
  errorLine,
  type QueueMessage,
  type QueueSendOptions,
} from '../../../wire/index.ts'
import type { Queue } from '../core/queue.ts'
import { announcesKey } from '../keys/key-options.ts'
import type { NodeQueues } from '../local/node-queues.ts'
import { digestOf } from '../local/publication-key.ts'
import type { ChosenMessages } from './message-operations.ts'

export interface Move {
  readonly queues: NodeQueues
  readonly from: Queue
  /** Name of the other queue. */
  readonly to: string
  /** Unix seconds: what is sent later stays. */
  readonly at: number
  /** Of the order: the same if it is carried out again after a restart, and on all nodes. */
  readonly id: string
}

export interface Moved {
  readonly messages: number
  /** Why others stay; undefined: none does. */
  readonly problem: string | undefined
}

/** A message for the other queue. */
interface Outgoing {
  readonly message: QueueMessage
  /** Besides those that it has. */
  readonly headers?: Readonly<Record<string, string>>
  /** It becomes a dead letter there. */
  readonly deadLetter?: DeathRecord | undefined
}

interface Sent {
  /** Ids of those that the other queue has. */
  readonly ids: readonly string[]
  readonly problem: string | undefined
}

const AT_ONCE = 100
const DEATH_HEADER = 'x-mpreg-death'
/** Before the move, in the ids of its messages. */
const MARK = '~'
/**
 * Characters of the id of an order: its time, and enough to tell it from others of the same
 * millisecond.
 */
const MOVE_LENGTH = 16
/** Characters that a message keeps of its id, for people. */
const KEPT_LENGTH = 100

/** How the ids of moved messages end. */
export function markOf({ id }: Pick<Move, 'id'>): string {
  return `${MARK}${id.slice(0, MOVE_LENGTH)}`
}

/**
 * Two messages of a queue can have ids that begin alike, or the same one: a sender may use it again
 * after a while.
 */
function movedId({ created_at: sentAt, message_id: id }: QueueMessage, move: Move): string {
  const [kept = ''] = id.split(MARK, 1)
  return `${kept.slice(0, KEPT_LENGTH)}${MARK}${digestOf([id, sentAt])}${markOf(move)}`
}

/**
 * Messages that wait, the first first. Those that wait for their time stay.
 * @param isRevived those that were dead letters before they came become dead letters again
 */
export async function moveWaiting(
  move: Move,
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

export async function moveDeadLetters(move: Move, ids: readonly string[]): Promise<Moved> {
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

/** As it was before {@link withDeath}. Any other message stays one that waits. */
function asBefore(message: QueueMessage): Outgoing {
  const { [DEATH_HEADER]: text, ...headers } = message.options.headers
  if (text === undefined) return { message }
  try {
    const reading = { text, now: message.created_at, dropped: [] }
    const deadLetter = deathRecord.read(JSON.parse(text), reading, 0)
    return { message: { ...message, options: { ...message.options, headers } }, deadLetter }
  } catch {
    // A consumer or sender wrote the header.
    return { message }
  }
}

interface Batch extends Sent {
  /** Removes from the queue what the other one has. */
  settle(): Promise<unknown>
}

/**
 * Whatever goes wrong on the way, the record has to say how many have gone.
 * @param next undefined: there are no more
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

async function sendAll(move: Move, messages: readonly Outgoing[]): Promise<Sent> {
  const problems = await mapConcurrently(messages, AT_ONCE, (message) => send(move, message))
  return {
    ids: messages.flatMap(({ message }, at) =>
      problems[at] === undefined ? message.message_id : [],
    ),
    problem: problems.find((problem) => problem !== undefined),
  }
}

/** A queue that does not serve keys in turn would refuse the message for its key. */
function fairKeyIn(
  { queues, to }: Move,
  { options: { fair_key: key } }: QueueMessage,
): string | null {
  if (key === undefined) return null
  const entries = queues.discover(to).filter(({ queue_name }) => queue_name === to)
  return entries.every((entry) => announcesKey(entry, 'fair_key')) ? key : null
}

/** @returns why the other queue did not take it */
async function send(
  move: Move,
  { deadLetter, headers, message }: Outgoing,
): Promise<string | undefined> {
  const { from, queues, to } = move
  const { delivery_guarantee: guarantee, payload, topic } = message
  const options: QueueSendOptions = {
    ...message.options,
    headers: { ...message.options.headers, ...headers },
    delay_seconds: 0,
    // It may be older than the message that waits there.
    replace_key: null,
    fair_key: fairKeyIn(move, message),
  }
  try {
    const { error_message: problem } = await queues.sendAnywhere(to, payload, {
      topic: topic === from.name ? to : topic,
      guarantee,
      messageId: movedId(message, move),
      options,
      deadLetter,
    })
    return problem ?? undefined
  } catch (error) {
    return errorLine(error)
  }
}
