/** What calls between nodes need of the node that they leave, cross or reach. */
import type { Tracer } from '../../base/index.ts'
import type { HeaderPlace, Plan, PlanRequest } from '../../fabric/index.ts'
import type { WorkOrigins } from '../../telemetry/index.ts'
import type { OutboundFrame } from '../../wire/index.ts'
import type { Executor } from '../execution/executor.ts'
import type { Registry } from '../functions/registry.ts'
import type { CallerTrust } from './caller-names.ts'
import type { Placements } from './placement.ts'
import type { TenantProofs } from './tenant-metadata.ts'

export interface ForwarderParts {
  /** This node, as the headers of its messages name it. */
  readonly place: HeaderPlace
  readonly links: ForwarderLinks
  readonly routes: CallRoutes
  readonly placements: Pick<Placements, 'next' | 'sent'>
  readonly executor: Pick<Executor, 'executeCommand' | 'isStopping'>
  readonly registry: Pick<Registry, 'find'>
  readonly admission: CallAdmission
  readonly observer: CallObserver
}

/** The links to other nodes, as calls use them. */
export interface ForwarderLinks {
  isConnected(nodeId: string): boolean
  send(nodeId: string, frame: OutboundFrame): boolean
  has(nodeId: string, extension: 'roles/1' | 'bundles/1'): boolean
  /** Size that a frame to the node should not exceed, bytes. */
  frameBytesMax(nodeId: string): number
}

/** How a call gets to a node without a link. */
export interface CallRoutes {
  /** False: the operator has disabled sending and passing on to other nodes. */
  readonly isRoutingEnabled: boolean
  /**
   * A neighbour that may have a link to the node, and is not in `visited`; undefined: there is
   * none.
   */
  nextHop(nodeId: string, visited: readonly string[]): string | undefined
  /**
   * A neighbour to use at once, because dialing the node failed just now; undefined: dial the node.
   */
  detour(nodeId: string): string | undefined
  /** The next step of a message for another cluster. */
  plan(request: PlanRequest): Plan
  /**
   * Makes a link for a call or an answer, unless there is another way and dialing the node failed
   * lately.
   */
  connect(nodeId: string, context: 'rpc_remote_execute' | 'rpc_response_reply_to'): Promise<boolean>
  /** Makes a link, however long that takes. */
  dial(nodeId: string): Promise<boolean>
  /**
   * Whether a node is a hub, which looks for the function itself, in any cluster unless the caller
   * names one. Absent: none is.
   */
  isHub?(nodeId: string): boolean
}

/** Whose calls are served, and what is believed of them. */
export interface CallAdmission {
  /** Whether requests are passed on to a cluster. */
  allowsCluster(clusterId: string): boolean
  /** Why a request of a cluster is refused; undefined when it is served or passed on. */
  requestRefusal(sourceCluster: string | null, command: string): string | undefined
  /** Undefined: the requests of a tenant stay on the node that verified it. */
  readonly tenants?: TenantProofs | undefined
  /** Undefined: no caller has a name. */
  readonly callerTrust?: CallerTrust | undefined
}

/** Who hears how calls went. */
export interface CallObserver {
  readonly tracer?: Tracer | undefined
  /** Undefined if the node does not measure its work. */
  readonly origins?: WorkOrigins | undefined
  /** Gets the outcome of each call that was sent. */
  onOutcome?: ((outcome: CallOutcome) => void) | undefined
  /** Called when a node refuses a call by the rules of its operator. */
  onRefused?: ((refused: RefusedCall) => void) | undefined
}

export interface RefusedCall {
  readonly fun: string
  /** The node that should have run it. */
  readonly target: string
  readonly reason: string
  /** The node that refused: the target, or one on the way. */
  readonly by: string
}

export interface CallOutcome {
  /** The client's request that this call is part of. */
  readonly requestId: string
  /** The command that was called. */
  readonly fun: string
  /** The neighbour it was sent to. */
  readonly hop: string
  readonly target: string
  readonly cluster: string
  /** Number of nodes on the answer's way, the target included; undefined without an answer. */
  readonly hopCount: number | undefined
  readonly durationMs: number
  /** Why no answer came; undefined when one came, even one that reports a failure. */
  readonly error: Error | undefined
}

/** What a node did with the calls of other nodes. */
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
 * The neighbour that brings a message closer to a node: the node itself if it is linked. Undefined:
 * there is none, or this node is meant.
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
