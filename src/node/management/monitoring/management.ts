/**
 * This node's view of the fabric, for the management API and the dashboard. Local data is returned
 * immediately, and other nodes are queried for the rest.
 */
import type { Cancel, ErrorForms } from '../../../core/base/index.ts'
import type { StateStorage } from '../../../core/storage/index.ts'
import type { Explanation } from '../../../core/telemetry/index.ts'
import type { AuditRecord, Change, NodeRow, Problem } from '../../../core/wire/index.ts'
import type { LinkState } from '../../../federation/routing/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import { withTakenBack } from '../../../observe/audit/index.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import type {
  Acknowledging,
  LinkStateView,
  ManagementViews,
  ProblemViews,
  ScrapedNode,
} from '../../../observe/http-api/index.ts'
import type { Silences } from '../../../observe/silences/index.ts'
import { silencesSystem } from '../../../observe/silences/system.ts'
import type { Explainer, NodeProblems } from '../../diagnosis/index.ts'
import { createAsking, type OwnAsking, type RunningFabric } from '../../host/index.ts'
import type { ActionAnswers } from '../actions/action-orders.ts'
import { createClusterViews } from '../answers/cluster-views.ts'
import { historyAnswers, nodeAnswers, routeAnswers } from '../answers/fabric-answers.ts'
import { investigationViews, queuesOf } from '../answers/fabric-investigations.ts'
import { jobViews } from '../answers/fabric-jobs.ts'
import type { FabricSources } from '../answers/fabric-sources.ts'
import { FabricWork } from '../answers/fabric-work.ts'
import { NodeRecords } from '../answers/node-records.ts'
import { createOwnActions, type OwnActions } from '../answers/own-actions.ts'
import { type SelfAnswers, selfAnswers } from '../answers/own-answers.ts'
import { queueAnswers } from '../answers/queue-answers.ts'
import { type SystemViews, systemViews } from '../answers/system-views.ts'
import { createEventRing } from '../common/event-ring.ts'
import { type FollowedEvents, followedEvents } from '../common/events.ts'
import {
  createSharedAcknowledgements,
  type SharedAcknowledgements,
} from '../common/shared-acknowledgements.ts'
import type { ProblemTraces } from '../evidence/problem-traces.ts'
import { clusterEdges, clusterRows } from '../fabric/clusters.ts'
import { FabricChanges } from '../fabric/fabric-changes.ts'
import { FabricClients } from '../fabric/fabric-clients.ts'
import { scrapedNodes } from '../gaps/scraped-nodes.ts'
import { ownJobAnswers } from '../jobs/own-jobs.ts'
import type { FabricLogs } from '../logs/fabric-logs.ts'
import { resolveNode } from '../nodes/find-node.ts'
import { pagesOfNeighbours } from '../nodes/neighbour-dashboards.ts'
import { followNodes } from '../nodes/node-changes.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import { NodeProfiles } from '../profiles/node-profiles.ts'
import { GoneQueues } from '../queues/unavailable-queues.ts'
import { ClusterWaits } from '../waits/cluster-waits.ts'
import type { OwnWork } from '../work/own-work.ts'
import type { WorkTotals } from '../work/work-totals.ts'
import { createEvidence, type EvidenceDeps } from './evidence.ts'

/**
 * The timeout for orders. It is generous, because an order may have been executed even if its
 * response is late.
 */
const ORDER_TIMEOUT_MS = 10_000
/** Allowance for clock differences between nodes. */
const AHEAD_SECONDS = 3_600
/** Maximum number of problems shown in the explanation of a node. */
const TROUBLES_MAX = 3

export class NodeManagement {
  readonly views: ManagementViews
  /** The handlers for queries from other nodes. */
  readonly answers: SelfAnswers
  readonly explainElsewhere: SystemViews['explainElsewhere']
  readonly profiles: NodeProfiles
  readonly waits: ClusterWaits
  readonly problemTraces: ProblemTraces
  /** Serves the node's own questions, which have no reader to whom gaps could be named. */
  readonly work: FabricWork
  readonly scrapedNodes: () => Promise<ScrapedNode[]>
  readonly #explain: Explainer
  readonly #problems: NodeProblems
  readonly #audit: Audit
  readonly #logs: FabricLogs
  readonly #records: NodeRecords
  readonly #actions: OwnActions
  readonly #changes: FabricChanges
  readonly #others: ReturnType<typeof askableRows>
  readonly #acknowledgements: SharedAcknowledgements
  readonly #stops: readonly Cancel[]

  constructor(deps: EvidenceDeps) {
    const { log, meters, node, problems, running } = deps
    const { fabric, host, nodeId } = running
    const { env, systems } = host
    const { clock } = env
    const { catalog } = fabric
    this.#explain = node.explain
    this.#problems = problems
    this.#audit = systems.of(auditSystem).api as Audit
    this.#records = new NodeRecords(deps)
    this.profiles = new NodeProfiles(running, this.#records)
    const { details, history, table } = this.#records
    const events = followedEvents(env, erasableEvents(running))
    const edges = () => clusterEdges(details)
    this.#changes = new FabricChanges({ env, table, catalog, problems, events, edges })

    const { asking, patient } = queryClients(running)
    const others = askableRows(table, asking, nodeId)
    this.#others = others
    const { monitoringUrl, name } = details
    this.waits = new ClusterWaits(running, { name, asking, others })
    const clients = new FabricClients({ running, name, table, asking, others })
    const acknowledgements = createSharedAcknowledgements({ env, nodeId, name, problems, asking })
    this.#acknowledgements = acknowledgements
    const { restart, settings: inForce } = node
    const parts = { running, log, settings: inForce, nodes: table, audit: this.#audit, asking }
    this.#actions = createOwnActions({
      node: { ...parts, name, edges, restart, monitoringUrl },
      audit: this.#audit,
      asking,
      patient,
      clients: clients.control,
      problems: { problems, acknowledgements },
      records: async () => (await this.views.audit(0, clock.wall() + AHEAD_SECONDS)).rows,
    })
    const cluster = createClusterViews({ ...parts, others })
    const { gaps, lifetimes, logs, problemTraces, traces } = createEvidence(
      deps,
      this.#records,
      asking,
    )
    this.problemTraces = problemTraces
    this.#logs = logs
    this.scrapedNodes = () => scrapedNodes({ clock, nodeId, lifetimes, asking, monitoringUrl })
    const orders = {
      ...this.#logs.answers,
      ...traces.answers,
      ...this.#actions.orders.answers,
      ...acknowledgements.answers,
      ...cluster.answers,
      ...clients.answers,
      ...this.profiles.answers,
      ...this.waits.answers,
      ...history.answers,
      ...lifetimes.answers,
      ...ownJobAnswers(running),
    }
    this.answers = selfAnswers(running, meters, this.#records, orders)

    const known = { details, table, self: this.answers, problems, systems }
    const sources = { ...known, asking, others, startedAt: node.startedAt }
    const shown = systemViews(sources)
    this.explainElsewhere = shown.explainElsewhere
    const unavailable = new GoneQueues({ clock, catalog, table })
    this.work = new FabricWork({ clock, details, history, asking, problems, others })
    const work = new FabricWork({ clock, details, history, asking, problems, others, gaps })
    this.views = {
      work,
      traces,
      ...this.#inquiryViews(sources, work, clock.wall, host.work.errors),
      ...nodeAnswers(sources),
      ...routeAnswers(sources),
      ...historyAnswers(sources, shown, work, clock, gaps),
      ...queueAnswers(sources, unavailable, clock),
      ...shown.views,
      ...cluster.views,
      ...this.#directViews(running),
      clients: (filter) => clients.view(filter),
      edges,
      events,
    }
    const stopFollowing = followNodes(env.timers, events, table)
    const stops = [unavailable, lifetimes].map((part) => () => part.stop())
    this.#stops = [...this.#publish(events), stopFollowing, ...stops]
  }

  /** Returns the number of the cluster's other nodes that can be asked. */
  siblingCount(): number {
    const { clusterId } = this.#records.details
    return this.#others().filter(({ cluster_id }) => cluster_id === clusterId).length
  }

  /** Returns the cluster of a node, even if the node is down. */
  clusterOf(nodeId: string): string | undefined {
    return this.#records.table.row(nodeId)?.cluster_id
  }

  /**
   * Explains the state of a node, including its problems.
   * @param asked The node's name or URL.
   * @throws {RequestRefusal} If several nodes have the name.
   */
  explainPeer(asked: string): Explanation {
    const id = resolveNode(this.#records.table, asked) ?? asked
    const { evidence = [], ...explanation } = this.#explain.peer(id)
    const troubles = this.#problems
      .present()
      .filter(({ nodes }) => nodes.includes(id))
      .slice(0, TROUBLES_MAX)
      .map(({ summary }) => ({ what: 'problem', at: null, text: summary }))
    return { ...explanation, evidence: [...troubles, ...evidence] }
  }

  /**
   * @param storage Where history, changes and orders are persisted. If undefined, they are kept
   *   only in memory.
   */
  async start(
    storage: Pick<StateStorage, 'cluster' | 'isDurable' | 'keys'> | undefined,
    restore: Restore,
  ): Promise<void> {
    await restore(() => this.#records.history.start(storage))
    await restore(() => this.#changes.start(storage))
    this.#records.start()
    this.#acknowledgements.start()
    if (storage !== undefined) await restore(() => this.#actions.runner.open(storage.keys))
  }

  get history(): OwnWork {
    return this.#records.history
  }

  get workTotals(): WorkTotals {
    return this.#records.history.totals
  }

  /** Call it while the node still has its links. Resolves once another node has the history. */
  handOver(): Promise<void> {
    return this.work.handOver()
  }

  stop(): void {
    this.#records.history.stop()
    for (const stop of this.#stops) stop()
    this.#records.stop()
    this.#acknowledgements.stop()
    this.#changes.stop()
    this.#logs.stop()
  }

  /** Publishes problems and audit records to the event stream. */
  #publish(events: FollowedEvents): readonly Cancel[] {
    return [
      this.#problems.observe((problem, health) => events.publish('problem', { problem, health })),
      this.#audit.observe((record) =>
        events.publish(
          'change',
          { change: changeOf(record) },
          { cluster_id: record.cluster_id, node_id: nodeIn(record) },
        ),
      ),
    ]
  }

  /** Returns the views that each read a single part of this node. */
  #directViews({ fabric, host, nodeId }: RunningFabric) {
    const { details, table } = this.#records
    return {
      logs: this.#logs,
      profiles: this.profiles,
      silences: () => (host.systems.of(silencesSystem).api as Silences).running(),
      nodes: () => table.rows(),
      clusters: () => clusterRows(table.rows(), nodeId),
      linkState: () => linkStateOf(fabric.routingOnDemand.ifCreated?.linkState),
      changes: (since: number, until: number) => this.#changesBetween(since, until),
      pages: () => pagesOfNeighbours({ nodeId, peers: fabric.peers, nameOf: details.nameOf }),
      commands: this.#actions.commands,
      actions: this.#actions.table.all.map(({ offered }) => offered),
    }
  }

  #changesBetween(since: number, until: number): ReturnType<ManagementViews['changes']> {
    const done = withTakenBack(this.#audit.latest(since, until)).map(changeOf)
    return {
      changes: [...done, ...this.#changes.between(since, until)].sort(
        (a, b) => b.at - a.at || (a.event_id < b.event_id ? -1 : 1),
      ),
      known_since: this.#changes.knownSince,
    }
  }

  /** An investigation reads the jobs and the problems through the same views as their routes. */
  #inquiryViews(sources: FabricSources, work: FabricWork, now: () => number, errors: ErrorForms) {
    const { details, table } = sources
    const [jobs, problems] = [jobViews(sources, errors), this.#problemViews()]
    const investigations = investigationViews({
      ...{ now, work, jobs, problems, profiles: this.profiles, waits: this.waits },
      queues: () => queuesOf(details.fabric.catalog, details.clusterId),
      nodes: () => table.rows(),
      hasLeft: (node) =>
        !table.rows().some((row) => row.name === node && row.status !== 'unavailable'),
    })
    return { jobs, problems, investigations }
  }

  #problemViews(): ProblemViews {
    const acknowledgements = this.#acknowledgements
    const problems = this.#problems
    return {
      refresh: () => problems.refresh(),
      health: () => problems.health(),
      present: () => problems.present(),
      past: () => problems.past(),
      find: (id) => problems.find(id),
      acknowledge: (id, by) =>
        this.#recorded(acknowledgements.acknowledge(id, by), 'acknowledge', by),
      withdraw: (id, by) => this.#recorded(acknowledgements.withdraw(id), 'unacknowledge', by),
    }
  }

  /** Writes an audit record for an operator's action on an ongoing problem. */
  async #recorded(
    problem: Problem | undefined,
    action: 'acknowledge' | 'unacknowledge',
    { actor, address, note }: Acknowledging,
  ): Promise<Problem | undefined> {
    if (problem === undefined) return undefined
    const { subjects, summary } = problem
    const what = action === 'acknowledge' ? 'Acknowledged' : 'Acknowledgement withdrawn'
    await this.#audit.record({
      actor,
      address,
      outcome: 'done',
      text: `${what}: ${summary}${note === undefined ? '' : ` (${note})`}`,
      subjects,
      action: `problem.${action}`,
    })
    return problem
  }
}

/** Returns the client for questions to other nodes, and the more patient one for orders. */
function queryClients({ fabric: { catalog }, host, remote }: RunningFabric) {
  const { clock, random } = host.env
  const { clusterId } = host.settings
  const queries = { clock, random, clusterId, catalog, callNode: remote.callNode }
  const asking = createAsking<SelfAnswers>(queries)
  host.work.erasures.onErased(asking.forget)
  // The query cache is cleared after each order, so that the next answer shows the change.
  const ofOrders = { patienceMs: ORDER_TIMEOUT_MS, onAsked: asking.forget }
  return { asking, patient: createAsking<ActionAnswers>({ ...queries, ...ofOrders }) }
}

function linkStateOf(linkState: LinkState | undefined): LinkStateView | undefined {
  return linkState && { status: linkState.status(), entries: linkState.entries() }
}

/** Converts an audit record into an entry of the change list. */
function changeOf(record: AuditRecord): Change {
  const { action, actor, at, cluster_id, id, reason, subjects, text, undo, undo_call } = record
  const { taken_back, target } = record
  return {
    event_id: id,
    type: 'audit',
    at,
    text,
    subjects,
    cluster_id,
    node_id: nodeIn(record),
    count: 1,
    actor,
    undo,
    problem_id: null,
    ...(action !== undefined && { action, reason, undo_call }),
    ...(target !== undefined && { target }),
    ...(taken_back !== undefined && { taken_back }),
  }
}

/** Returns the node that an audit record concerns, or null if there is none. */
function nodeIn({ subjects }: AuditRecord): string | null {
  return subjects.find(({ kind }) => kind === 'node')?.id ?? null
}

/** Returns a function that lists the other nodes that can be queried now, also new ones. */
function askableRows(table: NodeTable, asking: OwnAsking<SelfAnswers>, nodeId: string) {
  return (isWanted: (row: NodeRow) => boolean = () => true): readonly NodeRow[] => {
    const askable = asking.askableNodes()
    const hasJoined = !askable.isSubsetOf(table.byId())
    return (hasJoined ? table.freshRows() : table.rows())
      .filter((row) => row.node_id !== nodeId && row.status !== 'unavailable' && isWanted(row))
      .filter((row) => askable.has(row.node_id))
  }
}

/** Runs a part of the start that reads the storage. It may repeat a part that has failed. */
export type Restore = (part: () => Promise<void>) => Promise<void>

function erasableEvents({ host }: RunningFabric) {
  const ring = createEventRing(host.env)
  host.work.erasures.onErased((erased) => erased.eraseIn(ring.kept()))
  return ring
}
