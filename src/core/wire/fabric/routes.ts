/**
 * The routing messages between nodes: path-vector announcements and withdrawals, link-state
 * updates, and the keys that verify them.
 *
 * The reader is tolerant: it accepts numbers written as strings, truncates fractions in integer
 * fields, and treats invalid hex as empty. The writer produces the exact format.
 */
import { canonicalFloat, canonicalJson, compareCodePoints } from '../codec/canonical.ts'
import * as t from '../codec/fields.ts'
import { RawJson } from '../codec/json.ts'
import { FrameError } from '../errors.ts'

/** The lifetime of a route that does not specify one, in seconds. */
const ROUTE_TTL_DEFAULT_SECONDS = 30

/** Wraps a numeric field so that a non-numeric value is treated as absent. */
function tolerant(field: t.Field<number>): t.Field<number> {
  return {
    ...field,
    read: (value, reading, at) => field.read(t.isNumeric(value) ? value : undefined, reading, at),
  }
}

const count = (otherwise: number) => tolerant(t.int(otherwise))
const amount = (otherwise: number) => tolerant(t.float(otherwise))
const moment = tolerant(t.time())

/**
 * An identifier field. It is empty if absent, a number is converted to a string, and null is
 * rejected.
 */
const label: t.Field<string> = {
  ...t.text(''),
  read: (value) => (value === undefined ? '' : readLabel(value)),
}

const labels: t.Field<readonly string[]> = {
  ...t.list(label),
  read: (value) => (Array.isArray(value) ? value.map(readLabel) : []),
}

function readLabel(value: unknown): string {
  if (typeof value === 'string') return value
  if (typeof value === 'number' || typeof value === 'boolean') return String(value)
  throw new FrameError('', 'must be a string')
}

/** A field of bytes in lower-case hex. A value that is not valid hex is read as empty. */
const hex: t.Field<string> = {
  ...t.text(''),
  read: (value) =>
    typeof value === 'string' && /^(?:[0-9a-f]{2})*$/i.test(value) ? value.toLowerCase() : '',
}

export const routeMetrics = t.record({
  /** The number of cluster hops so far. */
  hop_count: count(0),
  latency_ms: amount(0),
  /** The lowest bandwidth along the path, or 0 if it is unknown. */
  bandwidth_mbps: count(0),
  /** The lowest reliability score along the path. */
  reliability_score: amount(1),
  cost_score: amount(0),
})
export type RouteMetrics = t.RecordOf<typeof routeMetrics>

const route = {
  destination: t.defaulted(t.record({ cluster_id: label })),
  /** The clusters from the advertiser to the destination, including both. */
  path: t.defaulted(t.record({ hops: labels })),
}

const proof = {
  /** Policy labels, carried unchanged along the path. */
  route_tags: labels,
  /** The signature, which is empty for an unsigned route. */
  signature: hex,
  public_key: hex,
  signature_algorithm: t.text('ed25519'),
}

export const routeAnnouncement = t.record({
  ...route,
  metrics: t.defaulted(routeMetrics),
  advertiser: label,
  advertised_at: moment,
  ttl_seconds: amount(ROUTE_TTL_DEFAULT_SECONDS),
  /** A counter that increases with every announcement from this advertiser. */
  epoch: count(0),
  ...proof,
})
export type RouteAnnouncement = t.RecordOf<typeof routeAnnouncement>

export const routeWithdrawal = t.record({
  ...route,
  advertiser: label,
  withdrawn_at: moment,
  epoch: count(0),
  ...proof,
})
export type RouteWithdrawal = t.RecordOf<typeof routeWithdrawal>

const linkStateNeighbor = t.record({
  cluster_id: label,
  latency_ms: amount(0),
  bandwidth_mbps: t.nullable(count(0)),
  reliability_score: amount(1),
  cost_score: amount(0),
})
export type LinkStateNeighbor = t.RecordOf<typeof linkStateNeighbor>

export const linkStateUpdate = t.record({
  origin: label,
  neighbors: t.list(linkStateNeighbor),
  advertised_at: moment,
  ttl_seconds: amount(ROUTE_TTL_DEFAULT_SECONDS),
  /** A counter that increases separately for each origin and area. */
  sequence: count(0),
  area: t.omittable(label),
})
export type LinkStateUpdate = t.RecordOf<typeof linkStateUpdate>

/** An Ed25519 public key: 32 bytes. */
const publicKey: t.Field<string> = {
  ...hex,
  read(value, reading, at) {
    const key = hex.read(value, reading, at)
    if (key.length !== 64) throw new FrameError('', 'must be 32 bytes in hex')
    return key
  },
}

export const routeKey = t.record({
  key_id: t.text(),
  public_key: publicKey,
  added_at: moment,
  expires_at: t.nullable(moment),
})
export type RouteKey = t.RecordOf<typeof routeKey>

export const routeKeyAnnouncement = t.record({
  cluster_id: label,
  keys: t.list(routeKey),
  primary_key_id: t.textOrNull,
  advertised_at: moment,
  ttl_seconds: amount(ROUTE_TTL_DEFAULT_SECONDS),
})
export type RouteKeyAnnouncement = t.RecordOf<typeof routeKeyAnnouncement>

/**
 * Returns the ASCII text of an announcement that the advertiser signs.
 * @throws {TypeError} If a number is not finite.
 */
export function announcementSigningText(route: RouteAnnouncement): string {
  const { metrics } = route
  return canonicalJson({
    destination: { cluster_id: route.destination.cluster_id },
    path: { hops: route.path.hops },
    metrics: {
      hop_count: metrics.hop_count,
      latency_ms: exact(metrics.latency_ms),
      bandwidth_mbps: metrics.bandwidth_mbps,
      reliability_score: exact(metrics.reliability_score),
      cost_score: exact(metrics.cost_score),
    },
    advertiser: route.advertiser,
    advertised_at: exact(route.advertised_at),
    ttl_seconds: exact(route.ttl_seconds),
    epoch: route.epoch,
    route_tags: route.route_tags.toSorted(compareCodePoints),
  })
}

/** Returns the ASCII text of a withdrawal that the advertiser signs. */
export function withdrawalSigningText(route: RouteWithdrawal): string {
  return canonicalJson({
    destination: { cluster_id: route.destination.cluster_id },
    path: { hops: route.path.hops },
    advertiser: route.advertiser,
    withdrawn_at: exact(route.withdrawn_at),
    epoch: route.epoch,
    route_tags: route.route_tags.toSorted(compareCodePoints),
  })
}

function exact(value: number): RawJson {
  return new RawJson(canonicalFloat(value))
}
