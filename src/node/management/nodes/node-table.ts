/**
 * Every node that this one knows, with its state and its latest numbers: computed once a second at
 * most, however many ask.
 */

import type { Clock } from '../../../base/index.ts'
import type { ManagedStatus, NodeRow, Problem, Vitals } from '../../../wire/index.ts'
import type { Fabric } from '../../wiring/fabric.ts'
import { nodeName } from './node-name.ts'
import { troubleWords } from './problem-labels.ts'
import { VITALS } from './vitals.ts'

/** What a node reports of itself with its signs of life. */
export interface NodeReport {
  readonly name?: string | undefined
  readonly version?: string | undefined
  readonly vitals?: Vitals | undefined
  /** Unix seconds; of the vitals. */
  readonly observedAt?: number | undefined
  readonly isDrained?: boolean | undefined
}

export interface NodeTableDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly clusterId: string
  readonly fabric: Pick<Fabric, 'catalog' | 'membership' | 'peers'>
  own(): Required<NodeReport>
  reportOf(nodeId: string): NodeReport | undefined
  /** Those that last, the worst first. */
  problems(): readonly Problem[]
}

const STANDS_MS = 1_000
/** How long a node stays listed that is out of reach: as long as one that was found dead. */
const KEPT_SECONDS = 3_600
const UNKNOWN = Object.fromEntries(VITALS.map((name) => [name, null])) as unknown as Vitals

type Reported = Vitals & Pick<NodeRow, 'name' | 'observed_at' | 'version'>

/** The worst that is known of a node. */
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

  #standing: readonly NodeRow[] = []
  #order: readonly string[] = []
  #byId: ReadonlyMap<string, NodeRow> = new Map()
  /** What {@link byId} was made from. */
  readonly #reports = new Map<string, NodeReport | undefined>()
  #untilMs = Number.NEGATIVE_INFINITY

  constructor(deps: NodeTableDeps) {
    this.#deps = deps
  }

  /** By their ids. */
  rows(): readonly NodeRow[] {
    this.#current()
    return this.#standing
  }

  /** By their ids: another map whenever it was computed. */
  byId(): ReadonlyMap<string, NodeRow> {
    this.#current()
    return this.#byId
  }

  row(id: string): NodeRow | undefined {
    this.#current()
    return this.#byId.get(id)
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
    // They hardly ever come or go, and to sort thousands takes as long as all else here.
    if (this.#order.length !== rows.size || this.#order.some((id) => !rows.has(id)))
      this.#order = [...rows.keys()].sort()
    this.#standing = this.#order.map((id) => rows.get(id) as NodeRow)
  }

  /**
   * Nodes whose entries in the catalog have expired, which they do long before anybody stops asking
   * where the node is.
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
    // Behind a cluster that is cut off nobody finds nodes dead, and their entries expire without a
    // word.
    for (const [id, before] of this.#byId) {
      const state = members.get(id)?.state
      const isMissing = !rows.has(id) && (state === 'alive' || state === 'suspect')
      if (isMissing && now - before.last_seen <= KEPT_SECONDS) add(before, OUT_OF_REACH)
    }
  }

  /**
   * By its heartbeat in the catalog, or else its status; later if failure detection has heard of it
   * since.
   */
  #lastSeen(id: string, member: Member | undefined, now: number): number {
    const { catalog, peers } = this.#deps.fabric
    const beatAgeMs = catalog.beatAgeMs(id)
    if (beatAgeMs !== undefined) return Math.max(now - beatAgeMs / 1000, member?.last_seen ?? 0)
    return member?.last_seen ?? peers.statusOf(id)?.timestamp ?? 0
  }

  /**
   * The same object as before if nothing about the node has changed: whoever looks for changes sees
   * that at once.
   */
  #rowOf(place: Place, state: Judgement, trouble: Trouble | undefined): NodeRow {
    const { cluster_id, last_seen, node_id: id, region } = place
    const report = id === this.#deps.nodeId ? this.#deps.own() : this.#deps.reportOf(id)
    const before = this.#byId.get(id)
    const { reason, status } = judged(state, report, trouble)
    const problem_id = trouble?.problem.id ?? null
    const isSame =
      before !== undefined &&
      saysTheSame(this.#reports.get(id), report) &&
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
    this.#untilMs = nowMs + STANDS_MS
    this.#compute()
  }
}

/** Vitals of the same moment are the same. */
function saysTheSame(a: NodeReport = NOTHING, b: NodeReport = NOTHING): boolean {
  return (
    a.observedAt === b.observedAt &&
    a.name === b.name &&
    a.version === b.version &&
    a.isDrained === b.isDrained
  )
}

const NOTHING: NodeReport = {}

/** What a node reports of itself; where it is silent now, what it reported before. */
function reported(
  id: string,
  report: NodeReport | undefined,
  before: NodeRow | undefined,
  isGone: boolean,
): Reported {
  const { name, observedAt, version, vitals } = report ?? {}
  // Its last numbers stand while it is gone, not for a new process of it that reports none.
  const last = isGone ? before : undefined
  const { memory_bytes, messages_waiting, started_at } = vitals ?? last ?? UNKNOWN
  return {
    name: name === undefined ? (before?.name ?? nodeName(undefined, id)) : nodeName(name, id),
    version: version ?? before?.version ?? null,
    observed_at: observedAt === undefined ? (last?.observed_at ?? null) : Math.round(observedAt),
    // A node that is gone has no calls.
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

/** @param status as a linked node reports it */
function stateOf(state: string | undefined, status: string | undefined): Judgement {
  if (state === 'failed') return GONE
  if (state === 'suspect') return SUSPECT
  return status === 'draining' || status === 'drained' ? DRAINED : FINE
}

/**
 * @param state by failure detection. What is wrong with the work of a node counts only while it is
 *   there and not drained.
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

/** Nodes that run and fail at their work, whatever causes that. */
function failingNodes(problem: Problem): readonly string[] {
  return [problem, ...problem.consequences]
    .filter(({ code }) => code === FAILING)
    .flatMap(({ subjects }) => subjects.filter(({ kind }) => kind === 'node'))
    .map(({ id }) => id)
}
