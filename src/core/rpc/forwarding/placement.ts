/**
 * Decides where a command runs: on this node, on another, or nowhere, and why.
 *
 * This node runs its own functions, unless it is far busier than the others. Among other nodes, the
 * own cluster comes first, then nodes in good standing, then the highest version. The balancer
 * spreads calls over the nodes that are equal in all of that. `explain` shows the decision for the
 * next command, and the reasons against each candidate.
 */
import {
  type BalancingMode,
  type Clock,
  compareVersions,
  parseVersion,
  type Replica,
  ReplicaBalancer,
  type ReplicaRating,
} from '../../base/index.ts'
import type { ExplainedReason } from '../../telemetry/index.ts'
import type { Command, FunctionEntry, PassedNode } from '../../wire/index.ts'
import type { Caller } from '../call.ts'
import { mismatches } from '../functions/mismatches.ts'
import {
  type Absence,
  type Candidate,
  type NotFoundExplanation,
  noneQualifies,
  unknownName,
} from '../functions/not-found.ts'
import type { RegisteredFunction, Registry, Selector } from '../functions/registry.ts'
import type { Placement, RemoteFunction, RemoteFunctions } from './command-targets.ts'
import type { HeaderPlace } from './headers.ts'
import { knownUser } from './remote-caller.ts'

/** The parts of the catalog that placement uses. */
export interface PlacementCatalog {
  /** Returns all live endpoints for a function name, including this node's. */
  functionsNamed(name: string): readonly FunctionEntry[]
  functionNames(): Iterable<string>
}

export interface PlacementParts {
  readonly place: Pick<HeaderPlace, 'nodeId' | 'clusterId'>
  readonly registry: Pick<Registry, 'explain'>
  readonly catalog: PlacementCatalog
  readonly nodes: NodeStates
  readonly rules: FunctionRules
  readonly absence: Absence
  readonly clock: Pick<Clock, 'monotonic'>
  readonly balancing: BalancingMode
}

/** The state of the nodes that commands may be sent to. */
export interface NodeStates {
  /** Returns why no commands are sent to a node, or undefined if it can receive them. */
  problemOf(nodeId: string): ExplainedReason | undefined
  /**
   * Returns the load score of a node, or undefined if it is unknown. The score is the node's open
   * connections, plus penalties for a bad or stale status.
   */
  loadOf(nodeId: string): number | undefined
  /**
   * The penalties alone, which are 0 for a node in good standing. Undefined if the node's status is
   * unknown.
   */
  penaltyOf(nodeId: string): number | undefined
  ownLoad(): number
  /** Returns whether commands may be sent to a cluster. */
  allowsCluster(clusterId: string): boolean
}

export interface FunctionRules {
  /**
   * Returns whether a function concerns the node that receives the command, and so must run there.
   */
  runsWhereItArrives(name: string): boolean
  /**
   * Returns whether this node prefers other nodes for a function, as long as any of them has it.
   */
  isLeft(name: string): boolean
  /** Returns whether a command concerns data of this cluster, which no other may stand in for. */
  staysInCluster?(command: Command): boolean
}

/** Creates the handles for calling functions on other nodes. */
export interface RemoteCallers {
  functionAt(target: FunctionEntry, passedOver?: readonly PassedNode[]): RemoteFunction
  /**
   * Returns a handle that asks the hubs for a function that no known node has. This method is
   * absent if there are no hubs to ask.
   * @param explain Returns why the function was not found here.
   */
  beyond?(selector: Selector, explain: () => NotFoundExplanation): RemoteFunction | undefined
}

export interface PlacementDecision {
  /** The chosen endpoint, or undefined if none qualifies. */
  readonly chosen: FunctionEntry | undefined
  /** Why the endpoint was chosen, or an empty string if none was. */
  readonly why: string
  readonly candidates: readonly WeighedEndpoint[]
}

/** An endpoint of the function, with placement's assessment of it. */
export interface WeighedEndpoint {
  readonly entry: FunctionEntry
  /** The load score of the endpoint's node, or undefined if it is unknown. */
  readonly load: number | undefined
  /** The reasons why the endpoint does not qualify. The list is empty if it does. */
  readonly faults: readonly ExplainedReason[]
  /** Set only for the endpoints over which the balancer spreads calls. */
  readonly rating?: ReplicaRating | undefined
}

/** The load that is assumed for a node whose load is unknown. */
const LOAD_UNKNOWN = 1000
/** This node runs its own functions until it has this many connections more than another node. */
const LOAD_MARGIN = 100

const PASSED_OVER_MAX = 3

const LOCAL = { kind: 'local' } as const
const NO_CHOICE = { next: 0, ratings: [] } as const
const NONE: ReadonlySet<string> = new Set()

export class Placements implements RemoteFunctions {
  readonly #parts: PlacementParts
  readonly #balancer = new ReplicaBalancer()
  #calls: RemoteCallers | undefined

  constructor(parts: PlacementParts) {
    this.#parts = parts
  }

  /**
   * Supplies the means of calling other nodes. It must be called once, before the first command.
   */
  connect(calls: RemoteCallers): void {
    this.#calls = calls
  }

  place(selector: Selector, local: RegisteredFunction | undefined, caller: Caller): Placement {
    const { nodes, rules } = this.#parts
    const isLeft = rules.isLeft(selector.fun)
    // A user's call stays here, because a less busy node may be unable to carry the user.
    if (local !== undefined && !isLeft && (nodes.ownLoad() <= LOAD_MARGIN || knownUser(caller)))
      return LOCAL
    if (this.#staysHere(selector)) return LOCAL
    const passedOver: PassedNode[] = []
    const entry = this.next(selector, NONE, passedOver)
    if (local !== undefined && (entry === undefined || (!isLeft && this.#prefersLocal(entry))))
      return LOCAL
    const calls = this.#calls as RemoteCallers
    if (entry === undefined) {
      const beyond = this.#staysInCluster(selector)
        ? undefined
        : calls.beyond?.(selector, () => this.#notFound(selector, caller))
      return beyond === undefined
        ? { kind: 'none', explanation: this.#notFound(selector, caller) }
        : { kind: 'remote', fn: beyond }
    }
    return { kind: 'remote', fn: calls.functionAt(entry, passedOver) }
  }

  /**
   * Returns the best endpoint on another node that has not been tried, or undefined if there is
   * none.
   * @param passedOver Receives the first few nodes that do not qualify, with their reason.
   */
  next(
    selector: Selector,
    tried: ReadonlySet<string>,
    passedOver?: PassedNode[],
  ): FunctionEntry | undefined {
    const { catalog, place } = this.#parts
    const endpoints = catalog.functionsNamed(selector.fun).filter((entry) => {
      if (entry.node_id === place.nodeId || tried.has(entry.node_id)) return false
      const [fault] = this.#faultsOf(entry, selector)
      if (fault !== undefined && passedOver !== undefined && passedOver.length < PASSED_OVER_MAX)
        passedOver.push({ node_id: entry.node_id, why: fault.text })
      return fault === undefined
    })
    if (endpoints.length <= 1) return endpoints[0]
    const equals = nodeIdsOf(endpoints, this.#rank(endpoints))
    return endpoints[this.#balancer.choose(selector.fun, equals, this.#parts.clock.monotonic())]
  }

  /**
   * Reports a call to the balancer. The caller must call `ended` on the result exactly once.
   * @returns Undefined if the outcome does not matter for later choices.
   */
  sent(fun: string, nodeId: string): Replica | undefined {
    return this.#parts.balancing === 'adaptive' ? this.#balancer.sent(fun, nodeId) : undefined
  }

  /** Explains where the next command with this selector would run, and why. It changes no state. */
  explain(selector: Selector): PlacementDecision {
    const { balancing, catalog, clock, place } = this.#parts
    const candidates = catalog
      .functionsNamed(selector.fun)
      .map((entry) => this.#weigh(entry, selector))
    const fitting = candidates.filter(({ faults }) => faults.length === 0).map(({ entry }) => entry)
    const own = fitting.filter((entry) => entry.node_id === place.nodeId).sort(byVersion)[0]
    const others = fitting.filter((entry) => entry.node_id !== place.nodeId)
    const equals = this.#rank(others)
    const { next, ratings } =
      equals > 1
        ? this.#balancer.explain(selector.fun, nodeIdsOf(others, equals), clock.monotonic())
        : NO_CHOICE
    const best = others[next]
    if (own !== undefined && this.#prefersLocal(best)) {
      const why =
        best === undefined
          ? 'this node has it, and no other'
          : 'this node has it, and is not far busier than the others'
      return { chosen: own, why, candidates }
    }
    const why = best === undefined ? '' : this.#whyOther(others, equals, own)
    if (balancing !== 'adaptive') return { chosen: best, why, candidates }
    const rated = candidates.map((one) => ({ ...one, rating: ratings[others.indexOf(one.entry)] }))
    return { chosen: best, why, candidates: rated }
  }

  #faultsOf(
    { cluster_id, identity, node_id, resources }: FunctionEntry,
    selector: Selector,
  ): ExplainedReason[] {
    const { nodes, place } = this.#parts
    const faults = mismatches(
      { cluster_id, function_id: identity.function_id, version: identity.version, resources },
      selector,
    )
    const isClusterWanted = selector.targetCluster === null || selector.targetCluster === cluster_id
    if (isClusterWanted && !nodes.allowsCluster(cluster_id)) {
      faults.push({
        code: 'policy',
        text: `is in cluster '${cluster_id}', to which nothing is sent`,
      })
    }
    if (cluster_id !== place.clusterId && this.#staysInCluster(selector)) {
      faults.push({
        code: 'policy',
        text: `is in cluster '${cluster_id}', and the call concerns data of cluster '${place.clusterId}'`,
      })
    }
    const problem = node_id === place.nodeId ? undefined : nodes.problemOf(node_id)
    if (problem !== undefined) faults.push(problem)
    return faults
  }

  #staysInCluster({ command, targetCluster }: Selector): boolean {
    if (command === undefined || targetCluster !== null) return false
    return this.#parts.rules.staysInCluster?.(command) === true
  }

  #loadOf(nodeId: string): number {
    const { nodes, place } = this.#parts
    return nodeId === place.nodeId ? nodes.ownLoad() : (nodes.loadOf(nodeId) ?? LOAD_UNKNOWN)
  }

  /**
   * The part of a node's load that ranks it. With adaptive balancing, connections do not count. A
   * node of the own cluster has no known status while there is no link to it, which is no fault. A
   * node of another cluster is then farther away than a linked one.
   */
  #standingOf(entry: FunctionEntry): number {
    const { balancing, nodes } = this.#parts
    if (balancing !== 'adaptive') return this.#loadOf(entry.node_id)
    return nodes.penaltyOf(entry.node_id) ?? LOAD_UNKNOWN * this.#isForeign(entry)
  }

  #isForeign({ cluster_id }: FunctionEntry): number {
    return Number(cluster_id !== this.#parts.place.clusterId)
  }

  readonly #compare = (a: FunctionEntry, b: FunctionEntry): number =>
    this.#isForeign(a) - this.#isForeign(b) ||
    this.#standingOf(a) - this.#standingOf(b) ||
    byVersion(a, b)

  /** Sorts endpoints in place, best first, and returns how many tie for first place. */
  #rank(endpoints: FunctionEntry[]): number {
    if (endpoints.length <= 1) return endpoints.length
    endpoints.sort(this.#compare)
    const best = endpoints[0] as FunctionEntry
    return endpoints.filter((entry) => this.#compare(best, entry) === 0).length
  }

  /**
   * Returns whether this node should run a command itself, given the best endpoint on another node.
   */
  #prefersLocal(other: FunctionEntry | undefined): boolean {
    return (
      other === undefined ||
      this.#loadOf(other.node_id) + LOAD_MARGIN >= this.#parts.nodes.ownLoad()
    )
  }

  /**
   * Returns whether a command concerns the node that receives it. Such a command runs there or
   * nowhere, even if other nodes have a function of the same name.
   */
  #staysHere({ fun, targetCluster }: Selector): boolean {
    const { place, rules } = this.#parts
    return (
      rules.runsWhereItArrives(fun) && (targetCluster === null || targetCluster === place.clusterId)
    )
  }

  #notFound(selector: Selector, caller: Caller): NotFoundExplanation {
    const explanation = this.#whyNoneOffered(selector, caller)
    const withdrawn = this.#parts.absence.withdrawn?.(selector, caller)
    if (withdrawn === undefined) return explanation
    return { ...explanation, summary: `${explanation.summary}; ${withdrawn}` }
  }

  #whyNoneOffered(selector: Selector, caller: Caller): NotFoundExplanation {
    const { absence, catalog, place, registry } = this.#parts
    const own = registry.explain(selector, caller)
    const others = catalog
      .functionsNamed(selector.fun)
      .filter((entry) => entry.node_id !== place.nodeId)
      .map((entry) => this.#candidateOf(entry, selector))
    const candidates = [...own.candidates, ...others]
    if (candidates.length > 0) return noneQualifies(selector.fun, candidates)
    // A name stays in the catalog briefly after its last endpoint is removed. Exclude it, so that
    // it is not suggested as an alternative to itself.
    const otherNames = [...new Set(catalog.functionNames())].filter((name) => name !== selector.fun)
    return unknownName(selector.fun, otherNames, caller, absence)
  }

  #candidateOf(entry: FunctionEntry, selector: Selector): Candidate {
    const { identity, node_id, cluster_id, resources } = entry
    return {
      function_id: identity.function_id,
      version: identity.version,
      node_id,
      cluster_id,
      resources,
      reasons: this.#faultsOf(entry, selector).map(({ text }) => text),
    }
  }

  #weigh(entry: FunctionEntry, selector: Selector): WeighedEndpoint {
    const { nodes, place } = this.#parts
    const isHere = entry.node_id === place.nodeId
    const faults = this.#faultsOf(entry, selector)
    if (!isHere && this.#staysHere(selector)) {
      faults.push({
        code: 'about_the_node',
        text: `answers for itself: '${selector.fun}' runs on the node that is asked, or nowhere`,
      })
    }
    return { entry, load: isHere ? nodes.ownLoad() : nodes.loadOf(entry.node_id), faults }
  }

  /**
   * Explains why another node was chosen.
   * @param others The other endpoints, best first. The first `equals` of them are tied.
   */
  #whyOther(
    others: readonly FunctionEntry[],
    equals: number,
    own: FunctionEntry | undefined,
  ): string {
    const [best, second] = others as [FunctionEntry, FunctionEntry | undefined]
    if (own !== undefined)
      return `this node has it too, and is over ${LOAD_MARGIN} connections busier`
    if (second === undefined) return 'the only one that qualifies'
    if (this.#isForeign(best) !== this.#isForeign(second))
      return "it is in this node's cluster, which is preferred to others"
    const [load, nextLoad] = [this.#standingOf(best), this.#standingOf(second)]
    if (this.#parts.balancing === 'adaptive') {
      if (load !== nextLoad)
        return 'the others are degraded, silent, or in a slow or distant cluster'
      return equals === 1
        ? 'it has the highest version'
        : `${equals} replicas share the calls by latency, open calls and failures; it is next`
    }
    if (load !== nextLoad) return `it has the least load (${load}; the next ${nextLoad})`
    return equals === 1
      ? 'equal load, and the highest version'
      : `${equals} are equal and take turns; it is next`
  }
}

function nodeIdsOf(endpoints: readonly FunctionEntry[], count: number): string[] {
  return endpoints.slice(0, count).map(({ node_id }) => node_id)
}

function byVersion(a: FunctionEntry, b: FunctionEntry): number {
  return compareVersions(parseVersion(b.identity.version), parseVersion(a.identity.version))
}
