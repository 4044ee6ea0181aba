/**
 * The `fabric-users` frame lists orders about the application's users: to close their connections,
 * to refuse their earlier tokens, or to end their subscriptions. It is sent only to nodes of the
 * same cluster that have announced `users/1`.
 *
 * An order states its age instead of a time, so that it needs no agreement between clocks.
 */
import { type Static, Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { frameSchema } from '../codec/schema.ts'

export const USER_ID_CHARACTERS_MAX = 256
export const USER_ORDER_REASON_MAX = 120
export const USER_ORDER_PATTERN_MAX = 1024

const userOrder = Type.Object({
  id: Type.String({ minLength: 1, maxLength: 64 }),
  user: Type.String({ minLength: 1, maxLength: USER_ID_CHARACTERS_MAX }),
  reason: Type.String({ maxLength: USER_ORDER_REASON_MAX }),
  /** If set, the order ends only the subscriptions that overlap this pattern. */
  pattern: Type.Optional(Type.String({ maxLength: USER_ORDER_PATTERN_MAX })),
  /** If set, tokens that were issued up to this time, in Unix seconds, are refused. */
  issued_until: Type.Optional(Type.Number()),
  age_ms: Type.Number({ minimum: 0 }),
  /** The age at which nodes forget the order. */
  lifetime_ms: Type.Number({ minimum: 0 }),
})
const userOrders = frameSchema(Type.Object({ orders: Type.Array(userOrder) }))

export type UserOrder = Static<typeof userOrder>

export function userOrdersFrame(orders: readonly UserOrder[]): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-users', payload: { orders } }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readUserOrders(payload: unknown): readonly UserOrder[] {
  return userOrders.parse(payload).orders
}
