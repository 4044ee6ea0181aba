/** The interfaces that call forwarding needs from the node that sends, relays or runs a call. */
import type { Tracer } from '../../base/index.ts'
import type { WorkOrigins } from '../../telemetry/index.ts'
import type { OutboundFrame, SizeLimit } from '../../wire/index.ts'
import type { Executor } from '../execution/executor.ts'
import type { Registry } from '../functions/registry.ts'
import type { CallerTrust } from './caller-names.ts'
import type { HeaderPlace } from './headers.ts'
import type { Placements } from './placement.ts'
import type { Plan, PlanRequest } from './plan.ts'
import type { TenantProofs } from './tenant-metadata.ts'

export interface ForwarderParts {
  /** This node's identity, as it appears in the headers of its messages. */
  readonly place: HeaderPlace
  readonly links: ForwarderLinks
  readonly routes: CallRoutes
  readonly placements: Pick<Placements, 'next' | 'sent'>
  readonly executor: Pick<Executor, 'executeCommand' | 'isStopping'>
  readonly registry: Pick<Registry, 'find'>
  readonly admission: CallAdmission
  readonly observer: CallObserver
}

/** The operations on links to other nodes that calls need. */
export interface ForwarderLinks {
  isConnected(nodeId: string): boolean
  send(nodeId: string, frame: OutboundFrame): boolean
  has(nodeId: string, extension: 'roles/1' | 'bundles/1'): boolean
  /** Returns the size in bytes that a frame to the node should not exceed. */
  frameBytesMax(nodeId: string): number
  /** Returns that size with the node that sets it, if a setting does. */
  sizeLimit?(nodeId: string): SizeLimit | undefined
}

/** Routing of calls to nodes that this node has no link to. */
export interface CallRoutes {
  /**
   * False if the operator has disabled routing, so that calls are neither sent through other nodes
   * nor relayed for them.
   */
  readonly isRoutingEnabled: boolean
  /**
   * Returns a neighbour that may have a link to the node and is not in `visited`, or undefined if
   * there is none.
   */
  nextHop(nodeId: string, visited: readonly string[]): string | undefined
  /**
   * Returns a neighbour to route through immediately, because dialing the node has just failed.
   * Returns undefined if the node should be dialed.
   */
  detour(nodeId: string): string | undefined
  /** Plans the next hop of a message for another cluster. */
  plan(request: PlanRequest): Plan
  /**
   * Opens a link for a call or an answer, unless dialing the node failed recently and another route
   * exists.
   */
  connect(nodeId: string, context: 'rpc_remote_execute' | 'rpc_response_reply_to'): Promise<boolean>
  /** Opens a link, however long that takes. */
  dial(nodeId: string): Promise<boolean>
  /**
   * Returns whether a node is a hub. A hub looks for the function itself, in any cluster unless the
   * caller names one. If this method is absent, no node is a hub.
   */
  isHub?(nodeId: string): boolean
}

/** Decides whose calls are served, and which claims about their callers are trusted. */
export interface CallAdmission {
  /** Returns whether requests may be relayed to a cluster. */
  allowsCluster(clusterId: string): boolean
  /**
   * Returns why a request from a cluster is refused, or undefined if it may be served or relayed.
   */
  requestRefusal(sourceCluster: string | null, command: string): string | undefined
  /**
   * Proves a caller's tenant to other nodes. If it is undefined, a tenant's requests stay on the
   * node that verified the tenant.
   */
  readonly tenants?: TenantProofs | undefined
  /** Decides which caller names are trusted. If it is undefined, no caller has a name. */
  readonly callerTrust?: CallerTrust | undefined
}

/** Observes the outcomes of calls between nodes. */
export interface CallObserver {
  readonly tracer?: Tracer | undefined
  /** Undefined if the node does not measure its work. */
  readonly origins?: WorkOrigins | undefined
  /** Called with the outcome of each call that was sent. */
  onOutcome?: ((outcome: CallOutcome) => void) | undefined
  /** Called when another node refuses a call because of its operator's rules. */
  onRefused?: ((refused: RefusedCall) => void) | undefined
  /** Called when this node refuses a call because too many of that neighbour are in flight. */
  onFull?: ((fun: string) => void) | undefined
  /** Called when the request or the answer of a call is too large for a link. */
  onTooLarge?: ((fun: string, limit: SizeLimit) => void) | undefined
  /** Called when a call has found no path, or has got no answer. */
  onUnrouted?: ((lost: LostCall) => void) | undefined
  /** Called when a call to another cluster has succeeded. */
  onRouted?: ((fun: string, cluster: string) => void) | undefined
}

export interface RefusedCall {
  readonly fun: string
  /** The node that should have run the call. */
  readonly target: string
  readonly reason: string
  /** The node that refused the call: either the target or an intermediate node. */
  readonly by: string
}

export interface CallOutcome {
  /** The id of the client request that this call is part of. */
  readonly requestId: string
  /** The name of the function that was called. */
  readonly fun: string
  /** The neighbour that the call was sent to. */
  readonly hop: string
  readonly target: string
  readonly cluster: string
  /**
   * The number of nodes on the answer's path, including the target. It is undefined if there was no
   * answer.
   */
  readonly hopCount: number | undefined
  readonly durationMs: number
  /** Why no answer arrived. It is undefined if one did, even an answer that reports a failure. */
  readonly error: Error | undefined
}

/** Counters for how a node handled the calls of other nodes. */
export class ForwarderCounts {
  requests_executed = 0
  requests_refused = 0
  requests_duplicate = 0
  relayed = 0
  loops = 0
  hop_budget_exhausted = 0
  replies_undeliverable = 0
  malformed = 0
  late_answers = 0
}

/**
 * Returns the next hop towards a node, which is the node itself if it is linked. Returns undefined
 * if there is no route, or if the target is this node.
 */
export function hopTo(
  { links, place, routes }: ForwarderParts,
  target: string,
  visited: readonly string[],
): string | undefined {
  if (target === '' || target === place.nodeId) return undefined
  return links.isConnected(target) && !visited.includes(target)
    ? target
    : routes.nextHop(target, visited)
}

export interface LostCall {
  readonly fun: string
  readonly cluster: string
  /** The node that has the function. */
  readonly target: string
  /** Set if the call has timed out, which its function may have caused too. */
  readonly isUnanswered: boolean
}
