/**
 * What a node reports to the doctor: everything a diagnosis needs and nothing else, measured by the
 * node itself. Its systems add facts of their own.
 *
 * A node sees its own part only. Several nodes' facts side by side show what none of them can know
 * alone: whose clock is wrong, which end of a link is at fault, whether a node is gone for all or
 * for one.
 *
 *     const facts = shapedFacts(body.diagnosis)
 *     if ('missing' in facts) …   // 'peers[2].dial.failures'
 */
import type { Refusal, RefusalKind } from '../../refusals.ts'
import { type FactsCheck, type FactsOf, factsOf } from './facts-shape.ts'

const {
  constraint,
  counts,
  flag,
  listOf,
  mapOf,
  number,
  optional,
  orNull,
  record,
  text,
  time,
  version,
  word,
} = factsOf

/** Settings a finding may have to name. */
const settings = record({
  federation_mode: text,
  fabric_routing_enabled: flag,
  fabric_routing_max_hops: number,
  gossip_interval_seconds: number,
  fabric_catalog_ttl_seconds: number,
  fabric_route_announce_interval_seconds: number,
  fabric_route_ttl_seconds: number,
  require_signatures: flag,
  send_buffer_bytes_max: number,
})

const stall = record({
  /** Unix seconds at which it ended. */
  at: time,
  ms: number,
  /** How much of it the process was ready to run and got no processor. Absent: not known. */
  cpu_wait_ms: optional(number),
  /** That ran meanwhile, the most likely cause first. Absent: not known. */
  functions: optional(listOf(text)),
})
export type Stall = FactsOf<typeof stall>

const processFacts = record({
  /** Of one core, since the last question; null where it is not measured. */
  cpu_percent: orNull(number),
  rss_bytes: orNull(number),
  /** What of the heap was in use after the last full garbage collection. Absent: not known. */
  heap_kept_bytes: optional(number),
  /** With more than this, the process ends. */
  heap_limit_bytes: optional(number),
  /** Until then, at the rate at which what is in use grows; null: it does not. */
  heap_left_seconds: optional(orNull(number)),
  /** How late timers ran, over the last minute; null before the first measurement. */
  loop_delay_p99_ms: orNull(number),
  loop_delay_max_ms: orNull(number),
  /** The last times the event loop stood still, oldest first. */
  stalls: listOf(stall),
})
export type ProcessFacts = FactsOf<typeof processFacts>

/**
 * `refused`: the machine is there, and nothing listens. `silent`: connections are accepted, and
 * nothing is said over them. `unanswered`: there is no connection, for want of a machine or of a
 * way to it.
 */
export type AddressState = 'refused' | 'silent' | 'unanswered'

export type PeerLiveness = 'alive' | 'suspect' | 'failed' | 'left'

const link = record({
  /** Null while there is no link. */
  direction: orNull(word<'dialed' | 'accepted' | 'both'>()),
  connected_since: orNull(time),
  /** Set while the linked node announces no extension, as only the Python implementation does. */
  is_python: optional(flag),
  /**
   * Times in the last 10 minutes that the link to the same process broke without a word and was
   * made again.
   */
  reconnects_10m: number,
  /**
   * Unix seconds at which another process was linked after one that ended without a goodbye, the
   * latest last; the last few since it said goodbye. Absent: not reported.
   */
  crash_restarts_at: optional(listOf(time)),
  /**
   * Unix seconds at which another process was linked after one that said goodbye, the latest last;
   * the last few. Absent: not reported.
   */
  goodbye_restarts_at: optional(listOf(time)),
  /**
   * Unix seconds at which a process was linked again that another one had replaced, the latest
   * last; the last few. Absent: not reported.
   */
  returned_at: optional(listOf(time)),
  last_disconnect_at: orNull(time),
  last_disconnect_why: orNull(text),
  last_disconnect_reason: orNull(text),
  rtt_ms: orNull(number),
})
export type PeerLinkFacts = FactsOf<typeof link>

const dial = record({
  url: text,
  source: word<'seed' | 'directory' | 'lost' | 'found'>(),
  /** Why it is dialed or not, as the dialing room names it. */
  reason: text,
  /** In a row. */
  failures: number,
  successes_total: number,
  /** Null: no dial is planned. */
  next_at: orNull(time),
  /** When the last dial began; null: never. Absent: not reported. */
  last_at: optional(orNull(time)),
  /** Empty: none. */
  last_error: text,
})
export type PeerDialFacts = FactsOf<typeof dial>

/** `refused`: calls that the reporting node has refused since. */
const lostFunction = record({ name: text, refused: number })
export type LostFunctionFacts = FactsOf<typeof lostFunction>

/** What a node that is gone took along: what only it had, as far as the reporting node knows. */
const lost = record({
  /** Those that were called most first; the first few. */
  functions: listOf(lostFunction),
  functions_count: number,
  queues: listOf(record({ name: text, cluster_id: text })),
  /** Of the node, where it is another than that of the reporting one. */
  region: optional(text),
  /** As the DNS names them. */
  services: listOf(text),
})
export type LostNodeFacts = FactsOf<typeof lost>

const peer = record({
  node_id: text,
  /** Null while unknown. */
  cluster_id: orNull(text),
  monitoring_url: orNull(text),
  listed: flag,
  hidden_reason: orNull(text),
  linked: flag,
  /** Null: never linked, as far as this node remembers. */
  link: orNull(link),
  /** The peer's clock minus this node's; null until it has sent its time. */
  clock_offset_seconds: orNull(time),
  /** It said goodbye. */
  departed: flag,
  /** What failure detection holds of it; null: nothing. */
  liveness: orNull(word<PeerLiveness>()),
  /** Since when that holds; null: not known. */
  liveness_since: orNull(time),
  suspected_since: orNull(time),
  /** When failure detection last had a sign of life of it; null or absent: not known. */
  last_seen_at: optional(orNull(time)),
  /** When it last announced itself to any node; null or absent: not known. */
  announced_at: optional(orNull(time)),
  /** Null: it is no candidate for a dial. */
  dial: orNull(dial),
  /**
   * How a further connection to it was answered, where its link is open and silent. Absent: it is
   * not, or that is not known.
   */
  address: optional(word<AddressState>()),
  /**
   * Of a node that is gone, or suspected to be. Absent: it is there, or nothing is reported of it.
   */
  lost: optional(lost),
})
export type PeerFacts = FactsOf<typeof peer>

const destination = record({
  cluster_id: text,
  /** Nodes of it in the catalog. */
  nodes: number,
  routes: number,
  /** `ok`, or why a message could not go on. */
  plan_reason: text,
  /** Of a plan that failed, the path that could not be used; may be empty. */
  planned_path: listOf(text),
})
export type DestinationFacts = FactsOf<typeof destination>

const routes = record({
  routes_active: number,
  /** Route messages refused since the start, by reason. */
  rejection_reasons: counts,
  /** Every other cluster this node has heard of, and what would become of a message for it now. */
  destinations: listOf(destination),
})
export type RouteFacts = FactsOf<typeof routes>

const routeKey = record({
  key_id: text,
  source: text,
  primary: flag,
  active: flag,
  /** Null: never. */
  expires_at: orNull(time),
})

const clusterKeys = record({
  cluster_id: text,
  /** `lapsed`: it had keys, and all have ended. */
  standing: word<'active' | 'lapsed'>(),
  /** The operator gave keys for this cluster, in the settings or a key file. */
  pinned: flag,
  keys: listOf(routeKey),
})
export type ClusterKeyFacts = FactsOf<typeof clusterKeys>

const keys = record({ clusters: listOf(clusterKeys) })
export type KeyFacts = FactsOf<typeof keys>

const refusal = record<Refusal>({
  kind: word<RefusalKind>(),
  subject: text,
  reason: text,
  count: number,
  first_at: time,
  last_at: time,
  latest_at: optional(listOf(time)),
  detail: text,
  callers: optional(listOf(text)),
  wanted: optional(
    record({
      version_constraint: orNull(constraint),
      resources: listOf(text),
      function_id: orNull(text),
      target_cluster: orNull(text),
    }),
  ),
  wanted_since: optional(time),
})

/** A connection that has had much waiting for a while and does not catch up. */
const slowConsumer = record({
  remote: text,
  /** The name that the client gave itself. */
  program: optional(text),
  kind: word<'client' | 'peer'>(),
  /** What it subscribes to. Absent: from a node of an older version. */
  topics: optional(listOf(text)),
  buffered_bytes: number,
  since: time,
})
export type SlowConsumerFacts = FactsOf<typeof slowConsumer>

const functionFacts = record({ name: text, function_id: text, version, resources: listOf(text) })
export type FunctionFacts = FactsOf<typeof functionFacts>

/** A function that threw, in the latest time in which many of its calls failed. */
const failure = record({
  name: text,
  calls: number,
  failed: number,
  /** Calls after the last failure. */
  calls_since: number,
  /** Who called it, as far as that is counted, and for how many of these it fails. */
  callers: number,
  callers_failed: number,
  /** The last one, in one line. */
  error: text,
  /** The function that it called, and whose failure it passes on. */
  because: optional(text),
  /** The lower share of failures that counts while the function is already reported. */
  share_min: optional(number),
  since: time,
  last_at: time,
})
export type FailureFacts = FactsOf<typeof failure>

/** A function whose calls were quick, and now none ends. */
const hanging = record({
  name: text,
  /** That are open. */
  calls: number,
  /** Since when the oldest of them has been. */
  since: time,
  /** How long nearly all calls took before, ms. */
  usual_ms: number,
  /** Calls end again; those from before that may time out until then. Absent: none ends. */
  over_until: optional(time),
})
export type HangingFacts = FactsOf<typeof hanging>

/** `expires_at`: of the one in the chain that ends first. */
const certificate = record({ file: text, expires_at: time })
export type CertificateFacts = FactsOf<typeof certificate>

/** What has the largest part in a figure. */
const contributor = record({
  /** Absent: it is what `system` says. */
  function: optional(text),
  /** `queue`: messages that became dead letters. */
  system: optional(text),
  /** When it was seen last. */
  last_at: time,
  /** The same of the last times. Absent: not known. */
  seen_at: optional(listOf(time)),
  /** Where no function has half of it: the parts of the largest ones, of 1. */
  shares: optional(listOf(record({ function: text, share: number }))),
})
export type ContributorFacts = FactsOf<typeof contributor>

/** A figure of a cluster that is beyond one of its limits, as this node measures it. */
const alert = record({
  alert_id: text,
  severity: text,
  metric: text,
  cluster_id: text,
  /** Where it is about a node. */
  node_id: optional(orNull(text)),
  /** Somebody has taken note of it. Only the node itself still counts it then. */
  acknowledged: optional(record({ at: time, by: text, note: optional(text) })),
  current_value: number,
  threshold_value: number,
  /** One sentence without its end. It names the contributor. */
  message: text,
  /** Absent: not known. */
  contributor: optional(contributor),
  since: time,
})
export type AlertFacts = FactsOf<typeof alert>

const nodeFacts = record({
  node_id: text,
  cluster_id: text,
  instance_id: text,
  /** Of the software. */
  version: text,
  uptime_seconds: number,
  /** By the node's own clock at the moment of these facts. */
  wall_clock: time,
  monitoring_url: orNull(text),
  settings,
  process: processFacts,
  peers: listOf(peer),
  routes,
  /** Null: the node keeps no registry of keys. */
  keys: orNull(keys),
  /** The latest first. */
  refusals: listOf(refusal),
  slow_consumers: listOf(slowConsumer),
  functions: listOf(functionFacts),
  /** Functions of it that threw lately. Absent: not reported. */
  failures: optional(listOf(failure)),
  /** Functions of it whose calls have stopped ending. Absent: not reported. */
  hanging: optional(listOf(hanging)),
  /**
   * Members of failure detection, this node included, and how many of them it found dead. Absent:
   * not reported.
   */
  members: optional(record({ total: number, failed: number })),
  /**
   * Certificates that the node shows to clients and other nodes. Absent: it has none, or reports
   * none.
   */
  certificates: optional(listOf(certificate)),
  /** Other nodes that have its name, and since when. Absent: there are none. */
  namesakes: optional(
    record({
      name: text,
      nodes: listOf(text),
      since: time,
      /**
       * When one of them last gave a sign of life, while this node ran. Absent: none did, or it is
       * not reported.
       */
      answered_at: optional(time),
    }),
  ),
  /**
   * Nodes by their release where there are several, and since when. Only one node of the fabric
   * reports it. Absent: all have the same, or another node reports it.
   */
  releases: optional(record({ nodes: mapOf(listOf(text)), since: time })),
  /** Unacknowledged alerts. Absent: not reported. */
  alerts: optional(listOf(alert)),
})
export type NodeFacts = FactsOf<typeof nodeFacts>

/** @param ofSystems what the facts of systems look like */
export function shapedFacts(
  value: unknown,
  ofSystems: readonly FactsCheck[] = [],
): { readonly facts: NodeFacts } | { readonly missing: string } {
  const wrong = [nodeFacts, ...ofSystems]
    .map((check) => check(value))
    .find((found) => found !== undefined)
  return wrong === undefined ? { facts: value as NodeFacts } : { missing: wrong.replace(/^\./, '') }
}

/** A node whose facts could not be had. */
export interface UnreachableNode {
  /** Null when only its monitoring URL is known. */
  readonly node_id: string | null
  readonly monitoring_url: string
  /**
   * `refused`: nothing listens there. `timeout`: no connection came about in time. `silent`: there
   * was one, and no answer over it. `bad_answer`: one that is not a node's.
   */
  readonly reason: 'refused' | 'timeout' | 'silent' | 'bad_answer'
  readonly error: string
}
