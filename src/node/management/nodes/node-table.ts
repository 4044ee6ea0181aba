/**
 * The table of all known nodes, with their states and latest metrics. It is computed at most once
 * per second, however many readers there are.
 */

import type { Cancel, Clock } from '../../../core/base/index.ts'
import { type Deployment, nodeName } from '../../../core/telemetry/index.ts'
import type { ManagedStatus, NodeRow, Problem, Vitals } from '../../../core/wire/index.ts'
import type { Fabric } from '../../host/index.ts'
import { troubleWords } from './problem-labels.ts'
import { VITALS } from './vitals.ts'

/** What a node reports about itself with its heartbeats. */
export interface NodeReport extends Deployment {
  readonly name?: string | undefined
  readonly version?: string | undefined
  readonly vitals?: Vitals | undefined
  /** When the vitals were measured, in Unix seconds. */
  readonly observedAt?: number | undefined
  readonly isDrained?: boolean | undefined
}

export interface NodeTableDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly clusterId: string
  readonly fabric: Pick<Fabric, 'catalog' | 'membership' | 'peers'>
  own(): NodeReport
  reportOf(nodeId: string): NodeReport | undefined
  /** Returns the ongoing problems, most severe first. */
  problems(): readonly Problem[]
}

const CACHE_TTL_MS = 1_000
/**
 * How long an unreachable node stays listed. This is the same as for a node that was declared dead.
 */
const KEPT_SECONDS = 3_600
const UNKNOWN = Object.fromEntries(VITALS.map((name) => [name, null])) as unknown as Vitals

type Reported = Vitals &
  Pick<NodeRow, 'name' | 'observed_at' | 'release' | 'service' | 'shares_queues' | 'version'>

/** The most severe known problem of a node. */
interface Trouble {
  readonly problem: Problem
  readonly reason: string
}

type Member = ReturnType<Fabric['membership']['members']>[number]
type Place = Pick<NodeRow, 'cluster_id' | 'last_seen' | 'node_id' | 'region'>

interface Judgement {
  readonly status: ManagedStatus
  readonly reason: string
}

export class NodeTable {
  readonly #deps: NodeTableDeps

  #sortedRows: readonly NodeRow[] = []
  #order: readonly string[] = []
  #byId: ReadonlyMap<string, NodeRow> = new Map()
  /** The reports from which {@link byId} was computed. */
  readonly #reports = new Map<string, NodeReport | undefined>()
  readonly #observers = new Set<(rows: ReadonlyMap<string, NodeRow>) => void>()
  #untilMs = Number.NEGATIVE_INFINITY

  constructor(deps: NodeTableDeps) {
    this.#deps = deps
  }

  /** Returns the rows, sorted by node id. */
  rows(): readonly NodeRow[] {
    this.#current()
    return this.#sortedRows
  }

  /**
   * Like {@link rows}, but with the nodes that have joined in the last second. It is for readers
   * that go on to ask every node, which costs far more than computing the table.
   */
  freshRows(): readonly NodeRow[] {
    this.#untilMs = Number.NEGATIVE_INFINITY
    return this.rows()
  }

  /** Returns the rows by node id. Each recomputation creates a new map. */
  byId(): ReadonlyMap<string, NodeRow> {
    this.#current()
    return this.#byId
  }

  row(id: string): NodeRow | undefined {
    this.#current()
    return this.#byId.get(id)
  }

  /** Passes the result of each recomputation to the observer, before any reader gets it. */
  observe(observer: (rows: ReadonlyMap<string, NodeRow>) => void): Cancel {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  #compute(): void {
    const { clock, clusterId, fabric, nodeId: self, problems } = this.#deps
    const { catalog, membership, peers } = fabric
    const now = clock.wall()
    const troubles = worstOfEach(problems())
    const members = new Map(membership.members().map((member) => [member.node_id, member] as const))
    const rows = new Map<string, NodeRow>()
    const add = (place: Place, state: Judgement): void => {
      rows.set(place.node_id, this.#rowOf(place, state, troubles.get(place.node_id)))
    }

    const { region = '' } = peers.views.ownNode()
    const own = { node_id: self, cluster_id: clusterId, region: region || null }
    add({ ...own, last_seen: Math.round(now) }, FINE)
    for (const { cluster_id, node_id, region: where } of catalog.nodes()) {
      const member = members.get(node_id)
      if (node_id === self || member?.state === 'left') continue
      const last_seen = Math.round(this.#lastSeen(node_id, member, now))
      const state = stateOf(member?.state, peers.statusOf(node_id)?.status)
      add({ node_id, cluster_id, region: where || null, last_seen }, state)
    }
    this.#addMissing(rows, members, add)
    this.#byId = rows
    for (const id of this.#reports.keys()) if (!rows.has(id)) this.#reports.delete(id)
    // Sort only if the set of nodes has changed. That is rare, and sorting thousands of ids takes
    // as long as everything else here.
    if (this.#order.length !== rows.size || this.#order.some((id) => !rows.has(id)))
      this.#order = [...rows.keys()].sort()
    this.#sortedRows = this.#order.map((id) => rows.get(id) as NodeRow)
  }

  /**
   * Adds the nodes whose catalog entries have expired, which happens long before operators stop
   * looking for them.
   */
  #addMissing(
    rows: ReadonlyMap<string, NodeRow>,
    members: ReadonlyMap<string, Member>,
    add: (place: Place, state: Judgement) => void,
  ): void {
    const { clock, fabric } = this.#deps
    const now = clock.wall()
    for (const [node_id, { last_seen, state }] of members) {
      if (state !== 'failed' || rows.has(node_id)) continue
      const before = this.#byId.get(node_id)
      const cluster_id = before?.cluster_id ?? fabric.peers.statusOf(node_id)?.cluster_id
      if (cluster_id === undefined) continue
      const seen = Math.round(last_seen)
      add({ node_id, cluster_id, region: before?.region ?? null, last_seen: seen }, GONE)
    }
    // Nodes behind a cluster that is cut off are never declared dead, and their entries expire
    // silently.
    for (const [id, before] of this.#byId) {
      const state = members.get(id)?.state
      const isMissing = !rows.has(id) && (state === 'alive' || state === 'suspect')
      if (isMissing && now - before.last_seen <= KEPT_SECONDS) add(before, OUT_OF_REACH)
    }
  }

  /**
   * Returns when a node was last seen: the later of its catalog heartbeat and failure detection, or
   * else the time of its last status message.
   */
  #lastSeen(id: string, member: Member | undefined, now: number): number {
    const { catalog, peers } = this.#deps.fabric
    const beatAgeMs = catalog.beatAgeMs(id)
    if (beatAgeMs !== undefined) return Math.max(now - beatAgeMs / 1000, member?.last_seen ?? 0)
    return member?.last_seen ?? peers.statusOf(id)?.timestamp ?? 0
  }

  /**
   * Builds a node's row. If nothing has changed it returns the previous object, so that changes can
   * be detected by identity.
   */
  #rowOf(place: Place, state: Judgement, trouble: Trouble | undefined): NodeRow {
    const { cluster_id, last_seen, node_id: id, region } = place
    const report = id === this.#deps.nodeId ? this.#deps.own() : this.#deps.reportOf(id)
    const before = this.#byId.get(id)
    const { reason, status } = judged(state, report, trouble)
    const problem_id = trouble?.problem.id ?? null
    const isSame =
      before !== undefined &&
      isSameReport(this.#reports.get(id), report) &&
      before.last_seen === last_seen &&
      before.status === status &&
      before.reason === reason &&
      before.problem_id === problem_id &&
      before.cluster_id === cluster_id &&
      before.region === region
    this.#reports.set(id, report)
    if (isSame) return before
    return {
      node_id: id,
      cluster_id,
      region,
      status,
      reason,
      problem_id,
      last_seen,
      ...reported(id, report, before, status === 'unavailable'),
    }
  }

  #current(): void {
    const nowMs = this.#deps.clock.monotonic()
    if (nowMs < this.#untilMs) return
    this.#untilMs = nowMs + CACHE_TTL_MS
    this.#compute()
    for (const observer of this.#observers) observer(this.#byId)
  }
}

/**
 * Returns whether two reports are equal. Vitals with the same timestamp are assumed to be equal.
 */
function isSameReport(a: NodeReport = NOTHING, b: NodeReport = NOTHING): boolean {
  return (
    a.observedAt === b.observedAt &&
    a.name === b.name &&
    a.version === b.version &&
    a.release === b.release &&
    a.service === b.service &&
    a.isDrained === b.isDrained
  )
}

const NOTHING: NodeReport = {}

/**
 * Returns the fields that a node reports about itself. If it is silent now, its earlier values are
 * used.
 */
function reported(
  id: string,
  report: NodeReport | undefined,
  before: NodeRow | undefined,
  isGone: boolean,
): Reported {
  const { name, observedAt, release, service, sharesQueues, version, vitals } = report ?? {}
  // Keep the last values while the node is down, but not for a new process that reports none.
  const last = isGone ? before : undefined
  const { memory_bytes, messages_waiting, started_at } = vitals ?? last ?? UNKNOWN
  return {
    name: name === undefined ? (before?.name ?? nodeName(undefined, id)) : nodeName(name, id),
    version: version ?? before?.version ?? null,
    release: release ?? last?.release ?? null,
    service: service ?? before?.service ?? null,
    shares_queues: sharesQueues ?? before?.shares_queues ?? false,
    observed_at: observedAt === undefined ? (last?.observed_at ?? null) : Math.round(observedAt),
    // A node that is down handles no calls.
    ...(isGone ? UNKNOWN : (vitals ?? UNKNOWN)),
    memory_bytes,
    messages_waiting,
    started_at,
  }
}

const FINE: Judgement = { status: 'healthy', reason: '' }
const GONE: Judgement = { status: 'unavailable', reason: 'gone' }
const OUT_OF_REACH: Judgement = { status: 'unavailable', reason: 'out of reach' }
const SUSPECT: Judgement = { status: 'degraded', reason: 'does not answer probes' }
const DRAINED: Judgement = { status: 'drained', reason: 'takes no new work' }

/** @param status The status that a linked node reports about itself. */
function stateOf(state: string | undefined, status: string | undefined): Judgement {
  if (state === 'failed') return GONE
  if (state === 'suspect') return SUSPECT
  return status === 'draining' || status === 'drained' ? DRAINED : FINE
}

/**
 * Returns a node's status. Problems with its work count only while it is up and not drained.
 * @param state The state according to failure detection.
 */
function judged(
  state: Judgement,
  report: NodeReport | undefined,
  trouble: Trouble | undefined,
): Judgement {
  if (state !== FINE) return state
  if (report?.isDrained === true) return DRAINED
  const severity = trouble?.problem.severity ?? 'info'
  if (trouble === undefined || severity === 'info') return FINE
  return { status: severity === 'critical' ? 'critical' : 'degraded', reason: trouble.reason }
}

function worstOfEach(problems: readonly Problem[]): Map<string, Trouble> {
  const worst = new Map<string, Trouble>()
  for (const problem of problems) {
    const reason = troubleWords(problem.code)
    for (const node of problem.nodes) if (!worst.has(node)) worst.set(node, { problem, reason })
    for (const node of failingNodes(problem))
      if (!worst.has(node)) worst.set(node, { problem, reason: troubleWords(FAILING) })
  }
  return worst
}

const FAILING = 'function_failing'

/** Returns the nodes that are running but on which a function fails, whatever the cause. */
function failingNodes(problem: Problem): readonly string[] {
  return [problem, ...problem.consequences]
    .filter(({ code }) => code === FAILING)
    .flatMap(({ subjects }) => subjects.filter(({ kind }) => kind === 'node'))
    .map(({ id }) => id)
}
