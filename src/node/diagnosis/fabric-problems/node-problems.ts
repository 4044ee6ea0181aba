/**
 * The problems of the fabric as this node knows them. Findings from its own facts are merged with
 * those of other nodes, so that a cause is listed above its effects, whichever nodes saw them.
 */

import type { Cancel, Env } from '../../../core/base/index.ts'
import type { StateStorage } from '../../../core/storage/index.ts'
import type { ErasedErrors, RecentErasures } from '../../../core/telemetry/index.ts'
import {
  type AcknowledgementTerms,
  type Finding,
  problemOfAlert,
  type Verdict,
} from '../../../core/telemetry/index.ts'
import {
  type FabricHealth,
  type ManagedStatus,
  type Problem,
  SEVERITIES,
  type Silence,
} from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import type { ThresholdWatch } from '../../../observe/diagnosis/index.ts'
import { findingId, ProblemBook } from '../../../observe/diagnosis/index.ts'
import { Gathering, type GatheringDeps, type NodePlace } from './gathering.ts'
import { keepProblems } from './kept-problems.ts'
import { withLastWords } from './last-words.ts'
import type { DigestAnswers } from './problem-digest.ts'
import { watchReports } from './report-watch.ts'
import type { SelfExamination } from './self-examination.ts'

export interface NodeProblemsDeps extends GatheringDeps {
  readonly thresholds: Pick<ThresholdWatch, 'acknowledge' | 'withdraw'>
  readonly examine: SelfExamination
  readonly erasures?: Pick<RecentErasures, 'eraseIn'>
  /** Returns the status of every known node. */
  statuses(): readonly ManagedStatus[]
  /** Silences for planned work, whose problems trigger no notifications. */
  readonly silences: ProblemSilences
  /** Observed because a change made through this node may fix a problem. */
  readonly audit: Pick<Audit, 'observe'>
}

export interface ProblemSilences {
  of(problem: Problem): Silence | undefined
  observe(observer: () => void): Cancel
}

const LOOK_MS = 5_000
/** The interval between checks of the neighbours' reports. */
const HEAR_MS = 1_000
/**
 * The minimum interval between queries triggered by those reports, per node in the fabric. It grows
 * with the fabric because every node sends such queries.
 */
const ASK_AGAIN_EACH_MS = 25
/**
 * Callers get a current result, but their requests trigger at most one examination per this
 * interval.
 */
const FRESH_MS = 1_000
/**
 * Within this time, all nodes have learned of an acknowledgement, and this node has received their
 * updated findings.
 */
const HEARD_SECONDS = 30
/**
 * The delay after a failure detection verdict, so that verdicts that arrive together are handled
 * together.
 */
const SOON_MS = 200
/** All judges end an interval at the same time, give or take this. */
const TOGETHER_MS = 600
/** A judge needs a moment to gather what neighbours report, so it is asked again for this long. */
const GATHERED_MS = 3_000

export class NodeProblems {
  readonly answers: DigestAnswers
  readonly #deps: NodeProblemsDeps
  readonly #clock: Env['clock']
  readonly #book: ProblemBook
  readonly #gathering: Gathering
  /** Whether the problems that neighbours report have changed. */
  readonly #hasNews: () => boolean
  readonly #stops: Cancel[] = []
  readonly #examinationObservers = new Set<() => void>()
  #askedMs = Number.NEGATIVE_INFINITY
  #newsMs = Number.NEGATIVE_INFINITY
  #isAsking = false
  #mustAskAgain = false
  #isStopped = false
  #own: readonly Finding[] = []
  #lookedAtMs: number | undefined
  #stopKeeping: (() => Promise<void>) | undefined
  #cancelSoon: Cancel | undefined
  /** It is set while the list waits for the other judges. */
  #cancelWaiting: Cancel | undefined
  #hasUnjoined = false

  constructor(deps: NodeProblemsDeps, place: NodePlace) {
    const { env, fabric, silences } = deps
    const { catalog, peers } = fabric
    this.#deps = deps
    this.#clock = env.clock
    this.#book = new ProblemBook(env, (problem) => silences.of(problem))
    this.#gathering = new Gathering(deps, place)
    this.answers = {
      problemDigest: (question, cluster) =>
        cluster === place.clusterId
          ? this.#gathering.digestOf(this.#book.roots, question)
          : undefined,
    }
    this.#hasNews = watchReports(catalog, () => peers.sender.connectedWith('sync/1'))
  }

  /** Examines the node now, unless that was done within the last second. */
  refresh(): void {
    if (this.#lookedAtMs !== undefined && this.#clock.monotonic() - this.#lookedAtMs >= FRESH_MS)
      this.#look()
  }

  /** Examines the node now, because more is known about its findings. */
  examineNow(): void {
    this.#look()
  }

  /**
   * Examines the node after its detectors have judged an interval. The list changes only once the
   * other judges have been asked, or it would briefly mix the findings of two intervals.
   */
  examineWithOthers(): void {
    this.#cancelWaiting ??= this.#deps.env.timers.after(TOGETHER_MS, () => {
      this.#cancelWaiting = undefined
      this.#mustAskAgain = this.#isAsking
      this.#ask()
    })
    this.#look()
  }

  health(): FabricHealth {
    const nodes = this.#deps.statuses()
    return {
      ...this.#book.health(),
      nodes: nodes.length,
      nodes_healthy: nodes.filter((status) => status === 'healthy').length,
      nodes_pending: this.#gathering.pendingNodes() + (this.#lookedAtMs === undefined ? 1 : 0),
    }
  }

  /** The status of {@link health}, which is cheaper to read alone. */
  get verdict(): Verdict {
    return this.#book.health().status
  }

  /** Returns the ongoing problems, ordered by severity and then by start time. */
  present(): readonly Problem[] {
    return this.#book.present()
  }

  /** Returns the problems that have ended, newest first. */
  past(): readonly Problem[] {
    return this.#book.past()
  }

  find(id: string): Problem | undefined {
    return this.#book.find(id)
  }

  /**
   * Acknowledges a problem and its crossed thresholds, which may outlast it. Returns undefined if
   * the problem is not ongoing.
   * @param by Who acknowledged it.
   */
  acknowledge(id: string, by: string, terms?: AcknowledgementTerms): Problem | undefined {
    const problem = this.#book.acknowledge(id, by, terms)
    for (const alert of problem === undefined ? [] : this.#book.alertsOf(id))
      this.#deps.thresholds.acknowledge(alert, by, terms?.note)
    return problem
  }

  /** Withdraws an acknowledgement. Returns undefined if the problem is not ongoing. */
  withdraw(id: string): Problem | undefined {
    const problem = this.#book.withdraw(id)
    for (const alert of problem === undefined ? [] : this.#book.alertsOf(id))
      this.#deps.thresholds.withdraw(alert)
    return problem
  }

  /** Returns the finding with the acknowledgement of its problem, if there is one. */
  marked(finding: Finding): Finding {
    return this.#book.marked(finding)
  }

  /** Calls the observer when a problem begins, changes or ends. */
  observe(observer: (problem: Problem, health: FabricHealth) => void): Cancel {
    return this.#book.observe((problem) => observer(problem, this.health()))
  }

  /** Like {@link observe}, for observers that do not need the health of the fabric. */
  observeProblems(observer: (problem: Problem) => void): Cancel {
    return this.#book.observe(observer)
  }

  /** Calls the observer after each examination of this node, when {@link own} is up to date. */
  onExamined(observer: () => void): Cancel {
    this.#examinationObservers.add(observer)
    return () => void this.#examinationObservers.delete(observer)
  }

  /** Whether one of this node's own findings is the problem, or a part of it. */
  isSeenHere(id: string): boolean {
    const findingIds = this.#book.findingIdsOf(id)
    return this.#own.some((one) => findingIds.includes(findingId(one)))
  }

  /** Returns the same finding as each other node reports it. */
  reportsOfOthers(finding: Finding): Finding[] {
    return this.#gathering.others.saidOf([findingId(finding)]).map((said) => said.finding)
  }

  faultIdsOf(id: string): readonly string[] {
    return this.#book.faultIdsOf(id)
  }

  /** Returns this node's own findings from its last examination, with their acknowledgements. */
  own(): readonly Finding[] {
    return this.#own
  }

  /**
   * Returns the id of the problem that one of this node's alerts currently belongs to, or null if
   * there is none.
   */
  problemOf(alertId: string): string | null {
    this.refresh()
    return problemOfAlert(alertId) ?? this.#book.problemOf(alertId)
  }

  /** The judge from which this node has its problems. Only that knows their witnesses. */
  get judge(): string | undefined {
    return this.#gathering.judge
  }

  /** Returns the other nodes that see a problem. */
  witnessesOf(id: string): readonly string[] {
    const reports = this.#gathering.others.saidOf(this.#book.findingIdsOf(id))
    return [...new Set(reports.map(({ nodeId }) => nodeId))]
  }

  /**
   * Returns the nodes that see an acknowledged problem but have lost the acknowledgement, because
   * they restarted without storage. A node that rates the problem as more severe than this node
   * does is excluded, since it is right to report it again.
   */
  forgetfulWitnesses(): readonly { readonly id: string; readonly nodeId: string }[] {
    const now = this.#clock.wall()
    return this.#book.present().flatMap(({ acknowledged, id, severity }) => {
      if (acknowledged === null || now - acknowledged.at < HEARD_SECONDS) return []
      return this.#gathering.others
        .saidOf(this.#book.findingIdsOf(id))
        .filter(
          ({ finding: said }) =>
            said.acknowledged === undefined &&
            said.withdrawnAt === undefined &&
            SEVERITIES.indexOf(said.severity) >= SEVERITIES.indexOf(severity),
        )
        .map(({ nodeId }) => ({ id, nodeId }))
    })
  }

  /**
   * Rejects with `StorageError` if the stored problems cannot be read.
   * @param shared The storage in which all replicas keep their problems, if they do.
   */
  async start(storage: StateStorage | undefined, shared?: StateStorage['cluster']): Promise<void> {
    if (storage !== undefined)
      this.#stopKeeping = await keepProblems(this.#deps.env, this.#book, storage, shared)
    this.#stops.push(
      this.#deps.env.timers.every(LOOK_MS, () => this.#look()),
      this.#deps.audit.observe(() => this.#lookSoon()),
      this.#deps.silences.observe(() => this.#book.markSilenced()),
      this.#deps.env.timers.every(HEAR_MS, () => this.#askForNews()),
      this.#deps.fabric.membership.observe(({ event, state }) => {
        // A node that comes back resolves the problem that lists it.
        if (state === 'failed' || this.#isListed(event.node_id)) this.#lookSoon()
      }),
    )
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const stop of this.#stops.splice(0)) stop()
    this.#cancelSoon?.()
    this.#cancelWaiting?.()
    this.#gathering.others.stop()
    await this.#stopKeeping?.()
  }

  eraseErrors(erased: ErasedErrors): void {
    this.#book.eraseErrors(erased)
    erased.eraseIn(this.#own)
    this.#gathering.dropDigests()
  }

  #join(): void {
    this.#hasUnjoined = this.#cancelWaiting !== undefined
    if (this.#hasUnjoined) return
    const { findings, roots } = this.#gathering.with(this.#own)
    this.#deps.erasures?.eraseIn([findings, roots])
    this.#book.update(findings, roots)
    this.#gathering.dropDigests()
    for (const id of this.#book.unattended()) this.withdraw(id)
  }

  #look(): void {
    this.#own = this.#deps
      .examine()
      .map((one) =>
        withLastWords(one, (id) => this.#gathering.others.lastAnswerOf(id), this.#clock.wall()),
      )
    this.#lookedAtMs = this.#clock.monotonic()
    this.#join()
    this.#own = this.#own.map((one) => this.#book.marked(one))
    for (const observer of this.#examinationObservers) observer()
    this.#ask()
  }

  #ask(): void {
    this.#askedMs = this.#clock.monotonic()
    if (this.#isAsking) return
    this.#isAsking = true
    void this.#gathering.gather(this.#own.length > 0).then((hasNews) => {
      this.#isAsking = false
      if (this.#isStopped) return
      if (this.#mustAskAgain) {
        this.#mustAskAgain = false
        this.#ask()
      } else if (hasNews || this.#hasUnjoined) this.#join()
    })
  }

  #askForNews(): void {
    const pauseMs = ASK_AGAIN_EACH_MS * this.#deps.fabric.peers.views.targetHint()
    const nowMs = this.#clock.monotonic()
    if (nowMs - this.#askedMs < pauseMs) return
    if (this.#hasNews()) this.#newsMs = nowMs
    if (nowMs - this.#newsMs <= (this.judge === undefined ? 0 : GATHERED_MS)) this.#ask()
  }

  #isListed(id: string): boolean {
    return this.#book.present().some(({ nodes }) => nodes.includes(id))
  }

  #lookSoon(): void {
    this.#cancelSoon ??= this.#deps.env.timers.after(SOON_MS, () => {
      this.#cancelSoon = undefined
      this.#look()
    })
  }
}
