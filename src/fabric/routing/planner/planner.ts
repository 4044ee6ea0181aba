/**
 * The next-hop planner: selects the node that gets a message for another cluster next.
 *
 * The sources of paths are asked in turn: link-state, path-vector, the graph of connected clusters,
 * the links themselves. Each must offer a path over an existing link that avoids the clusters the
 * message has visited. If one has none, the next is asked; the reason is remembered, and reported
 * if no source has a path. A node that uses hubs hands them what it cannot place. The last attempt
 * is a guess: a neighbour that may know more.
 *
 * Plans are not cached. Making one takes a few microseconds (the protocols cache their paths), and
 * a cached plan would have to be dropped with every change of links, loads and routes.
 */
import { NextHopSearch } from './next-hop-search.ts'
import { failedPlan, type Plan, type PlanReason, type PlanStepName } from './plan.ts'
import type { PlannerPorts } from './ports.ts'

export interface PlanRequest {
  /** Null or empty: none. */
  readonly targetCluster: string | null
  /** Clusters the message has been through, in order; the local one may be the last. */
  readonly visited?: readonly string[]
  /** Null: the default. */
  readonly remainingHops?: number | null
  /** Nodes that have had the message: it is not sent to them again. */
  readonly visitedNodes?: readonly string[]
}

export interface PlannerOptions {
  readonly clusterId: string
  /** Hop limit of a message that does not have one. */
  readonly hopsMax: number
  /** Whether a neighbour is tried when no way is known. */
  readonly fallbackNeighbor: boolean
}

/** Whether a message with this plan can be sent on. */
export function canForward(plan: Plan): plan is Plan & { readonly next_peer_url: string } {
  return plan.next_peer_url !== null
}

export class Planner {
  readonly #ports: PlannerPorts
  readonly #options: PlannerOptions
  readonly #byReason: Partial<Record<PlanReason, number>> = {}
  /** Plans with a next hop, by the source of the path. */
  readonly #byStep: Partial<Record<PlanStepName, number>> = {}
  #plans = 0

  constructor(ports: PlannerPorts, options: PlannerOptions) {
    this.#ports = ports
    this.#options = options
  }

  plan(request: PlanRequest): Plan {
    const plan = this.#search(request, true)
    this.#plans++
    this.#byReason[plan.reason] = (this.#byReason[plan.reason] ?? 0) + 1
    const last = plan.steps.at(-1)
    if (last?.outcome === 'chosen') this.#byStep[last.step] = (this.#byStep[last.step] ?? 0) + 1
    return plan
  }

  /**
   * The plan that a message would get now, without counting it or advancing the rotation of equal
   * paths.
   */
  preview(request: PlanRequest): Plan {
    return this.#search(request, false)
  }

  snapshot() {
    return {
      plans_total: this.#plans,
      by_reason: { ...this.#byReason },
      by_step: { ...this.#byStep },
    }
  }

  #search(request: PlanRequest, takesTurn: boolean): Plan {
    const { clusterId, hopsMax } = this.#options
    const { visited: path = [], visitedNodes = [] } = request
    const target = request.targetCluster ?? ''
    const hopsLeft = Math.trunc(request.remainingHops ?? hopsMax)
    if (target === '') return failedPlan('no_target_cluster', target, path, hopsLeft)
    if (target === clusterId) return failedPlan('already_local', target, path, hopsLeft)
    const visited = path.at(-1) === clusterId ? path.slice(0, -1) : path
    if (visited.includes(clusterId)) return failedPlan('loop_detected', target, visited, hopsLeft)
    if (!(hopsLeft > 0)) return failedPlan('hop_budget_exhausted', target, visited, hopsLeft)
    const message = { target, visited, visitedNodes, hopsLeft, takesTurn }
    return new NextHopSearch(this.#ports, this.#options, message).run()
  }
}
