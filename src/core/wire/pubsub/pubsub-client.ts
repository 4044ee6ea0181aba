/**
 * The client's side of publish/subscribe, which encodes frames as text. It uses no validators, so
 * that it also runs in a browser.
 */
import {
  encodeJson,
  encodeMembers,
  float,
  floatText,
  isPrintedAsFloat,
  quoted,
} from '../codec/json.ts'

export interface MessageInit {
  readonly topic: string
  readonly payload: unknown
  /** The time of publication, in Unix seconds. */
  readonly timestamp: number
  readonly messageId: string
  readonly publisher: string
  readonly headers?: Readonly<Record<string, unknown>>
}

/**
 * Encodes a message object with all eight fields.
 * @throws {EncodingError} If the payload or the headers cannot be represented in JSON.
 */
export function encodeMessage(init: MessageInit): string {
  const { headers = {}, messageId, payload = null, publisher, timestamp, topic } = init
  return encodeMembers({
    topic,
    payload,
    timestamp: isPrintedAsFloat(timestamp) ? timestamp : float(timestamp),
    message_id: messageId,
    publisher,
    headers,
    routing_path: null,
    current_hop: null,
  })
}

/** A message whose id, payload and headers are encoded already. */
export interface MessageParts {
  readonly topic: string
  /** The time of publication, in Unix seconds. */
  readonly timestamp: number
  readonly publisher: string
  readonly idText: string
  readonly payloadText: string
  readonly headersText: string
}

export const NO_HEADERS_TEXT = '{}'

/** Produces the same text as {@link encodeMessage} from already encoded parts. */
function messageText(parts: MessageParts): string {
  const { headersText, idText, payloadText, publisher, timestamp, topic } = parts
  return `${beforePayload(topic)}${payloadText}${beforeId(timestamp)}${idText}${afterId(publisher, headersText)}`
}

/**
 * This function and the next two build the pieces of a message's text around its payload and id.
 * Consecutive messages can often share these pieces.
 */
export function beforePayload(topic: string): string {
  return `{"topic":${quoted(topic)},"payload":`
}

export function beforeId(timestamp: number): string {
  return `,"timestamp":${floatText(timestamp)},"message_id":`
}

export function afterId(publisher: string, headersText: string): string {
  return `,"publisher":${quoted(publisher)},"headers":${headersText},"routing_path":null,"current_hop":null}`
}

export function encodePublish(u: string, parts: MessageParts): string {
  return `{"role":"pubsub-publish","message":${messageText(parts)},"u":"${u}"}`
}

export interface SubscribeInit {
  readonly subscriptionId: string
  readonly patterns: readonly string[]
  readonly subscriber: string
  readonly createdAt: number
  readonly getBacklog: boolean
  readonly backlogSeconds: number
}

/**
 * The longest backlog that a client requests, which is ten years. JSON cannot represent Infinity,
 * and nodes of all implementations keep less than this.
 */
export const BACKLOG_SECONDS_MAX = 315_360_000

export function backlogSeconds(given: number): number {
  return Math.min(BACKLOG_SECONDS_MAX, given)
}

/**
 * Encodes a subscribe frame. A pattern without wildcards gets `exact_match`, so that it is compared
 * as a plain string.
 */
export function encodeSubscribe(u: string, init: SubscribeInit): string {
  const patterns = init.patterns.map((pattern) => ({ pattern, exact_match: !/[*#]/.test(pattern) }))
  return `{"role":"pubsub-subscribe","subscription":{"subscription_id":${encodeJson(init.subscriptionId)},"patterns":${encodeJson(patterns)},"subscriber":${encodeJson(init.subscriber)},"created_at":${floatText(init.createdAt)},"get_backlog":${init.getBacklog},"backlog_seconds":${Math.round(backlogSeconds(init.backlogSeconds))}},"u":"${u}"}`
}

export function encodeUnsubscribe(u: string, subscriptionId: string): string {
  return `{"role":"pubsub-unsubscribe","subscription_id":${encodeJson(subscriptionId)},"u":"${u}"}`
}
