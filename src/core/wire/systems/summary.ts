/**
 * The messages that discovery publishes: service summaries on `mpreg.discovery.summary…`, and
 * catalog changes on `mpreg.discovery.delta…`.
 *
 * A summary describes one function in one cluster: how many nodes serve it, in which regions, and
 * how healthy it is. It does not name any nodes.
 */

import * as t from '../codec/fields.ts'
import { FrameError } from '../errors.ts'
import { catalogDelta, normalizeScope, SCOPES, type Scope } from '../fabric/catalog.ts'
import type { Message } from '../pubsub/pubsub.ts'

/**
 * The topic for changes to a node's catalog. The changes in each namespace are also published on a
 * subtopic.
 */
export const DELTA_TOPIC = 'mpreg.discovery.delta'
/**
 * The topic for service summaries. The summaries for each scope and each namespace are also
 * published on subtopics.
 */
export const SUMMARY_TOPIC = 'mpreg.discovery.summary'
/** Common prefix of all topics that discovery publishes on. */
export const DISCOVERY_PREFIX = 'mpreg.discovery.'

export function deltaTopic(namespace = ''): string {
  return namespace === '' ? DELTA_TOPIC : `${DELTA_TOPIC}.${namespace}`
}

export function summaryTopic(scope: Scope | null, namespace = ''): string {
  return [SUMMARY_TOPIC, scope, namespace].filter((part) => part !== null && part !== '').join('.')
}

const HEALTH_BANDS = ['healthy', 'degraded', 'critical'] as const
export type HealthBand = (typeof HEALTH_BANDS)[number]

/** The shortest and longest round-trip times in ms, or `[0, 0]` if none has been measured. */
const latencyBand: t.Field<readonly [number, number]> = {
  ...t.list(t.natural()),
  read(value) {
    const [low, high] = Array.isArray(value) ? value.map(Number) : [0, 0]
    if (!isBound(low) || !isBound(high))
      throw new FrameError('', 'must be two numbers of milliseconds')
    return [Math.trunc(low), Math.trunc(high)]
  },
  write: ([low, high]) => `[${low},${high}]`,
}

function isBound(value: number | undefined): value is number {
  return value !== undefined && Number.isFinite(value) && value >= 0
}

/** An optional scope, which is omitted when there is none. */
const scope: t.Field<Scope | undefined> = {
  ...t.omittable(t.oneOf(SCOPES)),
  read: (value) =>
    typeof value === 'string' && value.trim() !== '' ? normalizeScope(value) : undefined,
}

export const serviceSummary = t.record({
  namespace: t.text(''),
  /** Name of the function. */
  service_id: t.id,
  regions: t.textSet,
  endpoint_count: t.natural(0),
  health_band: t.oneOf(HEALTH_BANDS, 'healthy'),
  latency_band_ms: latencyBand,
  ttl_seconds: t.float(0),
  generated_at: t.time(),
  scope,
  /** The version of the rule that covers the namespace. */
  policy_version: t.omittable(t.text()),
  /** The cluster whose nodes serve the function. */
  source_cluster: t.omittable(t.text()),
})
export type ServiceSummary = t.RecordOf<typeof serviceSummary>

/** Payload on the summary topics. */
export const summaryMessage = t.record({
  summaries: t.list(serviceSummary),
  namespaces: t.texts,
  source_node: t.text(''),
  /** The cluster of the node that exports the summaries. */
  source_cluster: t.text(''),
  published_at: t.time(),
  scope,
})
export type SummaryMessage = t.RecordOf<typeof summaryMessage>

/** Payload on the delta topics. */
export const catalogDeltaMessage = t.record({
  delta: catalogDelta,
  /** The numbers of changed entries, under the keys `<kind>_added` and `<kind>_removed`. */
  counts: t.mapOf(t.natural()),
  namespaces: t.texts,
  source_node: t.text(''),
  source_cluster: t.text(''),
  published_at: t.time(),
})
export type CatalogDeltaMessage = t.RecordOf<typeof catalogDeltaMessage>

/**
 * Reads the payload of a message on one of the discovery topics.
 * @param now The current time in Unix seconds.
 * @throws {FrameError} If the payload is invalid.
 */
export function readPayload<T>(payload: t.Field<T>, { text }: Message, now: number): T {
  return t.readMember(payload, JSON.parse(text), 'payload', { text, now, dropped: [] })
}
