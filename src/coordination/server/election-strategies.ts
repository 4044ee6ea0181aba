/**
 * Three strategies with a common interface for choosing the cluster that owns a namespace. Two of
 * them only express a preference: each application computes the result from the metrics that it
 * knows, so two applications may disagree. If there must be exactly one owner, use the strategy
 * that is backed by a Raft group.
 */
import { optionProblem, optionRules } from '../../core/base/index.ts'
import { compareCodePoints, InvalidOptionError } from '../../core/wire/index.ts'
import type { RaftGroup } from './default-group/node-raft.ts'

export interface ClusterMetrics {
  /** `cpuUsage`, `memoryUsage` and `cacheHitRate` are fractions from 0 to 1. */
  readonly cpuUsage: number
  readonly memoryUsage: number
  readonly cacheHitRate: number
  readonly activeConnections: number
  readonly networkLatencyMs: number
}

export interface LeaderElection {
  /** Elects the leader of a namespace. Rejects with `NoMajorityError` if no leader was elected. */
  electLeader(namespace: string): Promise<string>
  /** Returns the most recently elected leader, or null if there is none. */
  currentLeader(namespace: string): string | null
  isLeader(namespace: string): boolean
  /**
   * Sets the metrics of a cluster. Omitted metrics count as 0.
   * @throws {InvalidOptionError} If the cluster name or a metric is invalid.
   */
  updateMetrics(cluster: string, metrics: Partial<ClusterMetrics>): void
  stepDown(namespace: string): void
}

const IDLE: ClusterMetrics = {
  cpuUsage: 0,
  memoryUsage: 0,
  cacheHitRate: 0,
  activeConnections: 0,
  networkLatencyMs: 0,
}
/** The fitness assumed for the application's own cluster until its metrics are known. */
const OWN_FITNESS = { metrics: 75, quorum: 80 }

/** Returns how well suited a cluster is to lead, from 0 to 100. */
export function clusterFitness(metrics: Partial<ClusterMetrics>): number {
  const { activeConnections, cacheHitRate, cpuUsage, memoryUsage, networkLatencyMs } = {
    ...IDLE,
    ...metrics,
  }
  const load = 25 * (1 - cpuUsage) + 20 * (1 - memoryUsage) + 25 * cacheHitRate
  return Math.min(
    100,
    load +
      15 * Math.min(activeConnections / 1000, 1) +
      15 * Math.max(0, 1 - networkLatencyMs / 1000),
  )
}

/**
 * Elects the cluster with the best metrics. A tie goes to the local cluster, or otherwise to the
 * one that was known first.
 */
export function metricElection(clusterId: string): LeaderElection {
  return preference(clusterId, (known) => {
    let best = { id: clusterId, fitness: known.get(clusterId) ?? OWN_FITNESS.metrics }
    for (const [id, fitness] of known) if (fitness > best.fitness) best = { id, fitness }
    return best.id
  })
}

/**
 * Elects the cluster with the best metrics once the metrics of `quorumSize` clusters are known, and
 * the local cluster until then. A tie goes to the local cluster, or otherwise to the one whose name
 * sorts last.
 */
export function quorumElection(
  clusterId: string,
  { quorumSize }?: { readonly quorumSize?: number },
): LeaderElection
/** This overload also accepts `undefined` for `quorumSize`. */
export function quorumElection(
  clusterId: string,
  options?: { readonly quorumSize?: number | undefined },
): LeaderElection
export function quorumElection(
  clusterId: string,
  { quorumSize = 3 }: { readonly quorumSize?: number | undefined } = {},
): LeaderElection {
  if (!optionRules.count.holds(quorumSize))
    throw new InvalidOptionError(
      `quorumSize must be ${optionRules.count.wanted}, got ${quorumSize}`,
    )
  return preference(clusterId, (known) => {
    const candidates = new Map([[clusterId, OWN_FITNESS.quorum], ...known])
    if (candidates.size < quorumSize) return clusterId
    const isOwn = (id: string) => Number(id === clusterId)
    const [best] = [...candidates].sort(
      ([a, fitnessA], [b, fitnessB]) =>
        fitnessB - fitnessA || isOwn(b) - isOwn(a) || compareCodePoints(b, a),
    )
    return best?.[0] ?? clusterId
  })
}

/**
 * Uses the leader of a Raft group, identified by its node's URL, as the leader of all namespaces.
 */
export function raftElection(
  group: RaftGroup,
  { leaderWaitMs }?: { readonly leaderWaitMs?: number },
): LeaderElection
/** This overload also accepts `undefined` for `leaderWaitMs`. */
export function raftElection(
  group: RaftGroup,
  options?: { readonly leaderWaitMs?: number | undefined },
): LeaderElection
export function raftElection(
  group: RaftGroup,
  { leaderWaitMs = 5_000 }: { readonly leaderWaitMs?: number | undefined } = {},
): LeaderElection {
  return {
    async electLeader(namespace) {
      checkNamespace(namespace)
      return group.elected({ timeoutMs: leaderWaitMs })
    },
    currentLeader(namespace) {
      checkNamespace(namespace)
      return group.leader ?? null
    },
    isLeader(namespace) {
      checkNamespace(namespace)
      return group.isLeader
    },
    updateMetrics: checkMetrics,
    stepDown(namespace) {
      checkNamespace(namespace)
      group.stepDown()
    },
  }
}

/** Tracks the leader of each namespace, and starts an election for a namespace that has none. */
export function namespaceLeaders(election: LeaderElection) {
  const asked = new Set<string>()
  return {
    async leaderOf(namespace: string): Promise<string> {
      asked.add(namespace)
      return election.currentLeader(namespace) ?? election.electLeader(namespace)
    },
    /** Returns the leaders of all namespaces that have been queried and currently have one. */
    all(): ReadonlyMap<string, string> {
      return new Map(
        [...asked]
          .flatMap((name) => [[name, election.currentLeader(name)] as const])
          .filter((one): one is [string, string] => one[1] !== null),
      )
    },
    updateMetrics: election.updateMetrics,
    async electAgain(namespace: string): Promise<string> {
      asked.add(namespace)
      election.stepDown(namespace)
      return election.electLeader(namespace)
    },
  }
}

function preference(
  clusterId: string,
  choose: (known: ReadonlyMap<string, number>) => string,
): LeaderElection {
  checkCluster(clusterId)
  const known = new Map<string, number>()
  const leaders = new Map<string, string>()

  function currentLeader(namespace: string): string | null {
    checkNamespace(namespace)
    return leaders.get(namespace) ?? null
  }

  return {
    async electLeader(namespace) {
      checkNamespace(namespace)
      const leader = choose(known)
      leaders.set(namespace, leader)
      return leader
    },
    currentLeader,
    isLeader: (namespace) => currentLeader(namespace) === clusterId,
    updateMetrics(cluster, metrics) {
      checkMetrics(cluster, metrics)
      known.set(cluster, clusterFitness(metrics))
    },
    stepDown(namespace) {
      checkNamespace(namespace)
      leaders.delete(namespace)
    },
  }
}

const share = {
  holds: (value: unknown) => typeof value === 'number' && value >= 0 && value <= 1,
  wanted: 'a number from 0 to 1',
}
const METRICS = {
  cpuUsage: share,
  memoryUsage: share,
  cacheHitRate: share,
  activeConnections: { holds: optionRules.milliseconds.holds, wanted: 'a number, 0 or more' },
  networkLatencyMs: optionRules.milliseconds,
}

function checkMetrics(cluster: string, metrics: Partial<ClusterMetrics>): void {
  checkCluster(cluster)
  const problem = optionProblem(`the metrics of cluster ${cluster}`, metrics, METRICS)
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

function checkCluster(cluster: string): void {
  if (!optionRules.text.holds(cluster)) throw new InvalidOptionError('a cluster needs a name')
}

function checkNamespace(namespace: string): void {
  if (!optionRules.text.holds(namespace)) throw new InvalidOptionError('a namespace needs a name')
}
