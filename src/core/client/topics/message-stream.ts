/**
 * Two helpers built on a subscription: one returns its messages as an async iterable, and the other
 * returns its first message as a reply.
 */

import type { Random, Timers } from '../../base/index.ts'
import { copyValue } from '../../wire/browser.ts'
import { ClientClosedError, RequestTimeoutError } from '../errors.ts'
import type { MessageHeaders } from '../headers.ts'
import {
  createInbox,
  type Inbox,
  type Message,
  type SubscribeOptions,
  type Subscription,
} from './subscription.ts'

export interface MessagesOptions extends SubscribeOptions {
  /**
   * The maximum number of unread messages to buffer. Beyond that, the oldest are dropped. Defaults
   * to 1,000.
   */
  readonly queueMax?: number | undefined
}

export interface ReplyOptions {
  readonly headers?: MessageHeaders | undefined
  /** How long to wait for the reply. Defaults to 30,000 ms. */
  readonly timeoutMs?: number | undefined
}

type Subscribe = (
  patterns: string | readonly string[],
  receive: (message: Message) => void,
  options?: SubscribeOptions,
) => Promise<Subscription>
type Publish = (topic: string, payload: unknown, headers?: MessageHeaders) => Promise<void>

const REPLY_TIMEOUT_MS = 30_000
const OVERFLOW = {
  reason: 'dropped',
  message: 'more than queueMax messages waited for the loop',
} as const

/**
 * Returns an iterator that subscribes on the first `next()`, and unsubscribes when the loop ends.
 */
export function streamOf(
  subscribe: Subscribe,
  patterns: string | readonly string[],
  options: MessagesOptions,
  onDrop?: (message: Message) => void,
): AsyncIterableIterator<Message> {
  const inbox = createInbox(options.queueMax, onDrop)
  const messages = iterate(subscribe, copyValue(patterns), options, inbox)
  const { return: finish } = messages
  // Override `return`, because a generator's own `return` would be queued behind a `next` that is
  // waiting for a message.
  const end: typeof messages.return = (value) => {
    inbox.end()
    return finish.call(messages, value)
  }
  messages.return = end
  return messages
}

async function* iterate(
  subscribe: Subscribe,
  patterns: string | readonly string[],
  options: SubscribeOptions,
  inbox: Inbox,
): AsyncGenerator<Message, undefined> {
  const onLost = (cause: Error) => {
    inbox.end(cause instanceof ClientClosedError ? undefined : cause)
    return options.onLost?.(cause)
  }
  const subscription = await subscribe(patterns, inbox.put, { ...options, onLost })
  try {
    for (let message = await inbox.take(); message !== undefined; message = await inbox.take()) {
      if (inbox.takeOverflow() && options.backlogSeconds) await options.onGap?.(OVERFLOW)
      yield message
    }
  } finally {
    await subscription.unsubscribe()
  }
}

/**
 * Publishes a message with a unique `reply_to` header, and resolves with the first message on that
 * reply topic. Rejects with `RequestTimeoutError` if no reply arrives in time.
 */
export async function replyTo(
  { random, timers }: { readonly random: Random; readonly timers: Timers },
  { subscribe, publish }: { readonly subscribe: Subscribe; readonly publish: Publish },
  topic: string,
  payload: unknown,
  options: ReplyOptions,
): Promise<Message> {
  const timeoutMs = options.timeoutMs ?? REPLY_TIMEOUT_MS
  const replyTopic = `reply.${random.ulid()}`
  const reply = Promise.withResolvers<Message>()
  const cancel = timers.after(timeoutMs, () =>
    reply.reject(new RequestTimeoutError(`Reply timeout after ${timeoutMs / 1000} seconds`)),
  )
  const message = [
    copyValue(payload),
    copyValue({ ...options.headers, reply_to: replyTopic }),
  ] as const
  const subscribed = subscribe(replyTopic, reply.resolve, { onLost: reply.reject })
  try {
    await Promise.race([subscribed, reply.promise])
    await Promise.race([publish(topic, ...message), reply.promise])
    return await reply.promise
  } finally {
    cancel()
    subscribed.then((subscription) => subscription.unsubscribe()).catch(() => {})
  }
}
