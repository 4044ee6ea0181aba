/**
 * Sends messages to queues. Those that a program sends to a queue in one turn of its event loop
 * travel in one call, and a node with storage stores them together, which takes a fraction of the
 * time.
 *
 * Batching does not change the outcome. Each message has its own answer, the messages of a queue
 * keep their order, and the client calls {@link QueueSender.flush} before any other request.
 */

import { currentScope, defined } from '../../core/base/index.ts'
import { type InternalTarget, WITHIN } from '../../core/client/call-frame.ts'
import { CommandNotFoundError } from '../../core/client/errors.ts'
import {
  copyValue,
  encodeJson,
  encodeValidated,
  fitsInList,
  KEEP_INSTANCES,
  RawJson,
} from '../../core/wire/browser.ts'
import type { Tags } from '../wire/browser.ts'
import { refusedSend } from './refused-send.ts'
import type {
  LibraryTransaction,
  SqlTemplateTransaction,
  SqlTransaction,
} from './transaction-forms.ts'
import { PREPARED_FOR, sendInTransaction } from './transactional-send.ts'

export interface SendOptions {
  /** The topic of the message. Defaults to the name of the queue. */
  readonly topic?: string | undefined
  /** Messages with a higher priority are delivered first. The default is 0. */
  readonly priority?: number | undefined
  /** How long the message waits before it can be delivered. */
  readonly delaySeconds?: number | undefined
  /** Messages with the same order key are delivered one at a time, in order. */
  readonly orderKey?: string | undefined
  /**
   * Debounces messages. This message replaces any message with the same key that is still waiting
   * for its first delivery, and its own `delaySeconds` applies. A message that is in flight or
   * waiting for a retry is not replaced.
   */
  readonly replaceKey?: string | undefined
  /**
   * The party that the message belongs to, such as a customer. A queue with `fair_share` serves
   * these keys in turn. Other queues refuse a message that has this key.
   */
  readonly fairKey?: string | undefined
  /**
   * Inserts the message through this PostgreSQL connection, so that it exists if and only if the
   * transaction commits. Its delay counts from the send, not from the commit. The queue must be
   * stored in that database, or the send rejects with `QueueNotInDatabaseError`.
   */
  readonly transaction?: SqlTransaction | SqlTemplateTransaction | LibraryTransaction | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  /**
   * Up to 8 short strings by which the work can be found, such as `{ customer: 'c-17' }`. The jobs,
   * children and forks of a run inherit them. They are never encrypted, so use ids.
   */
  readonly tags?: Tags | undefined
  /**
   * The id of the message. For five to ten minutes, further messages with this id are dropped as
   * duplicates.
   */
  readonly messageId?: string | undefined
}

/** Calls a function of the node. */
export type CallFunction = (
  options: Pick<InternalTarget, 'kwargs' | typeof WITHIN>,
  fun: string,
  ...args: readonly unknown[]
) => Promise<unknown>

export type SendToQueue = (
  queue: string,
  payload: unknown,
  options?: SendOptions,
) => Promise<string>

interface PendingMessage {
  readonly payload: RawJson
  readonly options: SendOptions | undefined
  /** False if it has options, or if the node would refuse a whole batch because of it. */
  readonly mayJoin: boolean
  /** The function or handler that sends it. A batch has messages of only one. */
  readonly caller: string | undefined
  readonly resolve: (messageId: string) => void
  readonly reject: (error: unknown) => void
}

/** The messages for one queue that have not been sent yet. */
interface Outbox {
  messages: PendingMessage[]
  characters: number
  /** Set while the messages wait for the answer to a probe. */
  isProbing: boolean
}

interface SendAnswer {
  readonly message_id: string
  readonly error_message: string | null
  readonly error_code?: string
  /** The largest frame that the node reads. Only the first answer of a batch has it. */
  readonly frame_bytes_max?: number
}

/** The size limit of the messages in one call. A node has to read longer frames twice. */
const CHARACTERS_MAX = 50_000
const MESSAGES_MAX = 1_000
/**
 * The size of a batch before the node has answered one. That first batch is a probe: its answer
 * shows whether the node takes batches, and how large they may be.
 */
const PROBE_CHARACTERS = 1_000
/** If more messages must leave before that answer, small batches would exceed `pendingMax`. */
const UNPROBED_MESSAGES_MAX = 1_000
/** Room in a frame for all but the payloads. */
const ENVELOPE_BYTES = 2_000

export class QueueSender {
  readonly #call: CallFunction
  /** The batch that is being collected for each queue. */
  readonly #outboxes = new Map<string, Outbox>()
  /** Undefined until the node has answered a batch, and 0 if it takes messages only one by one. */
  #charactersMax: number | undefined
  /** Set while this class calls the client, which flushes before each call. */
  #isSending = false

  constructor(call: CallFunction) {
    this.#call = call
  }

  readonly send: SendToQueue = (queue, given, options) =>
    new Promise((resolve, reject) => {
      const payload = new RawJson(encodeValidated(encodeJson, given))
      const mayJoin = options === undefined && fitsInList(payload.text)
      const outbox = this.#outboxFor(queue, payload)
      // A message that follows others may have to wait for the answer to a probe.
      const mayWait = outbox.isProbing || outbox.messages.length > 0
      outbox.messages.push({
        payload,
        options: mayWait ? copyValue(options, KEEP_INSTANCES) : options,
        mayJoin,
        caller: currentScope()?.site?.label,
        resolve,
        reject,
      })
      outbox.characters += payload.text.length + 1
      if (!mayJoin) this.#drain(queue, outbox)
    })

  /** Sends all messages now, also those that wait for a probe. */
  flush(): void {
    if (this.#outboxes.size === 0 || this.#isSending) return
    for (const [queue, outbox] of this.#outboxes) this.#drain(queue, outbox, { mayHold: false })
  }

  /** A full batch leaves at once, so that the node works on it while the next is collected. */
  #outboxFor(queue: string, { text }: RawJson): Outbox {
    const outbox = this.#outboxes.get(queue)
    if (outbox === undefined) return this.#openOutbox(queue)
    const { characters, messages } = outbox
    if (characters + text.length < CHARACTERS_MAX && messages.length < MESSAGES_MAX) return outbox
    this.#drain(queue, outbox)
    return this.#outboxes.get(queue) ?? this.#openOutbox(queue)
  }

  #openOutbox(queue: string): Outbox {
    const outbox: Outbox = { messages: [], characters: 0, isProbing: false }
    this.#outboxes.set(queue, outbox)
    queueMicrotask(() => this.#drain(queue, outbox))
    return outbox
  }

  #drain(queue: string, outbox: Outbox, { mayHold } = { mayHold: true }): void {
    if ((outbox.isProbing && mayHold) || this.#outboxes.get(queue) !== outbox) return
    const { messages } = outbox
    if (mayHold && this.#charactersMax === undefined && messages.length > 1)
      return this.#probe(queue, outbox)
    this.#outboxes.delete(queue)
    const unprobedMax = messages.length > UNPROBED_MESSAGES_MAX ? CHARACTERS_MAX : PROBE_CHARACTERS
    for (let start = 0; start < messages.length;) {
      const batch = batchAt(messages, start, this.#charactersMax ?? unprobedMax)
      start += batch.length
      if (batch.length > 1) void this.#sendTogether(queue, batch)
      else void this.#sendAlone(queue, batch[0] as PendingMessage)
    }
  }

  /** Sends a small first batch, and holds the other messages of the queue until its answer. */
  #probe(queue: string, outbox: Outbox): void {
    const batch = batchAt(outbox.messages, 0, PROBE_CHARACTERS)
    outbox.messages = outbox.messages.slice(batch.length)
    outbox.isProbing = true
    // There is no second probe after a failure: each would wait for a timeout of its own.
    void this.#sendTogether(queue, batch).then(() => this.#drain(queue, outbox, { mayHold: false }))
  }

  /** Sends a batch in one call and settles the promise of each message. Never rejects. */
  async #sendTogether(queue: string, messages: readonly PendingMessage[]): Promise<void> {
    try {
      const payloads = messages.map(({ payload }) => payload)
      const answered = this.#ask(
        { [WITHIN]: messages[0]?.caller },
        'queue_send_many',
        queue,
        payloads,
      )
      const answers = (await answered) as readonly SendAnswer[]
      const bytes = (answers[0]?.frame_bytes_max ?? Number.POSITIVE_INFINITY) - ENVELOPE_BYTES
      // A character takes up to three bytes.
      this.#charactersMax = Math.max(0, Math.min(this.#charactersMax ?? CHARACTERS_MAX, bytes / 3))
      for (const [index, message] of messages.entries())
        settle(message, answers[index] as SendAnswer)
    } catch (error) {
      // A Python node takes messages only one by one.
      if (error instanceof CommandNotFoundError) {
        this.#charactersMax = 0
        for (const message of messages) void this.#sendAlone(queue, message)
      } else for (const { reject } of messages) reject(error)
    }
  }

  /** Never rejects. */
  async #sendAlone(queue: string, message: PendingMessage): Promise<void> {
    const { options, payload } = message
    try {
      const transaction = options?.transaction
      const given = {
        kwargs: options && kwargsOf(options),
        [WITHIN]: message.caller,
        [PREPARED_FOR]: transaction,
      }
      const fun = transaction === undefined ? 'queue_send' : 'queue_prepare_send'
      const answer = await this.#ask(given, fun, queue, [payload])
      if (transaction === undefined) settle(message, answer as SendAnswer)
      else message.resolve(await sendInTransaction(transaction, queue, answer))
    } catch (error) {
      message.reject(error)
    }
  }

  #ask(
    options: Parameters<CallFunction>[0],
    fun: string,
    queue: string,
    payloads: readonly RawJson[],
  ): Promise<unknown> {
    this.#isSending = true
    try {
      return this.#call(options, fun, queue, ...payloads)
    } finally {
      this.#isSending = false
    }
  }
}

/** The messages from `start` on that travel in one call. There is always at least one. */
function batchAt(
  messages: readonly PendingMessage[],
  start: number,
  charactersMax: number,
): PendingMessage[] {
  let end = start
  for (let characters = 0; end < messages.length && end - start < MESSAGES_MAX; end++) {
    const { caller, mayJoin, payload } = messages[end] as PendingMessage
    characters += payload.text.length + 1
    if (!mayJoin || characters > charactersMax || caller !== messages[start]?.caller) break
  }
  return messages.slice(start, Math.max(end, start + 1))
}

function kwargsOf(options: SendOptions): Record<string, unknown> {
  const { messageId, topic } = options
  return {
    options: messageOptionsOf(options),
    ...(topic !== undefined && { topic }),
    ...(messageId !== undefined && { message_id: messageId }),
  }
}

/** An internal option that marks the start of a run, whose `replaceKey` also cancels. */
export const IS_RUN = Symbol('is run')

/** An internal option with the `timeoutMs` of a run, which other jobs do not have. */
const RUN_TIMEOUT = Symbol('run timeout')

interface RunOptions {
  readonly [RUN_TIMEOUT]?: number | undefined
}

/** Turns the options of a run into those of `submit`. */
export function withRunTimeout<O extends { readonly timeoutMs?: number | undefined }>({
  timeoutMs,
  ...others
}: O): Omit<O, 'timeoutMs'> & RunOptions {
  return { ...others, [RUN_TIMEOUT]: Number.isFinite(timeoutMs) ? timeoutMs : undefined }
}

/** Converts send options into the `options` of a message, under their wire names. */
export function messageOptionsOf(options: SendOptions): Record<string, unknown> {
  const { delaySeconds, headers, orderKey, priority } = options
  const ofMessage = {
    priority,
    delay_seconds: delaySeconds,
    order_key: orderKey,
    [IS_RUN in options ? 'run_replace_key' : 'replace_key']: options.replaceKey,
    fair_key: options.fairKey,
    run_timeout_ms: (options as RunOptions)[RUN_TIMEOUT],
    headers,
    tags: options.tags,
  }
  return defined(ofMessage)
}

function settle({ reject, resolve }: PendingMessage, answer: SendAnswer): void {
  if (answer.error_message === null) resolve(answer.message_id)
  else reject(refusedSend(answer.error_message, answer.error_code))
}
