/**
 * The reasons for which a node refuses, filters or withdraws something, each with the setting or
 * action behind it. The place that decides states a {@link Decision}. The doctor, `explain` and a
 * failed call's trace all take their words from here, so none of them works the reason out again.
 */
import type { FindingCode } from './finding.ts'

export interface Decision {
  readonly reason: string
  /** The node that has decided. */
  readonly node: string
  /** The cluster that it keeps out, if the reason concerns one. */
  readonly cluster?: string | undefined
  /** Set if an operator's action has replaced the setting, such as `node route-policy`. */
  readonly action?: string | undefined
}

interface RefusalReason {
  /** The problem that it is if it hits work or a link. */
  readonly code: FindingCode | 'limit_near'
  /** The setting that decides. A reason without one is an action or a fixed limit. */
  readonly setting?: string
  /** Continues a sentence about the deciding node after a colon. */
  readonly cause: string
  /** `{setting}`, `{node}` and `{cluster}` stand for the members of the decision. */
  readonly remedy: string
}

const FEDERATION = 'federation_config'
const SECURITY = `${FEDERATION}.security_policy`
const OR_CLUSTER_ID = 'If both nodes belong to one cluster, give them the same cluster_id instead.'
const THEN_RELOAD = 'then SIGHUP'

const ROUTE_POLICY = {
  code: 'policy_blocks_route',
  setting: 'fabric_route_policy',
  cause: 'its route policy rejects the route',
  remedy: `Allow the route to {cluster} in {setting} of {node} (allowed_destinations, allowed_advertisers, tags, max_hops), ${THEN_RELOAD}.`,
} as const satisfies RefusalReason

const CLUSTER_NOT_ALLOWED = {
  code: 'policy_blocks_function',
  setting: `${FEDERATION}.allowed_foreign_cluster_ids`,
  cause: 'it does not allow {cluster}',
  remedy: 'Add {cluster} to {setting} of {node}, or build a bridge to it.',
} as const satisfies RefusalReason

const NOT_RELAYED = {
  code: 'publication_refused',
  setting: 'fabric_routing_enabled',
  cause: 'its routing is switched off, so it passes nothing on to other nodes',
  remedy: 'Switch on {setting} of {node}.',
} as const satisfies RefusalReason

const REASONS = {
  // A node refuses these requests, and keeps such functions out of its catalog.
  function_blocked: {
    code: 'policy_blocks_function',
    setting: `${SECURITY}.blocked_functions_cross_federation`,
    cause: 'its rules block the function between clusters',
    remedy: 'Take the function out of {setting} of {node}, or stop calling it across clusters.',
  },
  function_not_allowed: {
    code: 'policy_blocks_function',
    setting: `${SECURITY}.allowed_functions_cross_federation`,
    cause: 'its rules do not list the function for use between clusters',
    remedy: 'Add the function to {setting} of {node}, or stop calling it across clusters.',
  },
  rate_limited: {
    code: 'policy_blocks_function',
    setting: `${SECURITY}.max_cross_federation_requests_per_minute`,
    cause: '{cluster} sends too many requests in a minute',
    remedy: 'Raise {setting} of {node}, or have the other cluster call less often.',
  },
  cluster_not_admitted: CLUSTER_NOT_ALLOWED,
  cluster_not_allowed: CLUSTER_NOT_ALLOWED,
  cluster_isolated: {
    ...CLUSTER_NOT_ALLOWED,
    setting: `${FEDERATION}.federation_mode`,
    cause: 'it allows no other cluster',
    remedy: `Set {setting} of {node} to explicit_bridging, and add {cluster} to its allowed_foreign_cluster_ids.`,
  },
  namespace_denied: {
    code: 'policy_blocks_function',
    setting: 'discovery_policy_rules',
    cause: 'its namespace rules block that name',
    remedy:
      'Add the cluster that offers it to the owners of its rule in {setting} of {node}. If no rule covers it, add one or set discovery_policy_default_allow.',
  },
  drained: {
    code: 'function_gone',
    cause: 'it is drained, and no other node qualifies',
    remedy:
      'An operator has taken {node} out of service with mpreg act node drain. Run mpreg act node undrain {node}, or offer its work on another node.',
  },
  detached: {
    code: 'node_detached',
    cause: 'it is detached, so it has no links to other nodes',
    remedy:
      'An operator has run mpreg act node detach. To end that, run mpreg act node attach against {node} itself.',
  },
  queues_off: {
    code: 'queue_away',
    setting: 'enable_default_queue',
    cause: 'it had that queue, and now runs without queues',
    remedy: 'Switch on {setting} of {node}, or declare the queue on another node.',
  },
  queue_withdrawn: {
    code: 'queue_away',
    cause: 'it runs, but no longer has that queue',
    remedy:
      'Declare the queue again, or stop sending to it. The audit log of {node} says whether an operator has run mpreg act queue delete.',
  },
  too_many_requests: {
    code: 'limit_near',
    setting: 'rpc_requests_per_connection_max',
    cause: 'too many requests of one other node are in flight',
    remedy: 'Make fewer such calls at a time, or raise {setting} of {node}.',
  },
  message_too_large: {
    code: 'message_too_large',
    setting: 'peer_message_bytes_max',
    cause: 'the messages exceed its limit for links',
    remedy: 'Send smaller messages, or raise {setting} of {node}.',
  },
  too_large_for_queue: {
    code: 'message_too_large',
    setting: 'client_message_bytes_max and peer_message_bytes_max',
    cause: 'the messages are too large to leave it again',
    remedy: 'Send a reference to the data, or raise both {setting} of {node}.',
  },
  right_missing: {
    code: 'policy_blocks_function',
    setting: 'token_rights',
    cause: "the caller's token lacks the right",
    remedy:
      'If that token is meant to make these calls, add the function to its list "call" in {setting} of {node}. Otherwise stop its caller.',
  },
  not_relayed: NOT_RELAYED,
  sends_not_relayed: { ...NOT_RELAYED, code: 'queue_away' },
  topic_refused: {
    code: 'publication_refused',
    cause: 'a rule forbids it',
    remedy:
      'Publish on another topic, or change the rule that rejects it (token_rights, pubsub_reserved_topics_protected, or a publish hook).',
  },

  // A node refuses these links.
  strict_isolation: {
    code: 'policy_blocks_peer',
    setting: `${FEDERATION}.federation_mode`,
    cause: 'its federation mode is strict_isolation',
    remedy: `If the two clusters belong together, set {setting} of {node} to explicit_bridging, with a bridge to {cluster} or with it in allowed_foreign_cluster_ids. ${OR_CLUSTER_ID}`,
  },
  cluster_not_listed: {
    code: 'policy_blocks_peer',
    setting: `${FEDERATION}.allowed_foreign_cluster_ids`,
    cause: 'it has no bridge to that cluster, and does not list it',
    remedy: `If the two clusters belong together, add {cluster} to {setting} or explicit_bridges of {node}. ${OR_CLUSTER_ID}`,
  },
  bridge_lists_other_nodes: {
    code: 'policy_blocks_peer',
    setting: `${FEDERATION}.explicit_bridges`,
    cause: 'its bridge to that cluster lists only other nodes',
    remedy: 'Add the node to allowed_remote_nodes of that bridge, in {setting} of {node}.',
  },
  tls_required: {
    code: 'policy_blocks_peer',
    setting: `${SECURITY}.require_encrypted_connections`,
    cause: 'their links have no TLS',
    remedy: 'Link the clusters over wss or tcps, or switch off {setting} of {node}.',
  },
  certificate_required: {
    code: 'policy_blocks_peer',
    setting: `${SECURITY}.require_mutual_authentication`,
    cause: 'they show no certificate',
    remedy: 'Give the nodes of {cluster} certificates and TLS, or switch off {setting} of {node}.',
  },
  too_many_connections: {
    code: 'peer_refused',
    setting: `${SECURITY}.connection_rate_limit_per_cluster`,
    cause: 'its cluster connects too often in a minute',
    remedy: 'Raise {setting} of {node}, or find out why that cluster reconnects so often.',
  },
  own_id_in_use: {
    code: 'peer_refused',
    cause: 'it has the same node id',
    remedy: 'Give one of the two nodes another address, because both have the same node id.',
  },
  identity_required: {
    code: 'peer_refused',
    cause: 'it shows no credential',
    remedy:
      'Give the node that dials a credential (peer_auth_token, peer_api_key or a client certificate). {node} demands one because of its peer_auth_tokens, peer_api_keys or tls_require_client_cert.',
  },
  identity_in_use: {
    code: 'peer_refused',
    cause: 'another node uses its credential',
    remedy: 'Give each node a credential of its own.',
  },
  invalid_id: {
    code: 'peer_refused',
    cause: 'its node id or cluster id is not valid',
    remedy:
      'Correct cluster_id or the address of the node that dials: an id must not be empty or too long, and must not contain spaces.',
  },
  outdated_release: {
    code: 'peer_refused',
    cause: 'it runs a release of mpreg before 0.8.0',
    remedy: 'Upgrade all nodes to 0.8.0 first, and only then to a later release.',
  },
  too_many_peers: {
    code: 'peer_refused',
    cause: 'there are as many links as there may be',
    remedy: 'Spread the nodes over more clusters: this node has reached its limit of links.',
  },

  // These keep a node's functions, queues and subscriptions from other nodes.
  catalog_too_large: {
    code: 'message_too_large',
    setting: 'peer_message_bytes_max',
    cause: 'they exceed the limit that {node} sets for its links',
    remedy: 'Raise {setting} of {node}.',
  },
  catalog_expired: {
    code: 'function_gone',
    setting: 'fabric_catalog_ttl_seconds',
    cause: 'those of {node} expire before its heartbeats arrive',
    remedy: 'Raise {setting} of {node}. The default is 120.',
  },

  // A node refuses, keeps back or lacks these routes.
  policy: ROUTE_POLICY,
  policy_metrics: ROUTE_POLICY,
  neighbor_policy: { ...ROUTE_POLICY, setting: 'fabric_route_neighbor_policies' },
  held_down: {
    code: 'route_suppressed',
    setting: 'fabric_route_stability',
    cause: 'it has lost the route to {cluster}, and holds it down',
    remedy: `The route returns when the hold-down ends. To shorten that, lower hold_down_seconds in {setting} of {node}, and restart it.`,
  },
  suppressed: {
    code: 'route_suppressed',
    setting: 'fabric_route_stability',
    cause: 'it has lost the route to {cluster} too often, and suppresses it',
    remedy:
      'Find out why the nodes of {cluster}, or the links to them, come and go. The route returns when the suppression ends, as flap_threshold and suppression_window_seconds in {setting} of {node} say.',
  },
  link_state_off: {
    code: 'cluster_unreachable',
    setting: 'fabric_link_state_mode',
    cause: 'it takes no part in link-state routing',
    remedy: 'Set {setting} of {node} to prefer, or do so on the node that has it set to only.',
  },
  foreign_area: {
    code: 'link_state_areas_differ',
    setting: 'fabric_link_state_area',
    cause: 'it ignores the link-state updates of {cluster}, which are for another area',
    remedy:
      'Give {node} the same {setting} as {cluster}, or let it join both areas with fabric_link_state_area_policy.',
  },
  link_not_advertised: {
    code: 'link_state_areas_differ',
    setting: 'fabric_link_state_area_policy',
    cause: 'it leaves its link to {cluster} out of its link-state updates',
    remedy: 'Assign {cluster} to one of the areas in {setting} of {node}.',
  },
  link_state_expired: {
    code: 'cluster_unreachable',
    setting: 'fabric_link_state_ttl_seconds',
    cause: 'link-state updates expire before the next one arrives',
    remedy:
      'Set {setting} of {node} to at least three times its fabric_link_state_announce_interval_seconds.',
  },
  answer_out_of_hops: {
    code: 'hop_budget_exhausted',
    setting: 'fabric_routing_max_hops',
    cause: 'its answers run out of hops on their way back',
    remedy: 'Raise {setting} of {node}, or add a bridge that shortens the route.',
  },
} as const satisfies Readonly<Record<string, RefusalReason>>

export type RefusalReasonName = keyof typeof REASONS

export interface DecisionWords extends Pick<RefusalReason, 'cause' | 'code' | 'remedy'> {
  readonly setting: string | undefined
}

/** Returns undefined for a reason that is ordinary, or that only a later release knows. */
export function decisionWords(decision: Decision): DecisionWords | undefined {
  const { cluster, node, reason } = decision
  if (!Object.hasOwn(REASONS, reason)) return undefined
  const { cause, code, remedy, setting }: RefusalReason = REASONS[reason as RefusalReasonName]
  const words: Readonly<Record<string, string | undefined>> = {
    setting,
    node,
    cluster: cluster === undefined ? 'that cluster' : `cluster ${cluster}`,
  }
  const filled = (text: string): string =>
    text.replace(/\{(setting|node|cluster)\}/g, (_, name: string) => words[name] ?? '')
  return { code, setting, cause: filled(cause), remedy: withUndo(filled(remedy), decision) }
}

/** The setting may have had the same effect before an action replaced it, so both are named. */
export function withUndo(
  remedy: string,
  { action, node }: Pick<Decision, 'action' | 'node'>,
): string {
  if (!action) return remedy
  return `An operator has set this with mpreg act ${action}. Undo that action on ${node}, whose audit log lists it. If that is not enough: ${remedy}`
}

export function settingOf(reason: string): string | undefined {
  return decisionWords({ reason, node: '' })?.setting
}

/** A node that is cut off cannot tell the others why, so only its own doctor knows. */
export function askAbsentNode(node: string): string {
  return `If it runs, mpreg doctor --url ${node} says why it is not heard.`
}
