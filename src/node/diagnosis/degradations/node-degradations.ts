/**
 * Runs the detectors in a node. A node judges its own limits and storage. Other work may be
 * spread over many nodes, so each node sends its rows to the owner of their subject. The owner sees
 * the subject as a whole and by node, and its findings join that node's other findings.
 */

import { type Cancel, postgresServers, withTimeLimit } from '../../../core/base/index.ts'
import type { StateStorage } from '../../../core/storage/index.ts'
import type { ErasedErrors } from '../../../core/telemetry/index.ts'
import {
  type Finding,
  JUDGE_LABEL,
  nodeName,
  reportIn,
  WORK_INTERVAL_SECONDS,
} from '../../../core/telemetry/index.ts'
import {
  hasServices,
  REPORT_FUNCTION,
  type WorkInterval,
  type WorkRow,
} from '../../../core/wire/index.ts'
import type { Degradation, Entry } from '../../../observe/diagnosis/index.ts'
import {
  childEntries,
  findingOfShortage,
  findingsAbout,
  findingsOfCrash,
  LimitDetector,
  type ProcessCrash,
  WorkJudge,
} from '../../../observe/diagnosis/index.ts'
import { productAt } from '../../../observe/recording/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { type Asking, createAsking } from '../../host/index.ts'
import { byJudge, type CallingNode, farEndsIn } from './far-ends.ts'
import { Handovers, isJudgedLocally, type Parcel } from './handovers.ts'
import { Judges } from './judges.ts'
import { areFarEnds, changesAt, isHandover, isRowBatch, type RowBatch } from './messages.ts'
import { RowInbox } from './row-inbox.ts'
import { RowSender } from './row-sender.ts'
import { SharedRows, showsBusyLoop } from './shared-rows.ts'
import { storeBaselines, storedBaselines } from './stored-baselines.ts'

/** The messages that nodes send each other. Each returns whether it was taken. */
type DegradationAnswers = {
  workSummary(batch: unknown, askingCluster?: string): boolean
  workBaselines(handover: unknown, askingCluster?: string): boolean
  /** Only this one may come from another cluster. */
  workFarEnds(entries: unknown, askingCluster?: string): boolean
}

/** The list of problems, as far as the detectors need it. */
export interface ProblemList {
  examineNow(): void
  examineWithOthers(): void
  /** Returns the finding with its problem's acknowledgement, if there is one. */
  marked(finding: Finding): Finding
}

/** How long an owner waits for the batches of an interval. */
const COLLECT_MS = 1_500
/** How long a stopping node waits for its baselines to arrive. */
const HANDOVER_MS = 500
/** After the judges have changed, nodes may disagree about them for this many intervals. */
const UNSETTLED_INTERVALS = 2
/**
 * Baselines are copied every minute, and every five minutes once the judges have lasted so long.
 */
const BACKUP_INTERVALS = 6
const SETTLED_BACKUP_INTERVALS = 30
/** An acknowledgement can be taken back for this long before its level is accepted. */
const ACCEPT_AFTER_SECONDS = 30
const PEERS_MAX = 200

export class NodeDegradations {
  readonly answers: DegradationAnswers
  readonly #running: RunningFabric
  readonly #asking: Asking<DegradationAnswers>
  readonly #judge: WorkJudge
  readonly #handovers: Handovers
  readonly #limits = new LimitDetector()
  readonly #shared: SharedRows
  readonly #sender = new RowSender()
  readonly #inbox = new RowInbox()
  #judges: Judges | undefined
  /** The epochs of the judges' processes, which reveal a restart between two intervals. */
  #epochs = ''
  /** The number of intervals since the judges changed. */
  #settledIntervals = 0
  #backedUpAt = 0
  #shortages: readonly Finding[] = []
  #degradations: ReadonlyMap<Finding, Degradation> = new Map()
  /** The findings about subjects that another node has just taken over, and may not have judged. */
  #handedOver: readonly Finding[] = []
  /** The error that ended the previous process. */
  crash: ProcessCrash | undefined
  #problems: ProblemList | undefined
  #keys: StateStorage['keys'] | undefined
  /**
   * The nodes that were running when this one stopped, and that it has not found since. Their work
   * is unknown, not absent.
   */
  #formerPeers = new Set<string>()
  #stops: readonly Cancel[] = []
  #cancelJudging: Cancel | undefined

  constructor(running: RunningFabric) {
    const { fabric, host, nodeId, remote } = running
    const { clusterId } = host.settings
    const { clock } = host.env
    this.#running = running
    const { callNode } = remote
    this.#asking = createAsking({ ...host.env, clusterId, catalog: fabric.catalog, callNode })
    this.#shared = new SharedRows(host.work)
    this.#judge = new WorkJudge(clock.wall())
    this.#handovers = new Handovers(nodeId, this.#judge)
    this.answers = {
      workSummary: (batch, cluster) =>
        cluster === clusterId && isRowBatch(batch) && this.#receive(batch),
      workFarEnds: (entries, cluster) =>
        areFarEnds(entries) &&
        (cluster === clusterId ? this.#inbox.addFarEnds(entries) : this.#passOn(entries)),
      workBaselines: (handover, cluster) => {
        if (cluster !== clusterId || !isHandover(handover)) return false
        this.#handovers.receive(handover, clock.wall())
        return true
      },
    }
  }

  /** Returns what the detectors found in the latest interval. */
  findings(): readonly Finding[] {
    const { host, nodeId } = this.#running
    const crashes = findingsOfCrash(this.crash, nodeId, host.env.clock.wall())
    return [...this.#shortages, ...this.#degradations.keys(), ...this.#handedOver, ...crashes]
  }

  /** Returns the judge to take the problems from, or undefined if this node is a judge. */
  judgeToFollow(): string | undefined {
    const { nodeId } = this.#running
    const judges = new Judges(this.#candidates())
    return judges.has(nodeId) ? undefined : judges.of({ kind: 'connection', name: nodeId })[0]
  }

  /** Returns one node on which all nodes of the fabric agree, as far as they know the same ones. */
  arbiter(): string {
    return new Judges(this.#candidates({ ofAllClusters: true })).ids[0] as string
  }

  async start(
    problems: ProblemList,
    storage: Pick<StateStorage, 'cluster' | 'isDurable' | 'keys'> | undefined,
  ): Promise<void> {
    const { env, work } = this.#running.host
    const lasting = storage?.cluster ?? storage
    const keys = lasting?.isDurable ? lasting.keys : undefined
    this.#problems = problems
    this.#keys = keys
    const now = env.clock.wall()
    const stored = keys && (await storedBaselines(keys, now, env.log.scope('core.persistence')))
    for (const handover of stored ?? []) this.#handovers.receive(handover, now)
    // Replicas find each other in their shared storage, so one that is absent has ended.
    if (storage?.cluster === undefined) this.#formerPeers = new Set(stored?.[0]?.peers)
    this.#stops = [
      work.onChange((change) => this.#sender.changed(change)),
      work.onInterval((interval) => this.#endInterval(interval)),
    ]
    if (this.crash === undefined) return
    const summary = `${this.#name} had crashed with an uncaught error: ${this.crash.error}`
    work.changed({ kind: 'start', summary, labels: {} })
    problems.examineNow()
  }

  /**
   * Stops, and passes the baselines on. Call this while the node still has its links. Returns
   * undefined if there is nothing to wait for.
   */
  leave(): Promise<unknown> | undefined {
    const { host, nodeId } = this.#running
    const { clock, log, timers } = host.env
    const wasRunning = this.#stops.length > 0
    this.stop()
    if (!wasRunning || (this.#judge.isIdle && this.#handovers.isEmpty)) return undefined
    const now = clock.wall()
    const successors = new Judges(this.#candidates().filter((id) => id !== nodeId))
    const sent = this.#send(this.#handovers.release(successors, now))
    const peers = [...new Set([...this.#nodesByName().keys(), ...this.#formerPeers])]
      .filter((name) => name !== this.#name)
      .slice(0, PEERS_MAX)
    const all = this.#handovers.all(now).map((handover) => ({ ...handover, peers }))
    const stored = this.#keys && storeBaselines(this.#keys, all, log.scope('core.persistence'))
    const late = () => new Error('the baselines did not arrive in time')
    // The successors still have their latest copies if this fails.
    return withTimeLimit(timers, HANDOVER_MS, () => Promise.all([sent, stored]), late).catch(
      () => {},
    )
  }

  stop(): void {
    for (const stop of this.#stops) stop()
    this.#stops = []
    this.#cancelJudging?.()
  }

  get #name(): string {
    return nodeName(this.#running.host.settings.name, this.#running.nodeId)
  }

  eraseErrors(erased: ErasedErrors): void {
    for (const part of [this.#judge, this.#inbox, this.#handovers]) part.eraseErrors(erased)
  }

  #endInterval(interval: WorkInterval): void {
    const { host, nodeId } = this.#running
    const { clock, timers } = host.env
    const names = { clusterId: host.settings.clusterId, nodeId, nodeName: this.#name }
    this.#shortages = this.#limits.observe(interval).map((one) => findingOfShortage(one, names))
    const isJudging = !(this.#judge.isIdle && this.#handovers.isEmpty && this.#inbox.isEmpty)
    const shared = this.#shared.among(interval.rows)
    const hasRows = shared.length > 0 || interval.rows.some(isJudgedLocally)
    if (!hasRows && this.#sender.isQuiet && !isJudging) return

    const now = clock.wall()
    const judges = this.#chooseJudges(now)
    const from = { node_name: this.#name, node_id: nodeId, sent_at: now, judges: judges.digest }
    const isBusy = shared.some(showsBusyLoop)
    for (const [owner, contents] of this.#sender.divide(shared, judges, now, [
      ...childEntries([...interval.rows, ...(interval.callerEnds ?? [])]),
      ...this.#judge.entriesForSteps(now),
    ])) {
      const batch = {
        ...from,
        ...contents,
        ...productsIn(contents.rows),
        ...(isBusy && { is_busy: true }),
      }
      if (owner === nodeId) this.#receive(batch)
      else
        void this.#asking.ask(owner, 'workSummary', batch).then((isTaken) => {
          if (!isTaken) this.#sender.failed(owner)
        })
    }
    for (const [id, entries] of this.#farEndsIn(interval.rows))
      void this.#asking.ask(id, 'workFarEnds', entries)
    this.#cancelJudging?.()
    this.#cancelJudging = timers.after(COLLECT_MS, () => this.#judgeInterval(interval, judges))
  }

  #farEndsIn(rows: readonly WorkRow[]): Map<string, Entry[]> {
    const { fabric, host } = this.#running
    const nested = rows.filter(({ labels }) => (labels.caller ?? labels.via) !== undefined)
    const reports = nested.length === 0 ? [] : fabric.catalog.functionsNamed(REPORT_FUNCTION)
    if (reports.every(({ cluster_id }) => cluster_id === host.settings.clusterId)) return new Map()
    const nodes = this.#nodes()
    const byName = Map.groupBy(nodes, ({ name }) => name)
    const byId = new Map(nodes.map((node) => [node.id, node]))
    const httpCallersOf = host.meters?.routes.callers.nodesOfEdges()
    const callersOf = ({ kind, labels }: WorkRow): readonly CallingNode[] =>
      kind === 'route'
        ? (httpCallersOf?.(labels) ?? []).flatMap((id) => byId.get(id) ?? [])
        : (byName.get(labels.entry ?? '') ?? []).filter(
            (one) => one.cluster === labels.entry_cluster,
          )
    return farEndsIn(nested, (row) =>
      callersOf(row).filter(({ cluster }) => cluster !== host.settings.clusterId),
    )
  }

  /** Hands entries from another cluster to the judges of this one. */
  #passOn(entries: readonly Entry[]): boolean {
    if (this.#judges === undefined) return false
    for (const [judge, own] of byJudge(entries, this.#judges))
      if (judge === this.#running.nodeId) this.#inbox.addFarEnds(own)
      else void this.#asking.ask(judge, 'workFarEnds', own)
    return true
  }

  #receive(batch: RowBatch): boolean {
    const now = this.#running.host.env.clock.wall()
    for (const change of changesAt(now, batch)) this.#judge.changed(change)
    return this.#inbox.add(batch)
  }

  #judgeInterval({ rows: own, start }: WorkInterval, judges: Judges): void {
    const { host, nodeId } = this.#running
    const now = host.env.clock.wall()
    this.#acceptAcknowledged(now)
    this.#handovers.adoptOwn(judges, start)
    const { membership } = this.#running.fabric
    const hasLeft = (id: string): boolean => membership.stateOf(id) === 'left'
    const { busyNodes, children, missingNodes, rows } = this.#inbox.take(judges.digest, hasLeft)
    const isSettled = ++this.#settledIntervals > UNSETTLED_INTERVALS
    let nodes: ReadonlyMap<string, CallingNode> | undefined
    const nodeNamed = (name: string): CallingNode | undefined => {
      nodes ??= this.#nodesByName()
      return nodes.get(name)
    }
    const nodeIdOf = (name: string): string | undefined => nodeNamed(name)?.id
    // The catalog may have been restored too, so only the membership shows that a peer is back.
    for (const name of this.#formerPeers)
      if (membership.stateOf(nodeIdOf(name) ?? '') === undefined) missingNodes.add(name)
      else this.#formerPeers.delete(name)
    const found = this.#judge.judge({
      start,
      rows: [...rows, ...own.filter(isJudgedLocally)],
      children,
      missingNodes,
      hasLeft: (name) => nodeIdOf(name) === undefined,
      isComplete: (subject) =>
        isSettled && !isJudgedLocally(subject) && this.#handovers.owns(judges, subject),
      judges: judges.size,
    })
    const hadFindings = this.#degradations.size + this.#handedOver.length > 0
    this.#handedOver = [...this.#degradations].flatMap(([finding, { series }]) =>
      this.#handovers.owns(judges, series) ? [] : finding,
    )
    this.#degradations = findingsAbout(found, {
      clusterId: host.settings.clusterId,
      nodeId,
      databaseServers: postgresServers(host.settings.persistenceConfig?.postgresUrl),
      hasServices: found.length > 0 && this.#hasServices(),
      changes: this.#judge.changes,
      busyNodes,
      earlier: this.#degradations,
      productAt: (address) => productAt(address) ?? this.#inbox.productAt(address),
      nodeIdOf,
      clusterOf: (name) => nodeNamed(name)?.cluster,
      subscribedPatterns: () => this.#subscribedPatterns(),
    })
    if (hadFindings || this.#degradations.size > 0) this.#problems?.examineWithOthers()

    const settled = this.#settledIntervals
    const every = settled > SETTLED_BACKUP_INTERVALS ? SETTLED_BACKUP_INTERVALS : BACKUP_INTERVALS
    if (settled % every !== 1) return
    void this.#send(this.#handovers.backUp(judges, this.#backedUpAt, now))
    this.#backedUpAt = start + WORK_INTERVAL_SECONDS
  }

  /** An acknowledgement with an end says that the level is temporary, so it is not accepted. */
  #acceptAcknowledged(now: number): void {
    for (const [finding, degradation] of this.#degradations) {
      const { at, until } = this.#problems?.marked(finding).acknowledged ?? {}
      if (at !== undefined && until === undefined && now - at >= ACCEPT_AFTER_SECONDS)
        this.#judge.accept(degradation)
    }
  }

  #chooseJudges(now: number): Judges {
    const candidates = this.#candidates()
    const judges = new Judges(candidates)
    const epochs = candidates
      .filter((id) => judges.has(id))
      .map((id) => this.#running.fabric.catalog.reportOf(id)?.epoch)
      .sort()
      .join()
    const isSame = judges.digest === this.#judges?.digest
    // A judge that restarted quickly has kept its place, but needs its baselines back.
    if (isSame && epochs === this.#epochs) return this.#judges as Judges
    // The first choice of a new cluster moves nothing, so there is nothing to settle.
    const isFirst = this.#handovers.isEmpty && this.#judge.isIdle
    if (!isSame) this.#settledIntervals = isFirst ? UNSETTLED_INTERVALS : 0
    this.#judges = judges
    this.#epochs = epochs
    this.#backedUpAt = 0
    void this.#send(this.#handovers.release(judges, now))
    return judges
  }

  #candidates({ ofAllClusters = false } = {}): string[] {
    const { fabric, host, nodeId } = this.#running
    const others = fabric.catalog
      .functionsNamed(REPORT_FUNCTION)
      .filter(({ cluster_id, node_id, tags }) => {
        if (node_id === nodeId || !(ofAllClusters || cluster_id === host.settings.clusterId))
          return false
        const state = fabric.membership.stateOf(node_id)
        return tags.includes(JUDGE_LABEL) && state !== 'failed' && state !== 'left'
      })
    return [nodeId, ...others.map(({ node_id }) => node_id)]
  }

  #send(parcels: readonly Parcel[]): Promise<unknown> {
    return Promise.all(
      parcels.map(([id, handover]) => this.#asking.ask(id, 'workBaselines', handover)),
    )
  }

  #hasServices(): boolean {
    const reports = this.#running.fabric.catalog.functionsNamed(REPORT_FUNCTION)
    return hasServices(reports.map(({ tags }) => reportIn(tags)))
  }

  #nodes(): (CallingNode & { readonly name: string })[] {
    const reports = this.#running.fabric.catalog.functionsNamed(REPORT_FUNCTION)
    return reports.map(({ cluster_id: cluster, node_id: id, tags }) => ({
      ...{ id, cluster },
      name: nodeName(reportIn(tags).name, id),
    }))
  }

  #nodesByName(): Map<string, CallingNode> {
    const { host, nodeId: id } = this.#running
    const named = this.#nodes().map((node): [string, CallingNode] => [node.name, node])
    return new Map(named.reverse()).set(this.#name, { id, cluster: host.settings.clusterId })
  }

  #subscribedPatterns(): Set<string> {
    const { catalog } = this.#running.fabric
    const entries = [...catalog.nodes()].flatMap(({ node_id }) => catalog.entriesOf(node_id))
    return new Set(
      entries.flatMap((found) => (found.kind === 'topics' ? found.entry.patterns : [])),
    )
  }
}

function productsIn(rows: readonly WorkRow[]): Pick<RowBatch, 'products'> {
  const known = rows.flatMap(({ kind, name }) => {
    const product = kind === 'dependency' ? productAt(name) : undefined
    return product === undefined ? [] : [[name, product] as const]
  })
  return known.length === 0 ? {} : { products: Object.fromEntries(known) }
}
