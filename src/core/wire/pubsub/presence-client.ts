/**
 * The client's side of presence. Both request frames have their own roles, so a node without
 * presence rejects them. Both are acknowledged like a subscription and are ended by
 * `pubsub-unsubscribe`.
 *
 *     {"role":"presence-join","member":{"key":"…","data":{"name":"eva"}},
 *       "subscription":{…},"u":"…"}
 *     {"role":"presence-watch","subscription_id":"…","topic":"room.7","u":"…"}
 *
 * Before the acknowledgement, a watcher gets a notification with the payload `{"members":[…]}`.
 * Later notifications have the payload `{"joined":[…],"left":["id"]}`.
 */
import { encodeJson } from '../codec/json.ts'
import { encodeSubscribe, type SubscribeInit } from './pubsub-client.ts'

/** Builds the frame that requests a subscription from a node. */
export type SubscribeEncoder = (u: string, init: SubscribeInit) => string

/**
 * @param key A secret for this subscription, from which nodes derive the member's id.
 * @throws {EncodingError} If `data` cannot be represented in JSON.
 */
export function presenceJoinEncoder(key: string, data: unknown): SubscribeEncoder {
  const head = `{"role":"presence-join","member":${encodeJson({ key, data })},`
  return (u, init) => {
    const plain = encodeSubscribe(u, init)
    return head + plain.slice(plain.indexOf('"subscription"'))
  }
}

export const encodePresenceWatch: SubscribeEncoder = (u, { patterns: [topic], subscriptionId }) =>
  encodeJson({ role: 'presence-watch', subscription_id: subscriptionId, topic, u })
