/**
 * The frames with which a node and a client renew a token, and with which a node ends a
 * subscription.
 *
 *     node:    {"role":"auth-expiring"}
 *     client:  {"role":"auth-renew","token":"…"}
 *
 * The node does not answer a renewal. If the new token is no better, the node asks again, and
 * finally closes the connection when the old token expires.
 */

export const TOKEN_EXPIRING_FRAME = '{"role":"auth-expiring"}'

export function encodeTokenRenewal(token: string): string {
  return JSON.stringify({ role: 'auth-renew', token })
}

export function encodeSubscriptionEnded(subscriptionId: string, reason: string): string {
  return JSON.stringify({ role: 'pubsub-ended', subscription_id: subscriptionId, error: reason })
}

/** Marks a refusal or the end of a subscription as one after which the client should ask again. */
export function asTemporary(frame: string): string {
  return `${frame.slice(0, -1)},"temporary":true}`
}
