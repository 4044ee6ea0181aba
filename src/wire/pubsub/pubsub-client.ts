/**
 * The client's half of publish/subscribe: frames as text. Knows no validator, so that it also runs
 * in a browser.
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
  /** Unix seconds. */
  readonly timestamp: number
  readonly messageId: string
  readonly publisher: string
  readonly headers?: Readonly<Record<string, unknown>>
}

/**
 * The message object with all eight fields.
 * @throws EncodingError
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
  /** Unix seconds. */
  readonly timestamp: number
  readonly publisher: string
  readonly idText: string
  readonly payloadText: string
  readonly headersText: string
}

export const NO_HEADERS_TEXT = '{}'

/** The same text as that of {@link encodeMessage}, joined from pieces. */
function messageText(parts: MessageParts): string {
  const { headersText, idText, payloadText, publisher, timestamp, topic } = parts
  return `${beforePayload(topic)}${payloadText}${beforeId(timestamp)}${idText}${afterId(publisher, headersText)}`
}

/**
 * This and the next two are the pieces of a message around its payload and its id. Messages in a
 * row often share them.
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

/** Ten years. JSON has no number for "all there is", and nodes of all implementations keep less. */
const BACKLOG_SECONDS_MAX = 315_360_000

export function backlogSeconds(given: number): number {
  return Math.min(BACKLOG_SECONDS_MAX, given)
}

/** `exact_match` is set for a pattern without wildcards, which then compares as plain text. */
export function encodeSubscribe(u: string, init: SubscribeInit): string {
  const patterns = init.patterns.map((pattern) => ({ pattern, exact_match: !/[*#]/.test(pattern) }))
  return `{"role":"pubsub-subscribe","subscription":{"subscription_id":${encodeJson(init.subscriptionId)},"patterns":${encodeJson(patterns)},"subscriber":${encodeJson(init.subscriber)},"created_at":${floatText(init.createdAt)},"get_backlog":${init.getBacklog},"backlog_seconds":${Math.round(backlogSeconds(init.backlogSeconds))}},"u":"${u}"}`
}

export function encodeUnsubscribe(u: string, subscriptionId: string): string {
  return `{"role":"pubsub-unsubscribe","subscription_id":${encodeJson(subscriptionId)},"u":"${u}"}`
}
