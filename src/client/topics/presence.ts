/**
 * Presence at a client. A member and a watch are subscriptions with a frame of their own, so they
 * reconnect and move like any other.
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
/** How a node without presence answers its frames. */
const UNKNOWN_ROLE = 'Invalid RPC request role: presence-'

/**
 * Subscribes as a member of each topic.
 * @throws InvalidOptionError, EncodingError, OperationRefusedError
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

/** @throws InvalidOptionError, OperationRefusedError */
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
      log.scope('client').error(`watcher of the presence on ${topic} failed`, error)
    }
  }
  const list = new MemberList<T>(emit)
  /**
   * The node that sent the latest list. The one that a cluster client has left still sends changes
   * for some seconds.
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
    'the node has no presence: it is of an earlier release or of another implementation. Update it, or connect to another node',
    { cause: error },
  )
}
