/**
 * The messages that discovery publishes: service summaries on `mpreg.discovery.summary…`, changes
 * of the catalog on `mpreg.discovery.delta…`.
 *
 * A summary describes one function in one cluster: how many nodes serve it, where, and how well. It
 * names no nodes.
 */

import * as t from '../codec/fields.ts'
import { FrameError } from '../errors.ts'
import { catalogDelta, normalizeScope, SCOPES, type Scope } from '../fabric/catalog.ts'
import type { Message } from '../pubsub/pubsub.ts'

/** Topic of the changes of a node's catalog; those of a namespace are also below it. */
export const DELTA_TOPIC = 'mpreg.discovery.delta'
/** Topic of the summaries; those of a scope, and of a namespace, are also below it. */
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

/** Shortest and longest round trip, ms; `[0, 0]` when none was measured. */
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

/** Left out when there is none. */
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
  /** Of the rule that covers the namespace. */
  policy_version: t.omittable(t.text()),
  /** Cluster whose nodes serve it. */
  source_cluster: t.omittable(t.text()),
})
export type ServiceSummary = t.RecordOf<typeof serviceSummary>

/** Payload on the summary topics. */
export const summaryMessage = t.record({
  summaries: t.list(serviceSummary),
  namespaces: t.texts,
  source_node: t.text(''),
  /** Cluster of the node that exports them. */
  source_cluster: t.text(''),
  published_at: t.time(),
  scope,
})
export type SummaryMessage = t.RecordOf<typeof summaryMessage>

/** Payload on the delta topics. */
export const catalogDeltaMessage = t.record({
  delta: catalogDelta,
  /** `<kind>_added` and `<kind>_removed`. */
  counts: t.mapOf(t.natural()),
  namespaces: t.texts,
  source_node: t.text(''),
  source_cluster: t.text(''),
  published_at: t.time(),
})
export type CatalogDeltaMessage = t.RecordOf<typeof catalogDeltaMessage>

/**
 * What a message on one of these topics holds.
 * @param now Unix seconds.
 * @throws FrameError
 */
export function readPayload<T>(payload: t.Field<T>, { text }: Message, now: number): T {
  return t.readMember(payload, JSON.parse(text), 'payload', { text, now, dropped: [] })
}
