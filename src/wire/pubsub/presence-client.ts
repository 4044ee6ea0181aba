/**
 * The client's half of presence. Both frames have roles of their own, so a node without presence
 * refuses them. Both are acknowledged like a subscription, and ended by `pubsub-unsubscribe`.
 *
 *     {"role":"presence-join","member":{"key":"…","data":{"name":"eva"}},"subscription":{…},"u":"…"}
 *     {"role":"presence-watch","subscription_id":"…","topic":"room.7","u":"…"}
 *
 * A watcher gets notifications whose payload is `{"members":[…]}`, before the acknowledgement, and
 * then `{"joined":[…],"left":["id"]}`.
 */
import { encodeJson } from '../codec/json.ts'
import { encodeSubscribe, type SubscribeInit } from './pubsub-client.ts'

/** Makes the frame that asks a node for a subscription. */
export type SubscribeEncoder = (u: string, init: SubscribeInit) => string

/**
 * @param key a secret of the subscription, from which nodes derive the member's id
 * @throws EncodingError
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
