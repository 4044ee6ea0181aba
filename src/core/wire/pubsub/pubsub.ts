/**
 * The publish/subscribe frames.
 *
 * A published message is parsed once to find its topic, and serialised once. Its payload and
 * headers keep the text in which they arrived. The frame for each subscriber is that serialised
 * message between a fixed prefix and a per-subscriber suffix.
 */
import { Type } from 'typebox'
import { copiedText, type TraceContext } from '../../base/index.ts'
import { refuseUnfit, wholeCharacters } from '../codec/carried-text.ts'
import { encodeJson, floatText } from '../codec/json.ts'
import { memberStarts, scanObject } from '../codec/json-scan.ts'
import { CorrelationId, FreeObject, frameSchema, Maybe, Name } from '../codec/schema.ts'
import { traceContextOf } from '../trace-context.ts'

/** The parts of a message that a node needs, and its wire form. */
export interface Message {
  readonly topic: string
  /** The time of publication by the publisher's clock, in Unix seconds. */
  readonly timestamp: number
  readonly messageId: string
  readonly publisher: string
  /** The JSON text of the complete message object, with all eight fields. */
  readonly text: string
  /** The publisher's trace context, if the headers have one. */
  readonly trace?: TraceContext | undefined
}

/** A topic pattern. If `exact` is true, the whole topic is compared as a plain string. */
export interface TopicPattern {
  readonly pattern: string
  readonly exact: boolean
}

export interface Subscription {
  readonly subscriptionId: string
  readonly patterns: readonly TopicPattern[]
  readonly subscriber: string
  readonly createdAt: number
  readonly getBacklog: boolean
  readonly backlogSeconds: number
  /**
   * Set for a subscription with presence. It holds the subscriber's secret key, the name of its
   * token, and the JSON data with which it describes itself.
   */
  readonly member?:
    | {
        readonly key: string
        readonly identity: string | null
        readonly user?: string | undefined
        readonly data: string
      }
    | undefined
}

const MessageFields = Type.Object({
  topic: Type.String(),
  payload: Type.Unknown(),
  timestamp: Type.Number(),
  message_id: Type.String(),
  publisher: Type.String(),
  headers: Type.Optional(FreeObject),
  routing_path: Maybe(Type.Array(Type.String())),
  current_hop: Maybe(Type.Integer()),
})

export const messageObject = frameSchema(MessageFields)
const publishFrame = frameSchema(
  Type.Object({ role: Type.Literal('pubsub-publish'), message: MessageFields, u: CorrelationId }),
)
const subscribeFrame = frameSchema(
  Type.Object({
    role: Type.Literal('pubsub-subscribe'),
    subscription: Type.Object({
      subscription_id: Name,
      patterns: Type.Array(
        Type.Object({ pattern: Type.String(), exact_match: Type.Optional(Type.Boolean()) }),
      ),
      subscriber: Name,
      created_at: Type.Number(),
      get_backlog: Type.Optional(Type.Boolean()),
      backlog_seconds: Type.Optional(Type.Integer()),
    }),
    u: CorrelationId,
  }),
)
const unsubscribeFrame = frameSchema(
  Type.Object({
    role: Type.Literal('pubsub-unsubscribe'),
    subscription_id: Type.String(),
    u: CorrelationId,
  }),
)
/** @throws {FrameError} If the frame is invalid. */
export function decodePublish(parsed: unknown, text: string): { u: string; message: Message } {
  const frame = publishFrame.parse(parsed)
  const message = renderMessage(frame.message, text, memberStarts(text, 0).get('message') ?? 0)
  return { u: frame.u, message: tracedMessage(message, frame.message.headers) }
}

/** The message, with the trace context from its headers. */
export function tracedMessage(
  message: Message,
  headers: {
    readonly traceparent?: unknown
    readonly tracestate?: unknown
    readonly baggage?: unknown
  } = {},
): Message {
  const { baggage, traceparent, tracestate } = headers
  return traceparent === undefined
    ? message
    : { ...message, trace: traceContextOf({ traceparent, tracestate, baggage }) }
}

interface MessageFrame {
  topic: string
  timestamp: number
  message_id: string
  publisher: string
  routing_path?: string[] | null
  current_hop?: number | null
}

const CANONICAL_ORDER =
  'topic,payload,timestamp,message_id,publisher,headers,routing_path,current_hop'

/**
 * @param fields The message object, already parsed and validated.
 * @param at The index in `text` at which the same object starts.
 * @throws {FrameError} If the payload or the headers cannot be forwarded.
 */
export function renderMessage(fields: MessageFrame, text: string, at: number): Message {
  let payload = 'null'
  let headers = '{}'
  let timestamp = ''
  let order = ''
  const end = scanObject(text, at, (key, from, to) => {
    order = order === '' ? key : `${order},${key}`
    if (key === 'payload') payload = text.slice(from, to)
    else if (key === 'headers') headers = text.slice(from, to)
    else if (key === 'timestamp') timestamp = text.slice(from, to)
  })
  refuseUnfit(payload, 'message.payload')
  if (headers !== '{}') refuseUnfit(headers, 'message.headers')
  const canonical =
    order === CANONICAL_ORDER &&
    timestamp === floatText(fields.timestamp) &&
    text.startsWith('{"topic":"', at)
  return {
    topic: fields.topic,
    timestamp: fields.timestamp,
    messageId: fields.message_id,
    publisher: fields.publisher,
    text: wholeCharacters(
      canonical
        ? withoutFrame(text, at, end)
        : `{"topic":${encodeJson(fields.topic)},"payload":${payload},"timestamp":${floatText(fields.timestamp)},"message_id":${encodeJson(fields.message_id)},"publisher":${encodeJson(fields.publisher)},"headers":${headers},"routing_path":${JSON.stringify(fields.routing_path ?? null)},"current_hop":${JSON.stringify(fields.current_hop ?? null)}}`,
    ),
  }
}

/**
 * The maximum number of extra frame characters that a retained message may keep in memory. If the
 * rest of the frame is longer, the message is copied out of it.
 */
const BESIDES_MESSAGE_MAX = 2048

function withoutFrame(text: string, at: number, end: number): string {
  const message = text.slice(at, end)
  return text.length - message.length > BESIDES_MESSAGE_MAX ? copiedText(message) : message
}

/** @throws {FrameError} If the frame is invalid. */
export function decodeSubscribe(parsed: unknown): { u: string; subscription: Subscription } {
  const frame = subscribeFrame.parse(parsed)
  const { subscription } = frame
  return {
    u: frame.u,
    subscription: {
      subscriptionId: subscription.subscription_id,
      patterns: subscription.patterns.map((p) => ({
        pattern: p.pattern,
        exact: p.exact_match ?? false,
      })),
      subscriber: subscription.subscriber,
      createdAt: subscription.created_at,
      getBacklog: subscription.get_backlog ?? true,
      backlogSeconds: subscription.backlog_seconds ?? 300,
    },
  }
}

/** @throws {FrameError} If the frame is invalid. */
export function decodeUnsubscribe(parsed: unknown): { u: string; subscriptionId: string } {
  const frame = unsubscribeFrame.parse(parsed)
  return { u: frame.u, subscriptionId: frame.subscription_id }
}

export function encodeAck(operationId: string, success: boolean, error: string | null): string {
  const id = encodeJson(operationId)
  return `{"role":"pubsub-ack","operation_id":${id},"success":${success},"error":${error === null ? 'null' : encodeJson(error)},"u":"ack_${id.slice(1)}}`
}

/** `live` for a message as it is published, `backlog` for one replayed to a late subscriber. */
export type NotificationOrigin = 'live' | 'backlog'

/**
 * Precomputes the per-subscription part of a notification, which follows the message in the frame.
 */
export function notificationTail(subscriptionId: string): { readonly id: string } {
  return { id: encodeJson(subscriptionId) }
}

const NOTIFICATION_HEAD = '{"role":"pubsub-notification","message":'

export function encodeNotification(
  message: Message,
  tail: { readonly id: string },
  origin: NotificationOrigin,
): string {
  const prefix = origin === 'live' ? 'notification_' : 'backlog_'
  return `${NOTIFICATION_HEAD}${message.text},"subscription_id":${tail.id},"u":"${prefix}${jsonInner(message.messageId)}_${tail.id.slice(1)}}`
}

/** Encodes a string as JSON without the surrounding quotes. */
function jsonInner(value: string): string {
  return encodeJson(value).slice(1, -1)
}
