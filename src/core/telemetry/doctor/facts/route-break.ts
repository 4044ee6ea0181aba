/** The place at which a route to another cluster ends, and the words that describe it. */
import {
  askAbsentNode,
  decisionWords,
  type RefusalReasonName,
  withUndo,
} from '../refusal-reasons.ts'
import { type FactsOf, factsOf } from './facts-shape.ts'

const { flag, optional, record, text, word } = factsOf

const HOP_REASONS = [
  'stopped',
  'down',
  'unlinked',
  'link_refused',
  'silent',
  'expired',
  'not_exported',
  'withdrawn',
  'filtered',
  'unsigned',
  'refused',
  'out_of_hops',
  'not_allowed',
  'routing_off',
  'unseen',
  'no_route',
] as const
type HopReason = (typeof HOP_REASONS)[number]

const place = {
  /** The node at fault. If the cause is unknown, it is the node at which the view ends. */
  node_id: text,
  cluster_id: text,
  /** The other end of the link over which the route does not get. */
  peer: optional(record({ node_id: text, cluster_id: text })),
  /** The setting, the cluster or the numbers that the sentence for the reason needs. */
  detail: optional(text),
  /** Set if an operator's action has replaced the setting that decides. */
  action: optional(text),
  /** Set if the node allows no other cluster at all. */
  is_isolated: optional(flag),
  /** Set if the walk has ended only because its own time was up. */
  is_out_of_time: optional(flag),
}

export const routeBreak = record({ reason: word<HopReason | RefusalReasonName>(), ...place })
export type RouteBreak = FactsOf<typeof routeBreak>

/** Programs read the facts of a node, so their `reason` has a closed set of values. */
export const reportedBreak = record({
  reason: word<HopReason>(),
  /** The reason of a node's decision that has ended the route. `reason` is then `no_route`. */
  decision: optional(text),
  ...place,
})
type ReportedBreak = FactsOf<typeof reportedBreak>

export function toReportedBreak(end: RouteBreak): ReportedBreak {
  const reason = HOP_REASONS.find((one) => one === end.reason)
  return reason ? { ...end, reason } : { ...end, reason: 'no_route', decision: end.reason }
}

export function fromReportedBreak({ decision, ...end }: ReportedBreak): RouteBreak {
  return { ...end, reason: (decision as RefusalReasonName | undefined) ?? end.reason }
}

/** Returns whether a node on the way has gone, so that nothing behind it is heard any more. */
export function isHopLost({ reason }: RouteBreak): boolean {
  return (
    reason === 'stopped' || reason === 'down' || reason === 'unlinked' || reason === 'link_refused'
  )
}

/** Returns whether a node on the way also keeps the function out of its catalog and its gossip. */
export function isKeptOut({ reason }: RouteBreak): boolean {
  return KEEPING_OUT.includes(reason)
}

const KEEPING_OUT: readonly RouteBreak['reason'][] = [
  'not_allowed',
  'function_blocked',
  'function_not_allowed',
]

/** Returns whether the walk has ended without finding a cause. */
export function isCauseUnknown({ reason }: RouteBreak): boolean {
  return reason === 'unseen' || reason === 'no_route'
}

/** Returns a clause that names the cause, and a sentence that says what to do. */
export function routeBreakWords(end: RouteBreak, target: string): RouteBreakWords {
  const { action, cluster_id: cluster, detail, node_id: node } = end
  const reason = end.is_isolated ? 'cluster_isolated' : end.reason
  const decided = decisionWords({ reason, node, action, cluster: detail ?? target })
  if (decided !== undefined)
    return { ...decided, cause: `at node ${node} of cluster ${cluster}, ${decided.cause}` }
  if (end.is_out_of_time)
    return {
      cause: `the time was up before node ${node} had answered, which says nothing about the route`,
      remedy: `Allow it more time, as in mpreg explain route ${target} --timeout 30.`,
    }
  const words = hopWords(end, target)
  return { ...words, remedy: withUndo(words.remedy, { action, node }) }
}

interface RouteBreakWords {
  readonly cause: string
  readonly remedy: string
}

/** These reasons concern one link of the route, and so name both of its ends. */
function hopWords(
  { cluster_id: cluster, detail = '', node_id: id, peer, reason }: RouteBreak,
  target: string,
): RouteBreakWords {
  const node = `node ${id} of cluster ${cluster}`
  const next = `${node}, the next hop after ${peer?.node_id},`
  switch (reason) {
    case 'stopped':
      return {
        cause: `${next} was stopped`,
        remedy: `Start ${id} again, or add a bridge that reaches ${target} without it. ${askAbsentNode(id)}`,
      }
    case 'down':
      return {
        cause: `${next} is down or cut off`,
        remedy: `Check the process of ${id}, its machine, and the network to it.`,
      }
    case 'unlinked':
      return {
        cause: `${next} is no longer linked to it`,
        remedy: `Check that ${id} runs, and that it and ${peer?.node_id} can dial each other.`,
      }
    case 'link_refused':
      return {
        cause: `${next} runs, but their link is refused: ${detail.replace(/\.$/, '')}`,
        remedy: `Correct the setting behind this refusal on ${id} or ${peer?.node_id}, such as federation_config, cluster_id, a credential or a certificate.`,
      }
    case 'silent':
      return {
        cause: `${next} does not answer`,
        remedy: `Check whether the process of ${id} is frozen, and check the network to it.`,
      }
    case 'expired':
      return {
        cause: `the route expires between announcements, because on ${node} ${detail}`,
        remedy: `Set fabric_route_ttl_seconds on ${id} to at least three times the fabric_route_announce_interval_seconds of cluster ${target}. Do the same on other nodes with that value.`,
      }
    case 'not_exported':
      return {
        cause: `${node} has the route, but its ${detail} keeps it from cluster ${peer?.cluster_id}`,
        remedy: `Allow the route to ${target} in ${detail} of ${id}, then SIGHUP.`,
      }
    case 'withdrawn':
      return {
        cause: `an operator has withdrawn the route on ${node}`,
        remedy: `Undo the action node withdraw-routes on ${id}, which is listed in its audit log.`,
      }
    case 'filtered':
      return {
        cause: `the ${detail} of ${node} rejects the route that cluster ${peer?.cluster_id} offers`,
        remedy: `Allow the route to ${target} in ${detail} of ${id}, then SIGHUP.`,
      }
    case 'unsigned':
      return {
        cause: `${node} rejects the route that cluster ${peer?.cluster_id} offers, because it has no valid signature`,
        remedy: `Have ${peer?.cluster_id} sign its routes (fabric_route_signer), and give ${id} its public key (fabric_route_key_registry). Otherwise let fabric_route_security_config of ${id} accept unsigned routes.`,
      }
    case 'refused':
      return {
        cause: `${node} rejects the route that cluster ${peer?.cluster_id} offers (${detail})`,
        remedy: `Run mpreg monitor route-trace against ${id}, and read its dampened and refused_announcements.`,
      }
    case 'out_of_hops':
      return {
        cause: `the route is too long for ${node}, whose fabric_routing_max_hops is ${detail}`,
        remedy: `Raise fabric_routing_max_hops on ${id}, or add a bridge that shortens the route.`,
      }
    case 'not_allowed':
      return {
        cause: `${node} does not allow cluster ${detail}`,
        remedy: `Add ${detail} to federation_config.allowed_foreign_cluster_ids of ${id}.`,
      }
    case 'routing_off':
      return {
        cause: `routing is switched off on ${node}`,
        remedy: `Switch on fabric_routing_enabled on ${id}.`,
      }
    case 'unseen':
      return {
        cause: `the route could be followed only as far as ${node}, ${detail}`,
        remedy:
          cluster === target
            ? `Node ${id} is in the destination. If calls fail, check that it allows the caller's cluster and has a route back.`
            : `Run mpreg monitor route-trace against ${id} to see how the route goes on.`,
      }
    // A later release may also report a reason that this one does not know.
    default:
      return {
        cause: `${node} has no usable route, and no neighbour offers it one`,
        remedy: `Check that ${target} runs, and that a bridge links it to a cluster that ${id} reaches.`,
      }
  }
}
