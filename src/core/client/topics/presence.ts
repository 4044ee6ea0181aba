/**
 * The client side of presence. Both a membership and a watch are subscriptions with their own frame
 * type, so they survive reconnects and move between nodes like any other subscription.
 */
import {
  type Env,
  type Member,
  MemberList,
  type PresenceEvent,
  type PresenceReport,
  type PresenceWatch,
  presenceTopicProblem,
  type WatchPresenceOptions,
} from '../../base/index.ts'
import { encodePresenceWatch, InvalidOptionError, presenceJoinEncoder } from '../../wire/browser.ts'
import { OperationRefusedError } from '../errors.ts'
import type { Message, Subscription, SubscriptionRequest } from './subscription.ts'

type Subscribe = (
  patterns: string | readonly string[],
  receive: (message: Message) => void,
  request: SubscriptionRequest,
) => Promise<Subscription>

const KEY_BYTES = 16
/** The error with which a node that does not support presence answers presence frames. */
const UNKNOWN_ROLE = 'Invalid RPC request role: presence-'

/**
 * Subscribes to the topics and joins each one as a member. Rejects with `OperationRefusedError` if
 * the node refuses.
 * @throws {InvalidOptionError} If a topic is invalid.
 * @throws {EncodingError} If the presence value cannot be encoded as JSON.
 */
export function subscribeAsMember(
  { random }: Env,
  subscribe: Subscribe,
  ...[topics, receive, options]: Parameters<Subscribe>
): Promise<Subscription> {
  for (const topic of [topics].flat()) checkTopic(topic)
  const encode = presenceJoinEncoder(random.bytes(KEY_BYTES).join(), options.presence)
  return subscribe(topics, receive, { ...options, encode }).catch(explainRefusal)
}

/**
 * Watches the members of a topic. Rejects with `InvalidOptionError` if the topic is invalid, and
 * with `OperationRefusedError` if the node refuses.
 */
export async function watchPresence<T>(
  { log }: Env,
  subscribe: Subscribe,
  topic: string,
  receive: (event: PresenceEvent<T>) => unknown,
  { onLost }: WatchPresenceOptions,
): Promise<PresenceWatch<T>> {
  checkTopic(topic)
  async function emit(event: PresenceEvent<T>): Promise<void> {
    try {
      await receive(event)
    } catch (error) {
      log.scope('client').error(`the presence watcher for ${topic} failed`, error)
    }
  }
  const list = new MemberList<T>(emit)
  /**
   * The node that sent the latest full member list. Changes from other nodes are ignored, because
   * the node that a cluster client has moved away from keeps sending them for a few seconds.
   */
  let source: string | undefined
  function apply({ payload, publisher }: Message): void {
    const report = payload as PresenceReport<Member<T>>
    if ('members' in report) source = publisher
    if (publisher === source) list.apply(report)
  }
  const request = { encode: encodePresenceWatch, ...(onLost && { onLost }) }
  const subscription = await subscribe(topic, apply, request).catch(explainRefusal)
  return {
    get members() {
      return list.members
    },
    unsubscribe() {
      list.close()
      return subscription.unsubscribe()
    },
  }
}

function checkTopic(topic: unknown): void {
  const problem = presenceTopicProblem(topic)
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

function explainRefusal(error: unknown): never {
  if (!(error instanceof OperationRefusedError && error.message.startsWith(UNKNOWN_ROLE)))
    throw error
  throw new OperationRefusedError(
    'the node does not support presence, because it runs another implementation. Connect to another node',
    { cause: error },
  )
}
