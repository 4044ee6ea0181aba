/**
 * The monitoring of a running node: the evaluation of its measurements, and the views that show
 * the results. monitoring-loader.ts loads and starts it.
 */

import { replicasSystem } from '../../../cluster/replicas/index.ts'
import type { Cancel } from '../../../core/base/index.ts'
import type { Finding, Log, ProcessProbe } from '../../../core/telemetry/index.ts'
import { type AlertHistoryRecord, graded, problemOfAlert } from '../../../core/telemetry/index.ts'
import type { Silence } from '../../../core/wire/index.ts'
import { queueSystem } from '../../../jobs/server/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import {
  mayCover,
  type ProcessCrash,
  type SilencedThing,
  silenceOf,
  withLostCalls,
  withoutPlannedWaits,
} from '../../../observe/diagnosis/index.ts'
import type { ManagementViews, MonitorViews } from '../../../observe/http-api/index.ts'
import type { FailureStreaks, Meters } from '../../../observe/recording/index.ts'
import type { Silences } from '../../../observe/silences/index.ts'
import { silencesSystem } from '../../../observe/silences/system.ts'
import type { SelfExamination } from '../../diagnosis/index.ts'
import {
  type ClaimAnswers,
  type DigestAnswers,
  GroupedAlerts,
  keepAcknowledgements,
  keepIncidents,
  NodeDegradations,
  NodeProblems,
  NodeTelemetry,
  PageClaims,
  QuietAlerts,
} from '../../diagnosis/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { createAsking, standardOutput } from '../../host/index.ts'
import type { SelfAnswers } from '../answers/own-answers.ts'
import { SurgeFindings } from '../answers/surge-findings.ts'
import { LogSwitches } from '../common/log-switches.ts'
import type { MonitoredNode } from '../common/monitored-node.ts'
import { EvidenceEraser } from '../evidence/evidence-eraser.ts'
import type { EvidenceKeeper } from '../evidence/evidence-keeper.ts'
import { ProfiledFindings } from '../profiles/profiled-findings.ts'
import { FollowedFindings } from '../waits/followed-findings.ts'
import { CaseDeliveries } from '../work/case-deliveries.ts'
import { CaseFindings } from '../work/case-findings.ts'
import type { NodeWork } from '../work/node-work.ts'
import { followStoredWork } from '../work/stored-work.ts'
import { WatchedWorkers } from '../workers/watched-workers.ts'
import { type ClusterLookup, clustersOf } from './cluster-verdicts.ts'
import { NodeManagement, type Restore } from './management.ts'
import { nodeViews } from './views.ts'

/**
 * How long a stopping node without storage waits for external services to close the incidents that
 * it opened there.
 */
const RESOLVING_MS = 3_000
/** The same interval at which a node checks its problems. */
const REVIEW_MS = 5_000

export interface NodeMonitoringDeps {
  readonly node: MonitoredNode
  readonly running: RunningFabric
  readonly meters: Meters
  readonly log: Log
  readonly examine: SelfExamination
  readonly probe: ProcessProbe
  readonly work: NodeWork
  readonly keeper: EvidenceKeeper
}

export class NodeMonitoring {
  readonly telemetry: NodeTelemetry
  readonly problems: NodeProblems
  readonly degradations: NodeDegradations
  /** What the monitoring routes serve. */
  readonly views: () => MonitorViews
  readonly managementViews: ManagementViews
  readonly compared: CaseFindings
  readonly eraser: EvidenceEraser
  readonly #running: RunningFabric
  readonly #management: NodeManagement
  readonly #work: NodeWork
  readonly #keeper: EvidenceKeeper
  readonly #streaks: FailureStreaks
  readonly #profiled: ProfiledFindings
  readonly #followed: FollowedFindings
  readonly #surges: SurgeFindings
  readonly #deliveries: CaseDeliveries
  readonly #workers: WatchedWorkers
  readonly #log: LogSwitches
  readonly #silences: Silences
  readonly #claims: PageClaims
  readonly #quietAlerts: QuietAlerts
  readonly #groupedAlerts: GroupedAlerts | undefined
  #stops: readonly Cancel[] = []
  #isStored = false

  constructor({ examine, keeper, log, meters, node, probe, running, work }: NodeMonitoringDeps) {
    const { fabric, host, nodeId, remote } = running
    const { env, settings, systems } = host
    this.#running = running
    const print = env.background?.print ?? standardOutput
    this.telemetry = new NodeTelemetry({ running, meters, probe, print })
    const { telemetry } = this
    this.#work = work
    this.#keeper = keeper
    this.#streaks = meters.streaks
    this.degradations = new NodeDegradations(running)
    this.#silences = systems.of(silencesSystem).api as Silences
    const place = { nodeId, clusterId: settings.clusterId }
    const { callNode } = remote
    const asking = createAsking<ClaimAnswers & DigestAnswers>({
      ...env,
      ...place,
      catalog: fabric.catalog,
      callNode,
    })
    const arbiter = () => this.degradations.arbiter()
    this.#claims = new PageClaims({ clock: env.clock, nodeId, asking, arbiter })
    this.problems = new NodeProblems(
      {
        env,
        fabric,
        callNode,
        thresholds: telemetry.thresholds,
        examine: () => this.#findings(examine),
        erasures: host.work.erasures,
        asking,
        judge: () => (this.#workers.hasFindings ? undefined : this.degradations.judgeToFollow()),
        cases: () => this.#deliveries,
        collectsCases: () => this.compared.wanted().length > 0,
        statuses: () => this.#management.views.nodes().map(({ status }) => status),
        silences: {
          of: (problem) => this.#silenceOf(problem),
          observe: (observer) => this.#silences.observe(observer),
        },
        audit: systems.of(auditSystem).api as Audit,
      },
      place,
    )
    this.#groupedAlerts = this.#groupAlerts()
    this.#quietAlerts = new QuietAlerts({
      clock: env.clock,
      alerts: telemetry.alerts,
      notifier: this.#groupedAlerts ?? telemetry.notifier,
      mayBeSilenced: (alert) =>
        this.#silences
          .running()
          .some((one) => mayCover(one, alert, { nodeId, clusterId: settings.clusterId })),
      problems: this.problems,
      isAnySilenced: () => this.#silences.running().length > 0,
      isSilenced: (alert) => this.#isLeftToOthers(alert) || this.#isSilenced(alert),
    })
    const { problems } = this
    telemetry.monitor.attachVerdict(() => problems.verdict)
    this.#log = new LogSwitches(log, env)
    const given = { node, running, meters, telemetry, problems, log: this.#log }
    const queues = () => systems.of(queueSystem).api
    const replicas = () => systems.of(replicasSystem).api?.ended
    const { channels = [], enabled = false, problems: sent } = settings.alerting ?? {}
    const sendsProblems = enabled && sent !== 'none' && channels.length > 0
    const watched = { env, problems, keeper, queues, replicas, sendsProblems }
    this.#workers = new WatchedWorkers(watched, place)
    this.#management = new NodeManagement({ ...given, keeper })
    const management = this.#management
    this.eraser = new EvidenceEraser({ host, log, keeper, history: management.history })
    host.work.erasures.onErased((erased) => {
      for (const part of [this.degradations, problems, telemetry.alerts, telemetry.notifier])
        part.eraseErrors(erased)
    })
    this.#profiled = new ProfiledFindings(env.clock, management.profiles)
    this.#followed = new FollowedFindings(env, management.waits, problems)
    const { clusterId } = settings
    this.#surges = new SurgeFindings({ env, clusterId, work: management.work, problems })
    const ofCases = {
      clock: env.clock,
      clusterId,
      history: management.history,
      traces: management.problemTraces,
    }
    this.compared = new CaseFindings({ ...ofCases, siblingCount: () => management.siblingCount() })
    this.#deliveries = new CaseDeliveries({ ...ofCases, nodeId })
    this.views = () => nodeViews({ ...given, management })
    this.managementViews = { ...management.views, workers: () => this.#workers.rows() }
  }

  /** The handlers for the queries that other nodes can send to this node. */
  get answers(): SelfAnswers {
    const parts = { ...this.#work.answers, ...this.degradations.answers, ...this.eraser.answers }
    return {
      ...this.#management.answers,
      ...parts,
      ...this.problems.answers,
      ...this.#claims.answers,
    }
  }

  async start(crash?: ProcessCrash, restore: Restore = (part) => part()): Promise<void> {
    const { env, storage } = this.#running.host
    this.telemetry.start((event) => this.#quietAlerts.handle(event))
    const opened = storage.open()
    this.#isStored = opened?.isDurable === true
    this.degradations.crash = crash
    if (opened !== undefined) {
      await restore(() => keepAcknowledgements(env, this.telemetry.thresholds, opened.keys))
      await restore(() => keepIncidents(env, this.telemetry.notifier, opened.keys))
    }
    const lookup: ClusterLookup = {
      ownCluster: this.#running.host.settings.clusterId,
      clusterOf: (id) => this.#management.clusterOf(id),
    }
    this.#stops = [
      this.problems.observeProblems((problem) => {
        this.#management.problemTraces.keep(problem)
        const [cluster = lookup.ownCluster] = clustersOf(problem, lookup)
        this.telemetry.alerts.showProblem(problem, cluster)
      }),
    ]
    // The stored traces of a problem are found only through that problem.
    const shared = this.#keeper.store && opened?.cluster
    await restore(() => this.problems.start(opened, shared))
    // This observer is added after that of the problems, so they already know what is silenced when
    // it runs.
    const review = () => {
      this.#quietAlerts.review()
      this.#groupedAlerts?.review()
    }
    this.#stops = [
      ...this.#stops,
      this.#silences.observe(review),
      env.timers.every(REVIEW_MS, review),
    ]
    await this.#management.start(opened, restore)
    const replicas = this.#running.host.systems.of(replicasSystem).api
    if (replicas !== undefined) replicas.ended.work = this.#management.history
    await restore(() => this.degradations.start(this.problems, opened))
    if (opened?.passive && 'shared' in opened)
      this.#stops = [
        ...this.#stops,
        await followStoredWork(env, opened, this.#management.history.archive),
      ]
    await this.#workers.start(opened)
  }

  /** Gives another node what would be lost with this one. It needs the node's links. */
  handOver(): Promise<void> {
    return this.#management.handOver()
  }

  stopProfiles(): void {
    this.#management.profiles.stop()
  }

  async stop(): Promise<void> {
    this.#followed.stop()
    this.#workers.stop()
    this.degradations.stop()
    this.#management.stop()
    await this.problems.stop()
    for (const stop of this.#stops) stop()
    if (!this.#isStored) await this.#resolveIncidents()
    this.telemetry.stop()
    this.#log.stop()
  }

  #findings(examine: SelfExamination): Finding[] {
    const found = [...examine(), ...this.#surges.attach(this.degradations.findings())]
    const followed = this.#followed.attach(this.compared.attach(this.#profiled.attach(found)))
    const { host, nodeId } = this.#running
    const streaks = this.#streaks.ongoing(host.env.clock.wall())
    const own = withLostCalls(withoutPlannedWaits(followed), streaks, nodeId)
    return this.#workers.addTo(own).map(graded)
  }

  #groupAlerts(): GroupedAlerts | undefined {
    const { env, settings } = this.#running.host
    const { alerts, notifier } = this.telemetry
    const sendsProblems = settings.alerting && settings.alerting.problems !== 'none'
    return sendsProblems
      ? new GroupedAlerts({
          clock: env.clock,
          alerts,
          notifier,
          claims: this.#claims,
          problems: this.problems,
          isSilenced: (alert) => this.#isSilenced(alert),
        })
      : undefined
  }

  #silenceOf(thing: SilencedThing): Silence | undefined {
    return silenceOf(thing, this.#silences.running(), (id) => this.#management.clusterOf(id))
  }

  /** Whether the alert stands for a problem that `alerting.problems` keeps from the channels. */
  #isLeftToOthers(alert: AlertHistoryRecord): boolean {
    const id = problemOfAlert(alert.alert_id)
    const { problems = 'own' } = this.#running.host.settings.alerting ?? {}
    if (id === undefined || problems === 'all') return false
    if (problems === 'none') return true
    return !this.problems.isSeenHere(id) && !this.#groupedAlerts?.hasSentProblemOf(alert)
  }

  /**
   * An alert that belongs to a problem is silenced along with that problem. Any other alert is
   * matched by its own cluster and node.
   */
  #isSilenced({ alert_id: id, cluster_id: cluster, node_id: node }: AlertHistoryRecord): boolean {
    const problem = this.problems.find(problemOfAlert(id) ?? this.problems.problemOf(id) ?? '')
    if (problem !== undefined) return problem.silenced !== undefined
    const subjects = [{ kind: 'cluster', id: cluster, text: cluster }] as const
    return (
      this.#silenceOf({ code: 'alert_active', nodes: node === null ? [] : [node], subjects }) !==
      undefined
    )
  }

  /** Resolves all open incidents. Without storage, no later run would know about them. */
  async #resolveIncidents(): Promise<void> {
    const over = Promise.withResolvers<void>()
    const cancel = this.#running.host.env.timers.after(RESOLVING_MS, over.resolve)
    await Promise.race([this.telemetry.notifier.resolveAll(), over.promise])
    cancel()
  }
}
