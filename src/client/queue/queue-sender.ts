/**
 * Sends messages to queues. Those that a program sends to a queue in one turn of its event loop
 * travel in one call, and a node with storage stores them together, which takes a fraction of the
 * time. Each has its own answer.
 */
import { encodeJson, RawJson } from '../../wire/browser.ts'
import { CommandNotFoundError, OperationRefusedError } from '../errors.ts'
import { type SqlTransaction, sendInTransaction } from './transactional-send.ts'

export interface SendOptions {
  /** Default: the name of the queue. */
  readonly topic?: string | undefined
  /** For queues of the type `priority`: higher goes first. */
  readonly priority?: number | undefined
  /** How long the message waits before it can be delivered. */
  readonly delaySeconds?: number | undefined
  /** Messages with the same key are delivered one after another. */
  readonly orderKey?: string | undefined
  /**
   * The message takes the place of the one with this key that waits for its first delivery, with
   * its own `delaySeconds` (debounce). A message that is in flight, or waits for a retry, stays.
   */
  readonly replaceKey?: string | undefined
  /**
   * Whose message it is, such as a customer. A queue with `fair_share` serves these keys in turn;
   * other queues refuse the message.
   */
  readonly fairKey?: string | undefined
  /**
   * Inserts the message on this connection to PostgreSQL: it exists if and only if the transaction
   * commits. Its delay counts from the send. The queue has to be in that database, else
   * `QueueNotInDatabaseError` is thrown.
   */
  readonly transaction?: SqlTransaction | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** Repeats under one id are dropped for five minutes. */
  readonly messageId?: string | undefined
}

/** Calls a function of the node. */
export type CallFunction = (
  options: { readonly kwargs?: Readonly<Record<string, unknown>> },
  fun: string,
  ...args: readonly unknown[]
) => Promise<unknown>

export type SendToQueue = (
  queue: string,
  payload: unknown,
  options?: SendOptions,
) => Promise<string>

interface Waiting {
  readonly payload: RawJson
  readonly resolve: (messageId: string) => void
  readonly reject: (error: unknown) => void
}

interface SendAnswer {
  readonly message_id: string
  readonly error_message: string | null
}

/** Of the messages in a call: a node reads longer frames twice. */
const CHARACTERS_MAX = 50_000
const MESSAGES_MAX = 1_000
const NO_OPTIONS = {}

export function createQueueSender(call: CallFunction): SendToQueue {
  /** By queue. */
  const joined = new Map<string, { readonly messages: Waiting[]; characters: number }>()
  /** Nodes of older releases take messages one by one. */
  let isJoining = true

  function join(queue: string, message: Waiting): void {
    const { length } = message.payload.text
    const before = joined.get(queue)
    if (
      before !== undefined &&
      (before.characters + length > CHARACTERS_MAX || before.messages.length === MESSAGES_MAX)
    )
      flush(queue)
    const batch = joined.get(queue)
    if (batch !== undefined) {
      batch.messages.push(message)
      batch.characters += length
      return
    }
    joined.set(queue, { messages: [message], characters: length })
    queueMicrotask(() => flush(queue))
  }

  function flush(queue: string): void {
    const messages = joined.get(queue)?.messages ?? []
    joined.delete(queue)
    if (messages.length > 1 && isJoining) void sendTogether(queue, messages)
    else for (const message of messages) void sendAlone(queue, message)
  }

  /** Never rejects. */
  async function sendTogether(queue: string, messages: readonly Waiting[]): Promise<void> {
    try {
      const answers = (await call(
        NO_OPTIONS,
        'queue_send_many',
        queue,
        ...messages.map(({ payload }) => payload),
      )) as readonly SendAnswer[]
      for (const [index, { reject, resolve }] of messages.entries())
        settle(answers[index] as SendAnswer, resolve, reject)
    } catch (error) {
      if (error instanceof CommandNotFoundError) {
        isJoining = false
        for (const message of messages) void sendAlone(queue, message)
      } else for (const { reject } of messages) reject(error)
    }
  }

  async function sendAlone(queue: string, { payload, reject, resolve }: Waiting): Promise<void> {
    try {
      settle((await call(NO_OPTIONS, 'queue_send', queue, payload)) as SendAnswer, resolve, reject)
    } catch (error) {
      reject(error)
    }
  }

  return async (queue, payload, options) => {
    const text = payload instanceof RawJson ? payload : new RawJson(encodeJson(payload))
    if (options === undefined)
      return new Promise((resolve, reject) => join(queue, { payload: text, resolve, reject }))
    // What was sent before arrives before.
    flush(queue)
    const { messageId, topic, transaction } = options
    const kwargs = {
      options: messageOptionsOf(options),
      ...(topic !== undefined && { topic }),
      ...(messageId !== undefined && { message_id: messageId }),
    }
    if (transaction !== undefined)
      return sendInTransaction(
        transaction,
        queue,
        await call({ kwargs }, 'queue_prepare_send', queue, text),
      )
    const answer = (await call({ kwargs }, 'queue_send', queue, text)) as SendAnswer
    return new Promise((resolve, reject) => settle(answer, resolve, reject))
  }
}

/** The `options` of a message, as nodes name them. */
export function messageOptionsOf(options: SendOptions): Record<string, unknown> {
  const { delaySeconds, headers, orderKey, priority } = options
  const ofMessage = {
    priority,
    delay_seconds: delaySeconds,
    order_key: orderKey,
    replace_key: options.replaceKey,
    fair_key: options.fairKey,
    headers,
  }
  return Object.fromEntries(Object.entries(ofMessage).filter(([, value]) => value !== undefined))
}

function settle(
  { error_message: problem, message_id: id }: SendAnswer,
  resolve: Waiting['resolve'],
  reject: Waiting['reject'],
): void {
  if (problem === null) resolve(id)
  else reject(new OperationRefusedError(problem))
}
