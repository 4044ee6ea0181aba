/**
 * Gets what the rest of the fabric has found. A judge gathers the findings of all nodes, and each
 * other node takes the problems from one judge (problem-digest.ts).
 */
import type { Env } from '../../../core/base/index.ts'
import type { CallNode } from '../../../core/rpc/index.ts'
import { type Finding, UNDER_WAY_SECONDS } from '../../../core/telemetry/index.ts'
import { REPORT_FUNCTION, reportedProblems } from '../../../core/wire/index.ts'
import type { ListedRoot } from '../../../observe/diagnosis/index.ts'
import { type Asking, type Fabric, troubledNodes } from '../../host/index.ts'
import type { CaseSupplier } from './case-exchange.ts'
import { FindingsVersion } from './findings-version.ts'
import { FollowedJudge, type Gathered } from './followed-judge.ts'
import { OtherNodes } from './other-nodes.ts'
import {
  type Digest,
  type DigestAnswers,
  type DigestQuestion,
  DigestWriter,
} from './problem-digest.ts'

export interface NodePlace {
  readonly nodeId: string
  readonly clusterId: string
}

export interface GatheringDeps {
  readonly env: Env
  readonly fabric: Pick<Fabric, 'catalog' | 'membership' | 'peers'>
  readonly callNode: CallNode
  readonly asking: Pick<Asking<DigestAnswers>, 'ask'>
  /** Returns the node to take the problems from, or undefined if this one gathers the findings. */
  judge(): string | undefined
  cases?(): CaseSupplier
  collectsCases?(): boolean
}

export class Gathering {
  readonly others: OtherNodes
  readonly #deps: GatheringDeps
  readonly #nodeId: string
  readonly #clock: Env['clock']
  readonly #followed: FollowedJudge
  readonly #version: FindingsVersion
  #hasGathered = false
  /** It is made when a node first asks for the current list. */
  #digests: DigestWriter | undefined

  constructor(deps: GatheringDeps, { clusterId, nodeId }: NodePlace) {
    const { asking, callNode, env, fabric } = deps
    const { clock, random } = env
    this.#deps = deps
    this.#nodeId = nodeId
    this.#clock = clock
    this.others = new OtherNodes({
      ...{ clock, random, clusterId, callNode, catalog: fabric.catalog },
      sources: () => this.#sources(),
      cases: () => deps.cases?.(),
    })
    this.#followed = new FollowedJudge(clock, asking, nodeId)
    this.#version = new FindingsVersion(clock)
  }

  get judge(): string | undefined {
    return this.#followed.digest?.judge
  }

  /**
   * Asks the judge, or all nodes if that does not answer or is out of date. Resolves with whether
   * there may be news, and never rejects. Two calls must not overlap.
   */
  async gather(hasOwnFindings: boolean): Promise<boolean> {
    const isTroubled = hasOwnFindings || this.#sources().length > 0
    const judge = isTroubled ? this.#deps.judge() : undefined
    const isCredible = (one: Finding) => !this.#isRefuted(one)
    if (judge !== undefined && (await this.#followed.ask(judge, isCredible))) {
      const { collectors = [] } = this.#followed.digest ?? {}
      void this.others.onlySupply(collectors.filter((id) => id !== this.#nodeId))
      return true
    }
    const hasNews = (await this.others.ask()) || this.judge !== undefined
    this.#followed.forget()
    this.#hasGathered = true
    return hasNews
  }

  with(own: readonly Finding[]): Gathered {
    const followed = this.#followed.problemsWith(own)
    if (followed !== undefined) return followed
    const others = this.others.findings().filter((one) => !this.#isRefuted(one))
    return { findings: [...own, ...others], roots: [] }
  }

  /** Returns undefined unless this node has gathered the findings itself. */
  digestOf(roots: readonly ListedRoot[], question: DigestQuestion): Digest | undefined {
    if (!this.#hasGathered || this.judge !== undefined) return undefined
    this.#digests ??= new DigestWriter({ clock: this.#clock, version: this.#version }, roots, {
      nodes_pending: this.pendingNodes(),
      collectors: [
        ...(this.#deps.collectsCases?.() ? [this.#nodeId] : []),
        ...this.others.collectors,
      ],
    })
    const used = this.others.findingsOf(question.node_id).filter((one) => !this.#isRefuted(one))
    return this.#digests.write(question, used)
  }

  /** Call this whenever the list of problems has changed. */
  dropDigests(): void {
    this.#digests = undefined
  }

  /**
   * Counts the nodes whose findings are still awaited. Nodes without monitoring and nodes of other
   * implementations cannot report any.
   */
  pendingNodes(): number {
    const { digest } = this.#followed
    if (digest !== undefined) return digest.nodes_pending
    const reporting = this.#deps.fabric.catalog.functionsNamed(REPORT_FUNCTION)
    const ids = new Set(reporting.map(({ node_id }) => node_id))
    return [...ids].filter((id) => this.#isPending(id)).length
  }

  /**
   * Nodes that report no problems need not be queried. Linked nodes without any report are queried,
   * because they may not have sent one yet.
   */
  #sources(): string[] {
    const { catalog, membership, peers } = this.#deps.fabric
    const silent = peers.sender
      .connectedWith('sync/1')
      .filter((id) => catalog.reportOf(id) === undefined)
    return [...troubledNodes(catalog), ...silent].filter(
      (id) => id !== this.#nodeId && membership.stateOf(id) !== 'failed',
    )
  }

  /** Whether this node has newer information that contradicts another node's finding. */
  #isRefuted({ refutedBy = [], since = this.#clock.wall() }: Finding): boolean {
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

  /**
   * Whether this node is still waiting for another node's findings. That is the case if the node is
   * up, has not answered a query, and has not reported that it has no problems.
   */
  #isPending(id: string): boolean {
    const state = this.#deps.fabric.membership.stateOf(id)
    if (
      id === this.#nodeId ||
      state === 'failed' ||
      state === 'left' ||
      this.others.hasAnswered(id)
    )
      return false
    const report = this.#deps.fabric.catalog.reportOf(id)?.report
    return report === undefined || reportedProblems(report).length > 0
  }
}
