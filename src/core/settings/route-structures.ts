/**
 * The settings for routes between clusters: policies, keys, link costs and areas. Route keys are
 * also sent between nodes, so they keep the snake_case keys of the wire format, even in code.
 */
import {
  boolean,
  hex,
  integer,
  type Kind,
  list,
  nullable,
  number,
  object,
  oneOf,
  optional,
  plugin,
  record,
  refine,
  required,
  seconds,
  secret,
  setting,
  text,
  unixSeconds,
} from './kinds.ts'
import { byCluster, namePatterns } from './name-kinds.ts'

export const routePolicy = object({
  weightLatency: setting(number(), 1, 'Score per millisecond of latency; the lowest score wins.'),
  weightHops: setting(number(), 10, 'Score per hop.'),
  weightCost: setting(number(), 1, 'Score per unit of cost.'),
  weightReliability: setting(
    number(),
    50,
    'Score added for an unreliable route: the full weight at reliability 0, and nothing at reliability 1.',
  ),
  weightBandwidth: setting(number(), 0.05, 'Score taken off per Mbit/s.'),
  maxHops: optional(nullable(integer({ min: 1 })), 'Longest accepted route. Null means any.'),
  allowedAdvertisers: optional(
    nullable(namePatterns()),
    'Clusters whose announcements are accepted. Null means all, and an empty list means none.',
  ),
  allowedDestinations: optional(
    nullable(namePatterns()),
    'Clusters routes may lead to. Null means all, and an empty list means none.',
  ),
  allowedTags: optional(
    nullable(namePatterns()),
    'A route must have one of these tags. Null accepts all routes, and an empty list accepts none.',
  ),
  denyTags: optional(
    nullable(namePatterns()),
    'A route with one of these tags is rejected; takes precedence over everything else.',
  ),
  deterministicTiebreakers: setting(
    list(oneOf(['hop_count', 'latency_ms', 'reliability_score', 'advertiser'])),
    ['hop_count', 'latency_ms', 'reliability_score', 'advertiser'],
    'Order in which equal scores are compared.',
  ),
})

export const routePolicyDirectory = object({
  defaultPolicy: optional(
    nullable(routePolicy),
    'Policy for clusters without an entry. Null means no filter.',
  ),
  neighborPolicies: optional(byCluster(routePolicy), 'Policy by neighbouring cluster.'),
})

export const routeStability = object({
  holdDownSeconds: setting(
    seconds({ min: 0 }),
    0,
    'Time for which a route is rejected after its withdrawal. 0 means off.',
  ),
  flapThreshold: setting(
    integer({ min: 0 }),
    0,
    'Number of withdrawals after which a route is suppressed. 0 means off.',
  ),
  suppressionWindowSeconds: setting(
    seconds({ min: 0 }),
    0,
    'Window in which withdrawals are counted, and length of the suppression. 0 means off.',
  ),
})

export const routeSecurity = refine(
  object({
    requireSignatures: optional(boolean(), 'Reject unsigned announcements.'),
    allowUnsigned: setting(
      boolean(),
      true,
      'Accept unsigned announcements. This is ignored if signatures are required.',
    ),
    signatureAlgorithm: setting(oneOf(['ed25519']), 'ed25519', 'Algorithm of signatures.'),
    allowEmbeddedKeys: optional(
      nullable(boolean()),
      'Verify with the key inside the message when no key of the cluster is known, which does not prove who sent it. By default, that is allowed only if unsigned announcements are.',
    ),
  }),
  (config) => ({
    ...config,
    allowEmbeddedKeys:
      config.allowEmbeddedKeys ?? (config.allowUnsigned && !config.requireSignatures),
  }),
)

export const routeSigner = object({
  privateKey: required(
    hex(32, secret()),
    'Ed25519 private key (seed). Its public key is trusted for the local cluster, even if the registry does not list it.',
  ),
})

const routeKey = object({
  key_id: optional(
    nullable(text()),
    'Id of the key. With null, it is derived from the public key.',
  ),
  public_key: required(hex(32), 'Ed25519 public key.'),
  added_at: setting(unixSeconds({ min: 0 }), 0, 'Time at which the key was added.'),
  expires_at: optional(
    nullable(unixSeconds({ min: 0 })),
    'Time at which the key expires. Null means never.',
  ),
})

const clusterKeys = object({
  primary_key_id: optional(nullable(text()), 'Key tried first. Null means the first one.'),
  keys: optional(
    list(routeKey),
    'Public keys of the cluster. Without any, its signatures are rejected.',
  ),
})

export const routeKeyRegistry = object({
  clusters: optional(byCluster(clusterKeys), 'Public keys by cluster.'),
})

/**
 * Refreshes the registry of route keys from an external source. It receives the registry, and the
 * keys that it writes there are attributed to the provider.
 */
export interface RouteKeyProvider {
  refresh(registry: unknown): void | Promise<void>
}

/** A {@link RouteKeyProvider} in the form of a plain function. */
export type RouteKeyRefresh = RouteKeyProvider['refresh']

/**
 * The kind of a route key provider, which is either an object with a `refresh` method or that
 * function alone.
 */
export function routeKeyProvider(): Kind<RouteKeyProvider, RouteKeyProvider | RouteKeyRefresh> {
  const wanted: Kind<RouteKeyProvider, RouteKeyProvider | RouteKeyRefresh> =
    plugin<RouteKeyProvider>('refresh')
  return {
    ...wanted,
    name: 'a function, or an object with the method refresh (in code only)',
    isCodeOnly: true,
    check: (raw, place) => wanted.check(typeof raw === 'function' ? { refresh: raw } : raw, place),
  }
}

/**
 * The configured properties of the links to a neighbouring cluster, in addition to what is
 * measured. The field names match those of the route announcements that carry them.
 */
const linkCost = object({
  latency_ms: optional(
    nullable(number({ min: 0 }, 'milliseconds')),
    'One-way latency. Null means half of the measured round trip.',
  ),
  bandwidth_mbps: optional(
    nullable(integer({ min: 1 }, 'Mbit/s')),
    'Bandwidth. Null means unknown.',
  ),
  reliability_score: optional(
    nullable(number({ min: 0, max: 1 })),
    'Reliability from 0 to 1. With null, the measured value is used.',
  ),
  cost_score: setting(number({ min: 0 }), 0, 'Cost; larger is worse.'),
})

export const linkCosts = byCluster(linkCost)

const summaryFilter = object({
  sourceArea: required(text(), 'Area the summary comes from.'),
  targetArea: required(text(), 'Area the summary goes to.'),
  allowedNeighbors: optional(
    nullable(namePatterns()),
    'Clusters that may be summarised. Null means all.',
  ),
  deniedNeighbors: optional(
    nullable(namePatterns()),
    'Clusters that may not be summarised. Null means none.',
  ),
})

export const areaPolicy = object({
  localAreas: optional(list(text()), 'Areas this node is in.'),
  defaultArea: optional(
    nullable(text()),
    'Area of neighbours without an entry. Null means `fabric_link_state_area`.',
  ),
  allowUnmappedNeighbors: setting(boolean(), true, 'Include neighbours without an entry.'),
  neighborAreas: optional(byCluster(list(text())), 'Areas by neighbouring cluster.'),
  areaNeighborFilters: optional(record(namePatterns()), 'Accepted clusters, by area.'),
  areaHierarchy: optional(record(text()), 'The parent of each area.'),
  summaryFilters: optional(list(summaryFilter), 'What is summarised from one area into another.'),
})
