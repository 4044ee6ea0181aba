/**
 * The problems of the fabric, as this node knows them: what its own facts show and what other nodes
 * suspect, joined so that a cause stands above its effects, whoever saw them.
 */

import type { Cancel, Env } from '../../base/index.ts'
import type { CallNode } from '../../rpc/index.ts'
import type { StateStorage } from '../../storage/index.ts'
import {
  type AcknowledgementTerms,
  AlertNotFoundError,
  type Alerts,
  ProblemBook,
  SEVERITIES,
  type Suspicion,
  UNDER_WAY_SECONDS,
} from '../../telemetry/index.ts'
import {
  type FabricHealth,
  type ManagedStatus,
  type Problem,
  REPORT_FUNCTION,
  reportedProblems,
  type Silence,
} from '../../wire/index.ts'
import type { Audit } from '../audit/audit.ts'
import { troubledNodes } from '../diagnosis/self-report.ts'
import type { Fabric } from '../wiring/fabric.ts'
import { keepProblems } from './kept-problems.ts'
import { withLastWords } from './last-words.ts'
import { createOtherNodes, type OtherNodes } from './other-nodes.ts'
import { watchReports } from './report-watch.ts'
import type { SelfExamination } from './self-examination.ts'

interface NodePlace {
  readonly nodeId: string
  readonly clusterId: string
}

export interface NodeProblemsDeps {
  readonly env: Env
  readonly fabric: Pick<Fabric, 'catalog' | 'membership' | 'peers'>
  readonly callNode: CallNode
  readonly alerts: Pick<Alerts, 'acknowledge' | 'withdraw'>
  readonly examine: SelfExamination
  /** Of all nodes that are known. */
  statuses(): readonly ManagedStatus[]
  /** Planned work: its problems notify nobody. */
  readonly silences: ProblemSilences
  /** What somebody changes by way of this node may mend a problem. */
  readonly audit: Pick<Audit, 'observe'>
}

export interface ProblemSilences {
  of(problem: Problem): Silence | undefined
  observe(observer: () => void): Cancel
}

const LOOK_MS = 5_000
/** Time between two looks at what neighbours report, ms. */
const HEAR_MS = 1_000
/** Time between two questions because of that, ms, for each node of the fabric: all of them ask. */
const ASK_AGAIN_EACH_MS = 25
/** Whoever asks gets the state of now, and no node looks more often than this because of it, ms. */
const FRESH_MS = 1_000
/**
 * Within this time, s, all nodes have heard of an acknowledgement, and this one what they say
 * since.
 */
const HEARD_SECONDS = 30
/** After a verdict of failure detection, for those that come with it. */
const SOON_MS = 200

export class NodeProblems {
  readonly #deps: NodeProblemsDeps
  readonly #nodeId: string
  readonly #clock: Env['clock']
  readonly #book: ProblemBook
  readonly #others: OtherNodes
  /** Whether what neighbours report of their problems has changed. */
  readonly #hasNews: () => boolean
  readonly #stops: Cancel[] = []
  #askedMs = Number.NEGATIVE_INFINITY
  #own: readonly Suspicion[] = []
  #lookedAtMs: number | undefined
  #stopKeeping: (() => Promise<void>) | undefined
  #cancelSoon: Cancel | undefined

  constructor(deps: NodeProblemsDeps, { clusterId, nodeId }: NodePlace) {
    const { callNode, env, fabric, silences } = deps
    const { clock, random } = env
    const { catalog, membership, peers } = fabric
    this.#deps = deps
    this.#nodeId = nodeId
    this.#clock = clock
    this.#book = new ProblemBook(env, (problem) => silences.of(problem))
    this.#others = createOtherNodes({
      clock,
      random,
      clusterId,
      catalog,
      callNode,
      sources() {
        // Nodes that report no problems have none; linked ones may not have reported yet.
        const silent = peers.sender
          .connectedWith('sync/1')
          .filter((id) => catalog.reportOf(id) === undefined)
        return [...troubledNodes(catalog), ...silent].filter(
          (id) => id !== nodeId && membership.stateOf(id) !== 'failed',
        )
      },
      onNews: () => this.#join(),
    })
    this.#hasNews = watchReports(catalog, () => peers.sender.connectedWith('sync/1'))
  }

  /** Looks now, unless that was done within the last second. */
  refresh(): void {
    if (this.#lookedAtMs !== undefined && this.#clock.monotonic() - this.#lookedAtMs >= FRESH_MS)
      this.#look()
  }

  health(): FabricHealth {
    const nodes = this.#deps.statuses()
    return {
      ...this.#book.health(),
      nodes: nodes.length,
      nodes_healthy: nodes.filter((status) => status === 'healthy').length,
      nodes_pending: this.#pendingNodes(),
    }
  }

  /** The worst first, and of those the one that began first. */
  present(): readonly Problem[] {
    return this.#book.present()
  }

  /** Of the last 24 hours, the latest first. */
  past(): readonly Problem[] {
    return this.#book.past()
  }

  find(id: string): Problem | undefined {
    return this.#book.find(id)
  }

  /**
   * Undefined: it does not last.
   * @param by who did it
   */
  acknowledge(id: string, by: string, terms?: AcknowledgementTerms): Problem | undefined {
    const problem = this.#book.acknowledge(id, by, terms)
    for (const alert of problem === undefined ? [] : this.#book.alertsOf(id)) {
      try {
        this.#deps.alerts.acknowledge(alert, by, terms?.note)
      } catch (error) {
        // It has ended meanwhile.
        if (!(error instanceof AlertNotFoundError)) throw error
      }
    }
    return problem
  }

  /** Takes that back. Undefined: it does not last. */
  withdraw(id: string): Problem | undefined {
    const problem = this.#book.withdraw(id)
    for (const alert of problem === undefined ? [] : this.#book.alertsOf(id))
      this.#deps.alerts.withdraw(alert)
    return problem
  }

  /** Calls the observer when a problem begins, changes or ends. */
  observe(observer: (problem: Problem, health: FabricHealth) => void): Cancel {
    return this.#book.observe((problem) => observer(problem, this.health()))
  }

  /** What this node itself suspects, as of its last look, with who has acknowledged it. */
  own(): readonly Suspicion[] {
    return this.#own
  }

  /** The id of the problem that an alert of this node is part of now; null: none. */
  problemOf(alertId: string): string | null {
    this.refresh()
    return this.#book.problemOf(alertId)
  }

  /** Other nodes that see a problem. */
  witnessesOf(id: string): readonly string[] {
    return this.#others.witnessesOf(this.#book.faultsOf(id))
  }

  /**
   * Nodes that see an acknowledged problem, and have forgotten who did that: they were restarted,
   * and have no storage. One that finds it worse than it is known here is right to report it anew.
   */
  forgetfulWitnesses(): readonly { readonly id: string; readonly nodeId: string }[] {
    const now = this.#clock.wall()
    return this.#book.present().flatMap(({ acknowledged, id, severity }) => {
      if (acknowledged === null || now - acknowledged.at < HEARD_SECONDS) return []
      return this.#others
        .saidOf(this.#book.faultsOf(id))
        .filter(
          ({ suspicion: said }) =>
            said.acknowledged === undefined &&
            said.withdrawnAt === undefined &&
            SEVERITIES.indexOf(said.severity) >= SEVERITIES.indexOf(severity),
        )
        .map(({ nodeId }) => ({ id, nodeId }))
    })
  }

  /** @throws StorageError (by way of the promise) */
  async start(storage: StateStorage | undefined): Promise<void> {
    if (storage !== undefined)
      this.#stopKeeping = await keepProblems(this.#deps.env, this.#book, storage)
    this.#stops.push(
      this.#deps.env.timers.every(LOOK_MS, () => this.#look()),
      this.#deps.audit.observe(() => this.#lookSoon()),
      this.#deps.silences.observe(() => this.#book.markSilenced()),
      this.#deps.env.timers.every(HEAR_MS, () => this.#askForNews()),
      this.#deps.fabric.membership.observe(({ event, state }) => {
        // One that returns ends its problem.
        if (state === 'failed' || this.#isListed(event.node_id)) this.#lookSoon()
      }),
    )
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop()
    this.#cancelSoon?.()
    this.#others.stop()
    await this.#stopKeeping?.()
  }

  /** Another node may not have heard yet what is known here. */
  #isRefuted({ refutedBy = [], since = this.#clock.wall() }: Suspicion): boolean {
    return refutedBy.some(
      (id) =>
        id === this.#nodeId ||
        (this.#deps.fabric.membership.stateOf(id) !== 'failed' && this.#lastSignOf(id) > since),
    )
  }

  #lastSignOf(id: string): number {
    const { catalog, membership, peers } = this.#deps.fabric
    if (peers.sender.isConnected(id) && membership.stateOf(id) === 'alive')
      return this.#clock.wall()
    const ageMs = catalog.beatAgeMs(id)
    return ageMs === undefined ? 0 : this.#clock.wall() - ageMs / 1000 - UNDER_WAY_SECONDS
  }

  #join(): void {
    this.#book.update([
      ...this.#own,
      ...this.#others.suspicions().filter((one) => !this.#isRefuted(one)),
    ])
    for (const id of this.#book.unattended()) this.withdraw(id)
  }

  #look(): void {
    this.#own = this.#deps
      .examine()
      .map((one) => withLastWords(one, this.#others.lastAnswerOf, this.#clock.wall()))
    this.#lookedAtMs = this.#clock.monotonic()
    this.#join()
    this.#own = this.#own.map((one) => this.#book.marked(one))
    this.#ask()
  }

  #ask(): void {
    this.#askedMs = this.#clock.monotonic()
    this.#others.ask()
  }

  #askForNews(): void {
    const pauseMs = ASK_AGAIN_EACH_MS * this.#deps.fabric.peers.views.targetHint()
    if (this.#clock.monotonic() - this.#askedMs >= pauseMs && this.#hasNews()) this.#ask()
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

  /**
   * Whether it is there, can say what it suspects, and neither has done so nor reports that nothing
   * is wrong.
   */
  #isPending(id: string): boolean {
    const state = this.#deps.fabric.membership.stateOf(id)
    if (
      id === this.#nodeId ||
      state === 'failed' ||
      state === 'left' ||
      this.#others.hasAnswered(id)
    )
      return false
    const report = this.#deps.fabric.catalog.reportOf(id)?.report
    return report === undefined || reportedProblems(report).length > 0
  }

  /**
   * Among those that report at all: nodes without monitoring, and of other implementations, do not.
   */
  #pendingNodes(): number {
    const ids = new Set(
      this.#deps.fabric.catalog.functionsNamed(REPORT_FUNCTION).map(({ node_id }) => node_id),
    )
    return (
      [...ids].filter((id) => this.#isPending(id)).length + (this.#lookedAtMs === undefined ? 1 : 0)
    )
  }
}
