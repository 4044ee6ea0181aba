/**
 * The facts that a node measures and reports to the doctor: everything a diagnosis needs and
 * nothing else. The node's systems add their own facts.
 *
 * Each node has only a partial view. Comparing the facts of several nodes shows what none can know
 * alone: whose clock is wrong, which end of a link is at fault, and whether a node is unreachable
 * for all peers or only for one.
 *
 *     const facts = shapedFacts(body.diagnosis)
 *     if ('missing' in facts) …   // 'peers[2].dial.failures'
 */
import type { Refusal, RefusalKind } from '../../refusals.ts'
import { type FactsCheck, type FactsOf, factsOf } from './facts-shape.ts'
import { reportedBreak } from './route-break.ts'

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

/** The settings that findings may refer to. */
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
  peer_message_bytes_max: optional(number),
  /** The settings whose values an operator's action has replaced since the start. */
  replaced: optional(listOf(record({ setting: text, action: text }))),
  is_detached: optional(flag),
})

const stall = record({
  /** When the stall ended, in Unix seconds. */
  at: time,
  ms: number,
  /** How much of the stall the process spent runnable but waiting for a CPU. Absent if unknown. */
  cpu_wait_ms: optional(number),
  /** The part of that wait in which the process's other threads had the processors. */
  own_threads_ms: optional(number),
  /** The processor time of all threads of the process during the stall. Absent if unknown. */
  cpu_ms: optional(number),
  /** Set if the process was computing, and had not yet served any work of the application. */
  is_before_work: optional(flag),
  /** The pauses of garbage collection during the stall. Absent if they were short or unknown. */
  garbage_collection: optional(record({ total_ms: number, forced_ms: number })),
  /** The functions that ran during the stall, the most likely cause first. Absent if unknown. */
  functions: optional(listOf(text)),
})
export type Stall = FactsOf<typeof stall>

const processFacts = record({
  /**
   * CPU usage since the previous query, as a percentage of one core. Null if it is not measured.
   */
  cpu_percent: orNull(number),
  rss_bytes: orNull(number),
  /** The heap in use after the last full garbage collection. Absent if unknown. */
  heap_kept_bytes: optional(number),
  /** The heap size at which the process crashes. */
  heap_limit_bytes: optional(number),
  /**
   * Time until the heap limit is reached at the current growth rate. Null if the heap is not
   * growing.
   */
  heap_left_seconds: optional(orNull(number)),
  /** How late timers ran during the last minute. Null before the first measurement. */
  loop_delay_p99_ms: orNull(number),
  loop_delay_max_ms: orNull(number),
  /** The most recent event loop stalls, oldest first. */
  stalls: listOf(stall),
  /** The runtime with its version, and the measurements that it lacks. Absent on Node.js. */
  runtime: optional(record({ name: text, unmeasured: listOf(text) })),
})
export type ProcessFacts = FactsOf<typeof processFacts>

/**
 * How an address responds. `refused` means that the host is up but nothing listens on the port.
 * `silent` means that connections are accepted but no data arrives. `unanswered` means that the
 * host is down or there is no route to it.
 */
export type AddressState = 'refused' | 'silent' | 'unanswered'

export type PeerLiveness = 'alive' | 'suspect' | 'failed' | 'left'

const link = record({
  /** Null while there is no link. */
  direction: orNull(word<'dialed' | 'accepted' | 'both'>()),
  connected_since: orNull(time),
  /**
   * Set while the linked node announces no protocol extensions, which identifies the Python
   * implementation.
   */
  is_python: optional(flag),
  /**
   * How often in the last 10 minutes the link to the same process dropped unexpectedly and was
   * re-established.
   */
  reconnects_10m: number,
  /**
   * When a new process linked after the previous one ended without a goodbye, in Unix seconds,
   * oldest first. Holds the last few times since the peer's last goodbye.
   */
  crash_restarts_at: listOf(time),
  /**
   * The last few times that a new process linked after a graceful shutdown, in Unix seconds, oldest
   * first.
   */
  goodbye_restarts_at: listOf(time),
  /**
   * The last few times that a process linked again after another process had replaced it, in Unix
   * seconds, oldest first.
   */
  returned_at: listOf(time),
  last_disconnect_at: orNull(time),
  last_disconnect_why: orNull(text),
  last_disconnect_reason: orNull(text),
  /** The WebSocket close code, if there was one. */
  last_disconnect_code: optional(number),
  rtt_ms: orNull(number),
})
export type PeerLinkFacts = FactsOf<typeof link>

/**
 * Why a dial failed. `tls_code` is the code with which TLS refused a certificate. With
 * `no_credential`, a replica has reached a node outside its database, and has no token to send.
 */
const dialFailure = record({
  code: word<AddressState | 'certificate' | 'credential' | 'no_credential' | 'no_descriptors'>(),
  tls_code: optional(text),
})
export type DialFailure = FactsOf<typeof dialFailure>

const dial = record({
  url: text,
  source: word<'seed' | 'directory' | 'lost' | 'found'>(),
  /** The dialling module's reason for dialling or not dialling the peer. */
  reason: text,
  /** The number of consecutive failed dials. */
  failures: number,
  successes_total: number,
  /** When the next dial is due, or null if none is scheduled. */
  next_at: orNull(time),
  /** When the last dial began, or null if there has been none. */
  last_at: orNull(time),
  /** The last dial error, or an empty string if there is none. */
  last_error: text,
  /** The code of that error. Absent if the error is inconclusive. */
  failure: optional(dialFailure),
})
export type PeerDialFacts = FactsOf<typeof dial>

/**
 * A function that was lost with a node. `refused` counts the calls that the reporting node has
 * refused since then.
 */
const lostFunction = record({ name: text, refused: number })
export type LostFunctionFacts = FactsOf<typeof lostFunction>

/**
 * What became unavailable with a lost node: the resources that only it had, as far as the reporting
 * node knows.
 */
const lost = record({
  /** The first few lost functions, most frequently called first. */
  functions: listOf(lostFunction),
  functions_count: number,
  queues: listOf(record({ name: text, cluster_id: text })),
  /** The lost node's region, if it differs from that of the reporting node. */
  region: optional(text),
  /** The lost services, by their DNS names. */
  services: listOf(text),
  /** Set if only failure detection knew the node, because it had not announced itself. */
  is_unannounced: optional(flag),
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
  /** Null if this node has no record of a link to the peer. */
  link: orNull(link),
  /** The peer's clock minus this node's; null until it has sent its time. */
  clock_offset_seconds: orNull(time),
  /** Whether the peer left gracefully. */
  departed: flag,
  /** Why either node has refused a new link since the last one ended. */
  refusal: optional(text),
  /** The peer's state according to failure detection, or null if it has none. */
  liveness: orNull(word<PeerLiveness>()),
  /** When the peer entered that state, or null if unknown. */
  liveness_since: orNull(time),
  suspected_since: orNull(time),
  /** When failure detection last heard from the peer. Null or absent if unknown. */
  last_seen_at: optional(orNull(time)),
  /** When the peer last announced itself to any node. Null or absent if unknown. */
  announced_at: optional(orNull(time)),
  /** Null if the peer is not a candidate for dialling. */
  dial: orNull(dial),
  /**
   * The result of probing the peer with an extra connection because its link is open but silent.
   * Absent if the link is not silent or the result is unknown.
   */
  address: optional(word<AddressState>()),
  /**
   * The resources of a peer that is down or suspected. Absent if the peer is up or nothing is
   * reported.
   */
  lost: optional(lost),
  /** Set if the peer has crashed, and a node with its name has then appeared at another address. */
  replaced: optional(record({ name: text, by: text, at: time })),
})
export type PeerFacts = FactsOf<typeof peer>

const destination = record({
  cluster_id: text,
  /** The number of the cluster's nodes in the catalog. */
  nodes: number,
  routes: number,
  /** Either `ok` or the reason why a message could not be forwarded. */
  plan_reason: text,
  /** If route planning failed, the path that could not be used. It may be empty. */
  planned_path: listOf(text),
  /**
   * The neighbours whose routes to the cluster are refused as unstable. Absent if there are none.
   */
  suppressed: optional(listOf(record({ advertiser: text, remaining_seconds: number }))),
})
export type DestinationFacts = FactsOf<typeof destination>

/** The result of walking a route on which messages found no path. */
const brokenRoute = record({
  cluster_id: text,
  /** The nodes that have answered on the way. */
  path: listOf(text),
  end: reportedBreak,
  /** The functions whose calls from this node have failed for that reason. */
  calls: listOf(record({ name: text, first_at: time, last_at: time, count: number })),
})
export type BrokenRouteFacts = FactsOf<typeof brokenRoute>

const routes = record({
  routes_active: number,
  /** The number of route messages rejected since startup, by reason. */
  rejection_reasons: counts,
  /** Every other cluster that this node knows, and how a message to it would be routed now. */
  destinations: listOf(destination),
  /** Absent if there are none. */
  broken: optional(listOf(brokenRoute)),
  /** The linked clusters that share no link-state area with this node. Absent if there are none. */
  foreign_areas: optional(
    listOf(record({ cluster_id: text, area: orNull(text), allowed_areas: listOf(text) })),
  ),
})
export type RouteFacts = FactsOf<typeof routes>

const routeKey = record({
  key_id: text,
  source: text,
  primary: flag,
  active: flag,
  /** Null if the key never expires. */
  expires_at: orNull(time),
})

const clusterKeys = record({
  cluster_id: text,
  /** `lapsed` means that the cluster had keys and all of them have expired. */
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
  latest_at: listOf(time),
  detail: text,
  particulars: optional(
    record({
      node: optional(text),
      name: optional(text),
      code: optional(text),
      cluster: optional(text),
      work: optional(text),
      version: optional(text),
      former_version: optional(text),
      former_node: optional(text),
    }),
  ),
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

/** A connection that has had a large send backlog for some time and is not catching up. */
const slowConsumer = record({
  remote: text,
  /** The name that the client gave itself. */
  program: optional(text),
  kind: word<'client' | 'peer'>(),
  /** The topics that the connection subscribes to. */
  topics: optional(listOf(text)),
  buffered_bytes: number,
  since: time,
})
export type SlowConsumerFacts = FactsOf<typeof slowConsumer>

const functionFacts = record({ name: text, function_id: text, version, resources: listOf(text) })
export type FunctionFacts = FactsOf<typeof functionFacts>

/**
 * A function that threw, described over the most recent period in which many of its calls failed.
 */
const failure = record({
  name: text,
  calls: number,
  failed: number,
  /** The number of calls since the last failure. */
  calls_since: number,
  /** The number of tracked callers and, below, how many of them see failures. */
  callers: number,
  callers_failed: number,
  /** The last error, as one line. */
  error: text,
  /** The function that it called and whose failure it propagates. */
  because: optional(text),
  /** A lower failure ratio that applies while the function is already reported as failing. */
  share_min: optional(number),
  since: time,
  last_at: time,
})
export type FailureFacts = FactsOf<typeof failure>

/** A route whose status does not say whether its requests fail. */
const uncheckedRoute = record({
  name: text,
  protocol: text,
  /** It is `not_instrumented`, `no_spans` or `unreadable`. */
  reason: text,
})
export type UncheckedRoute = FactsOf<typeof uncheckedRoute>

/** A function whose calls used to be fast and now do not complete. */
const hanging = record({
  name: text,
  /** The number of calls in progress. */
  calls: number,
  /** When the oldest of these calls started. */
  since: time,
  /** The time within which nearly all calls used to complete. */
  usual_ms: number,
  /**
   * Set once calls complete again. Calls that started earlier may still time out until this time.
   */
  over_until: optional(time),
  /**
   * Set while the function keeps hanging, also between two hangs. It counts all hangs and their
   * calls since the first. The fields above describe the latest, which lasted for `latest_ms`.
   */
  recurring: optional(
    record({ since: time, times: number, calls: number, latest_ms: number, is_now: flag }),
  ),
})
export type HangingFacts = FactsOf<typeof hanging>

/** A certificate file. `expires_at` is the earliest expiry in its chain. */
const certificate = record({ file: text, expires_at: time })
export type CertificateFacts = FactsOf<typeof certificate>

/** The largest contributor to a metric. */
const contributor = record({
  /** The contributing function. If it is absent, `system` names the contributor. */
  function: optional(text),
  /** How many calls of that function have failed. */
  failed: optional(number),
  /** Set if most of those calls have failed with an error of their own, and have lacked nothing. */
  is_own_error: optional(flag),
  /** Set if this node has refused most of those calls, so that they never ran. */
  is_refused: optional(flag),
  /** The queues with the most dead letters, and their shares of all failures, from 0 to 1. */
  queues: optional(listOf(record({ queue: text, share: number }))),
  /** The contributing system. `queue` stands for messages that were dead-lettered. */
  system: optional(text),
  /** Set if the function's latest failure came from this node's storage. */
  is_storage: optional(flag),
  /** The nodes that the function's latest failed call could not reach. */
  nodes: optional(listOf(text)),
  /** When the contributor was last seen. */
  last_at: time,
  /** The last few times that the contributor was seen. Absent if unknown. */
  seen_at: optional(listOf(time)),
  /**
   * The shares of the largest contributors, from 0 to 1. Set if no single function accounts for
   * half.
   */
  shares: optional(listOf(record({ function: text, share: number }))),
})
export type ContributorFacts = FactsOf<typeof contributor>

/** A cluster metric that is beyond one of its limits, as measured by this node. */
const alert = record({
  alert_id: text,
  severity: text,
  metric: text,
  cluster_id: text,
  /** Set if the alert is about a node. */
  node_id: optional(orNull(text)),
  /** Set if the alert was acknowledged. Only the node itself still counts such an alert. */
  acknowledged: optional(record({ at: time, by: text, note: optional(text) })),
  current_value: number,
  threshold_value: number,
  /** One sentence without a final full stop. It names the contributor. */
  message: text,
  /** Absent if the contributor is unknown. */
  contributor: optional(contributor),
  since: time,
})
export type AlertFacts = FactsOf<typeof alert>

const nodeFacts = record({
  node_id: text,
  cluster_id: text,
  instance_id: text,
  /** The software version. */
  version: text,
  uptime_seconds: number,
  /** The node's own clock at the time it collected these facts. */
  wall_clock: time,
  monitoring_url: orNull(text),
  settings,
  process: processFacts,
  peers: listOf(peer),
  routes,
  /** Null if the node has no key registry. */
  keys: orNull(keys),
  /** The node's refusals, newest first. */
  refusals: listOf(refusal),
  slow_consumers: listOf(slowConsumer),
  functions: listOf(functionFacts),
  /** The node's functions that threw recently. Absent if the node has no monitoring. */
  failures: optional(listOf(failure)),
  /** Set if `rpc_request_timeout_seconds` is below its default, with the calls that reached it. */
  short_deadline: optional(record({ seconds: number, functions: listOf(text) })),
  /** The routes that have lately given answers with an unknown outcome. */
  unchecked_routes: optional(listOf(uncheckedRoute)),
  /**
   * The node's functions whose calls no longer complete. Absent if the node does not watch them.
   */
  hanging: optional(listOf(hanging)),
  /**
   * The number of members known to failure detection, including this node, and how many are
   * considered dead.
   */
  members: record({ total: number, failed: number }),
  /**
   * The certificates that the node presents to clients and other nodes. Absent if it has none.
   */
  certificates: optional(listOf(certificate)),
  /**
   * Other nodes with the same name as this node, and when the conflict began. Absent if there are
   * none.
   */
  namesakes: optional(
    record({
      name: text,
      nodes: listOf(text),
      since: time,
      /**
       * When this node last heard from one of them. Absent if it has not since it started.
       */
      answered_at: optional(time),
    }),
  ),
  /**
   * The nodes grouped by release, and since when the releases have been mixed. Only one node of the
   * fabric reports this, and only if there are several releases.
   */
  releases: optional(record({ nodes: mapOf(listOf(text)), since: time })),
  /** Unacknowledged alerts. */
  alerts: listOf(alert),
})
export type NodeFacts = FactsOf<typeof nodeFacts>

/**
 * Validates a node's facts, and returns either the facts or the path of the first invalid field.
 * @param ofSystems The checks for the facts that systems add.
 */
export function shapedFacts(
  value: unknown,
  ofSystems: readonly FactsCheck[] = [],
): { readonly facts: NodeFacts } | { readonly missing: string } {
  const wrong = [nodeFacts, ...ofSystems]
    .map((check) => check(value))
    .find((found) => found !== undefined)
  return wrong === undefined ? { facts: value as NodeFacts } : { missing: wrong.replace(/^\./, '') }
}

/** A node whose facts could not be fetched. */
export interface UnreachableNode {
  /** Null when only its monitoring URL is known. */
  readonly node_id: string | null
  readonly monitoring_url: string
  /**
   * `refused` means that nothing listens at the address, and `timeout` that no connection was
   * established in time. `silent` means that the connection was accepted but no response arrived.
   * `bad_answer` means that the response was not valid node facts.
   */
  readonly reason: 'refused' | 'timeout' | 'silent' | 'bad_answer'
  readonly error: string
}
