/**
 * The next-hop planner selects the node to which a message for another cluster is sent next.
 *
 * The sources of paths are consulted in order: link-state, path-vector, the graph of connected
 * clusters, and the direct links. A source must offer a path that starts with an existing link and
 * avoids the clusters that the message has visited. If it has none, the next source is consulted.
 * The reason is recorded, and is reported if no source has a path. A node that uses hubs sends them
 * the messages that it cannot route. The last resort is to guess a neighbour that may know a route.
 *
 * Plans are not cached. Making one takes only a few microseconds, because the protocols cache their
 * paths, and a cached plan would be invalidated by every change of links, loads or routes.
 */

import type { PlanRequest } from '../../../core/rpc/index.ts'
import {
  failedPlan,
  type Plan,
  type PlanReason,
  type PlanStepName,
} from '../../../core/rpc/index.ts'
import { NextHopSearch } from './next-hop-search.ts'
import type { PlannerPorts } from './ports.ts'

export interface PlannerOptions {
  readonly clusterId: string
  /** The hop limit for a message that does not specify one. */
  readonly hopsMax: number
  /** Whether to try an arbitrary neighbour when no path is known. */
  readonly fallbackNeighbor: boolean
}

export class Planner {
  readonly #ports: PlannerPorts
  readonly #options: PlannerOptions
  readonly #byReason: Partial<Record<PlanReason, number>> = {}
  /** The number of plans with a next hop, by the source of their path. */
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
   * Returns the plan that a message would get now, without counting it or advancing the rotation of
   * equal-cost paths.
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
