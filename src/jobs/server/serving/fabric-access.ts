/**
 * How the job service of a node reaches queues. If this node has the queue, an operation runs here.
 * Otherwise the call goes to the node that has it.
 */

import type { SystemHost } from '../../../cluster/contract/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import { commands, nearestName } from '../../../core/telemetry/index.ts'
import {
  answeredError,
  MISSING_FUNCTION_TEXT,
  type MpregError,
  type QueueEntry,
  RawJson,
  remoteFailure,
} from '../../../core/wire/index.ts'
import type { QueueSendOptions, QueueSendResult } from '../../wire/index.ts'
import { QueueSenderError } from '../front/errors.ts'
import type { Queue } from '../front/queue.ts'
import {
  type Arguments,
  BEING_MERGED,
  type CloneProblem,
  QueueAccess,
  type QueueLocation,
  QueueNotFoundError,
  QueueUnreachableError,
  queueNotFound,
  type SendInit,
} from '../registry/queue-access.ts'
import type { QueueTriggers } from '../registry/queue-catalog.ts'
import type { FabricQueues } from '../remote/fabric-queues.ts'
import { queueOf } from '../remote/listing.ts'
import type { MergeClaims } from '../remote/merging/claims.ts'
import type { QueueMerging } from '../remote/merging/merging.ts'
import { EXCHANGE_FUNCTION, REPORTS_CLONES_TAG } from '../remote/merging/node-questions.ts'
import { type Announced, targetOf, willMerge } from '../remote/merging/ownership.ts'
import { OutputLinks } from '../remote/output-links.ts'
import { type JobServiceDeps, parsed } from '../service/operation.ts'
import type { JoinedQueues } from './joined-queues.ts'
import { SETTLING, settleAnywhere } from './merging-calls.ts'
import { ReplacedProcess } from './replaced-process.ts'

/** The node that has the queue is a Python node, or has not announced the function. */
export class QueueFunctionMissingError extends QueueUnreachableError {
  /** It is sent to the caller with the error. */
  readonly explanation: { readonly missing_function: string }

  constructor(queue: string, node: string, fun: string) {
    const remedy = 'A Python node only accepts sends; start any other node with --enable-queue'
    super(queue, node, `${MISSING_FUNCTION_TEXT.write(fun)}. ${remedy}`)
    this.explanation = { missing_function: fun }
  }
}

export interface QueueFunctionsDeps extends JobServiceDeps {
  readonly host: SystemHost
  readonly anywhere: FabricQueues
  /** Returns undefined until the node has started. */
  joined(): JoinedQueues | undefined
  /** Undefined if the queues are stored in PostgreSQL, where names are already unique. */
  readonly claims: MergeClaims | undefined
}

/** The arguments of a call that is forwarded to another node. */
export type QueueArguments = Arguments & { readonly queue_name: string }

export class FabricAccess extends QueueAccess {
  readonly #deps: QueueFunctionsDeps
  /** Set only if the node is one of several processes, which a reload replaces. */
  readonly #replaced: ReplacedProcess | undefined
  #outputLinks: OutputLinks | undefined
  #caughtUp: Promise<unknown> | undefined

  constructor(deps: QueueFunctionsDeps) {
    super(deps.host, deps.queues)
    this.#deps = deps
    this.#replaced = deps.host.replacedNode && new ReplacedProcess(deps.host, this)
  }

  get joined(): JoinedQueues | undefined {
    return this.#deps.joined()
  }

  override get outputLinks(): OutputLinks | undefined {
    const { clusterId, joined } = this
    this.#outputLinks ??=
      joined && new OutputLinks(this.#deps.host.env.clock, joined.fabric, clusterId)
    return this.#outputLinks
  }

  protected override frameBytesFor(call: Call): number {
    return this.joined?.fabric.answerBytesMax(call) ?? super.frameBytesFor(call)
  }

  override send(
    name: string,
    payload: RawJson,
    { caller }: Call,
    init?: SendInit,
  ): Promise<QueueSendResult> {
    const { anywhere, host } = this.#deps
    return anywhere.send(name, payload, init, (queue) => host.visibility.shows(queue, caller))
  }

  override async allQueues(call: Call): Promise<QueueLocation[]> {
    await this.joined?.fabric.synced()
    const own = await super.allQueues(call)
    return [
      ...own,
      ...this.#otherQueues().map(({ entry, problem }) => this.#locationOf(entry, problem)),
    ]
  }

  override async triggers(): Promise<QueueTriggers[]> {
    // A node that has just started must first learn of the other nodes' queues.
    this.#caughtUp ??= this.joined?.catchUp()
    await this.#caughtUp
    const isReplica = this.#deps.claims === undefined
    const others = this.#otherQueues().flatMap(({ entry: { metadata, queue_name: name } }) =>
      typeof metadata.triggers !== 'string' || (isReplica && metadata.shared_id !== undefined)
        ? []
        : {
            name,
            triggers: metadata.triggers,
            requiresEncryption: metadata.require_encryption === 'true',
          },
    )
    return [...others, ...(await super.triggers())]
  }

  override keepsFailedRuns(name: string): boolean {
    if (super.isInCluster(name)) return super.keepsFailedRuns(name)
    return this.announced(name).some(
      ({ cluster_id, metadata }) => cluster_id === this.clusterId && metadata.keep_failed_runs,
    )
  }

  override isInCluster(name: string): boolean {
    const isReachable = ({ cluster_id, node_id }: QueueEntry) =>
      cluster_id === this.clusterId && this.problemOf(node_id) === undefined
    return super.isInCluster(name) || this.announced(name).some(isReachable)
  }

  /** A stored queue whose node is down counts until it is deleted or given up. */
  #otherQueues(): { readonly entry: QueueEntry; readonly problem: string | undefined }[] {
    const { anywhere, host, queues } = this.#deps
    const absent = this.joined?.absent
    const known = [...anywhere.discover(), ...(absent?.forgotten() ?? []).map(({ entry }) => entry)]
    const entries = [...new Set(known.map(({ queue_name }) => queue_name))]
      .flatMap((name) => [
        ...this.announced(name).map((entry) => ({ entry, problem: this.problemOf(entry.node_id) })),
        ...(absent?.of(name).filter(({ entry }) => !absent.isGivenUp(entry)) ?? []),
      ])
      .filter(({ entry }) => entry.cluster_id === this.clusterId && entry.node_id !== host.nodeId())
      .filter(({ entry }) => queueOf(entry) !== queues.get(entry.queue_name)?.shared?.id)
    // If several nodes share a queue, one reachable node represents them all.
    return [...Map.groupBy(entries, ({ entry }) => queueOf(entry)).values()].flatMap(
      (same) => same.find(({ problem }) => problem === undefined) ?? same.slice(0, 1),
    )
  }

  #locationOf(entry: QueueEntry, problem?: string): QueueLocation {
    const { node_id: node, queue_name: name } = entry
    const ask = async <T>(call: Call, kwargs: Arguments): Promise<T> => {
      if (problem !== undefined) throw new QueueUnreachableError(name, node, problem)
      const answer = await this.askNode(node, call, {
        queue_name: name,
        ...kwargs,
        local_only: true,
      })
      const value = answer instanceof RawJson ? answer.parse() : answer
      const failure = remoteFailure(value)
      if (failure) throw answeredError(failure)
      return value as T
    }
    return { name, node, ask, isLeaving: targetOf(entry) !== undefined }
  }

  override shows(name: string, { caller, fun }: Call): boolean {
    const refusal = this.joined?.fabric.refusalOf(caller.viewerCluster, fun)
    return refusal === undefined && this.#deps.host.visibility.shows(name, caller)
  }

  override isListed(name: string): boolean {
    return super.isListed(name) || this.announced(name).length > 0
  }

  override appears(name: string, waitMs: number, signal?: AbortSignal): Promise<boolean> {
    return this.#deps.anywhere.isKnown(name, waitMs, signal)
  }

  override async isMissing(name: string, waitMs: number): Promise<boolean> {
    return !(await this.appears(name, waitMs)) && this.absent(name).length === 0
  }

  override async create(name: string): Promise<void> {
    const { creations } = this.#deps.anywhere
    if (creations !== undefined) return creations.create(name)
    if (await this.#deps.queues.create(name)) await this.#deps.claims?.claim(name)
  }

  /** @throws {QueueSenderError} If the caller's cluster may not use `queue_send`. */
  override checkSender({ caller: { viewerCluster }, fun }: Call): void {
    const refusal = this.joined?.fabric.refusalOf(viewerCluster, 'queue_send')
    if (refusal !== undefined) throw new QueueSenderError(fun, viewerCluster, refusal)
  }

  override onceKnown<T>(result: T): T | Promise<T> {
    return this.joined?.synced()?.then(() => result) ?? result
  }

  /** The call also waits for the process that replaces the queue's own. */
  override whenFound(name: string, call: Call, run: () => unknown): unknown {
    const replaced = this.#replaced?.waitFor(name)
    if (replaced === undefined) return super.whenFound(name, call, run)
    return replaced.then(() => {
      call.signal.throwIfAborted()
      return super.whenFound(name, call, run)
    })
  }

  /** Forwards the call if another node has the queue. */
  override at<T>(
    queueName: string,
    isLocal: boolean,
    call: Call,
    kwargs: () => Arguments,
    run: (queue: Queue) => T,
    cluster?: string,
  ): T | Promise<unknown> {
    const isHere = cluster === undefined || cluster === this.clusterId
    const queue = isHere ? this.#deps.queues.get(queueName) : undefined
    if (queue !== undefined) {
      // A queue in PostgreSQL never moves.
      const merging = queue.moves && this.joined?.merging
      return merging?.isActive === true
        ? this.#atMoving(merging, queue, isLocal, call, kwargs, run)
        : run(queue)
    }
    const find = () => this.joined?.federation.directory.find(queueName, cluster)
    const ask = (): Promise<unknown> => {
      const entry = isLocal ? this.#successorOf(queueName, call) : find()
      if (entry === undefined) throw this.missing(queueName, cluster, call)
      const all = { queue_name: queueName, ...kwargs(), local_only: true }
      return this.askNode(entry.node_id, call, all, entry.cluster_id)
    }
    // The queue may have been created a moment ago, so wait for the catalog to catch up.
    const known = isLocal || find() !== undefined ? undefined : this.joined?.synced(queueName)
    return known === undefined ? ask() : known.then(ask)
  }

  /**
   * Returns where to send a call from a node that has not yet heard that the queue has moved. The
   * queue's new node itself asks for settlements and deletions, so those must not go back to it.
   */
  #successorOf(queue: string, { fun }: Call): QueueEntry | undefined {
    if (SETTLING.has(fun) || fun === 'queue_delete') return undefined
    const node = this.joined?.merging?.successorOf(queue)
    return this.announced(queue).find(({ node_id }) => node_id === node)
  }

  /**
   * Routes a call while some queue is being moved between nodes. Calls for that queue go to the
   * node that receives its messages. Only acknowledgements go to the node that delivered the
   * message.
   */
  #atMoving<T>(
    merging: QueueMerging,
    queue: Queue,
    isLocal: boolean,
    call: Call,
    kwargs: () => Arguments,
    run: (queue: Queue) => T,
  ): T | Promise<unknown> {
    const { name } = queue
    const target = merging.targetOf(name)
    const ask = (node: string, more = kwargs()): Promise<unknown> =>
      this.askNode(node, call, { queue_name: name, ...more, local_only: true })
    if (call.fun === 'queue_delete') {
      if (isLocal) return run(queue)
      // The target node knows which nodes have parts of the queue.
      if (target !== undefined) return this.askNode(target, call, { queue_name: name, ...kwargs() })
      // A node that cannot be reached keeps its part.
      const parts = merging.partsOf(name).map((node) => ask(node))
      return Promise.allSettled(parts).then(() => run(queue))
    }
    if (!SETTLING.has(call.fun)) return target === undefined ? run(queue) : ask(target)
    let others = merging.partsOf(name)
    if (target !== undefined) others = isLocal ? [] : [target]
    return others.length === 0 ? run(queue) : settleAnywhere(run(queue), kwargs(), others, ask)
  }

  /**
   * Calls the function on another node.
   * @param cluster The node's cluster, needed if only hubs know the node. It is then assumed to
   *   offer the same functions as this node.
   */
  async askNode(
    node: string,
    call: Call,
    kwargs: QueueArguments,
    cluster?: string,
  ): Promise<unknown> {
    const { queue_name: queue } = kwargs
    const fabric = this.joined?.fabric
    const offered = fabric?.catalog.functionsNamed(call.fun) ?? []
    const isKnownToHubs = fabric?.hubs?.ask !== undefined && fabric.catalog.node(node) === undefined
    const [own] = isKnownToHubs ? offered : []
    const entry =
      offered.find(({ node_id }) => node_id === node) ??
      (own && cluster && { ...own, node_id: node, cluster_id: cluster })
    if (fabric === undefined || !entry) throw new QueueFunctionMissingError(queue, node, call.fun)
    if (entry.cluster_id !== this.clusterId && kwargs.options != null)
      this.joined?.sentAbroad(entry.cluster_id, queue, parsed(kwargs.options) as QueueSendOptions)
    const answer = await fabric.callNode(entry, { kwargs }, call)
    const why = routeFailure(answer)
    if (why !== undefined)
      throw new QueueUnreachableError(queue, node, `there is no route to it (${why})`)
    return answer
  }

  /**
   * Returns the entries that other nodes, reachable or not, announce for a queue. Entries that have
   * been given up are left out.
   */
  announced(queue: string): readonly QueueEntry[] {
    const all = this.joined?.federation.directory.announced(queue) ?? []
    return all.filter((entry) => this.joined?.absent.isGivenUp(entry) !== true)
  }

  /** Returns the entries of a queue whose nodes have become unreachable. */
  absent(queue: string): readonly QueueEntry[] {
    return this.joined?.absent.of(queue).map(({ entry }) => entry) ?? []
  }

  override willMerge(name: string): boolean {
    return willMerge([this.ownClaim(name), ...this.announced(name)])
  }

  override isMerging({ moves, name }: Queue): boolean {
    if (moves === undefined) return false
    if (moves.isLeaving || (this.joined?.merging?.partsOf(name).length ?? 0) > 0) return true
    // This node may have restarted since the other one began to move its queue here.
    return this.announced(name).some((entry) => targetOf(entry) !== undefined)
  }

  override async whyIncomplete(queue: Queue): Promise<string | undefined> {
    const node = await this.joined?.merging?.asideJobs.findCopy(queue.name)
    if (this.isMerging(queue)) return BEING_MERGED
    return node && setAsideText(queue.name, node)
  }

  override async ownerlessClones(): Promise<CloneProblem[]> {
    const { joined } = this
    if (joined === undefined) return []
    const siblings = joined.fabric.siblings()
    const nodes = joined.fabric.catalog
      .functionsNamed(EXCHANGE_FUNCTION)
      .filter(({ tags }) => tags.includes(REPORTS_CLONES_TAG))
      .flatMap(({ node_id }) => (siblings.includes(node_id) ? node_id : []))
    const answers = await Promise.all(
      nodes.map((id) => joined.ask(id, { kind: 'ownerless_clones' })),
    )
    answers.push(joined.merging?.ownerlessClones() ?? [])
    return [...nodes, joined.fabric.nodeId].flatMap((node, at): CloneProblem[] => {
      const names = answers[at]
      if (!Array.isArray(names))
        return [{ problem: `${node} has not answered whether it has set aside a cloned queue` }]
      return names.map((name: string) => ({ name, problem: setAsideText(name, node) }))
    })
  }

  override hasCopySetAside(name: string): boolean {
    return this.joined?.merging?.asideJobs.hasCopy(name) === true
  }

  override jobsSetAside(
    name: string,
    ids: readonly string[],
  ): Promise<ReadonlySet<string>> | undefined {
    const jobs = this.joined?.merging?.asideJobs
    return jobs?.hasCopy(name) ? jobs.among(name, ids) : undefined
  }

  override isDivided(queue: Queue): boolean {
    if (queue.moves === undefined) return false
    if (this.hasCopySetAside(queue.name)) return true
    const others = [...this.announced(queue.name), ...(this.joined?.absent.of(queue.name) ?? [])]
    return others.length > 0 || this.isMerging(queue)
  }

  protected override isOutsideDatabase(queue: string): boolean {
    return this.announced(queue).some(
      ({ cluster_id, metadata }) =>
        cluster_id !== this.clusterId || metadata.shared_id === undefined,
    )
  }

  /** Returns the claim of this node's queue, if it has one. */
  claimId(queue: string): string | undefined {
    return this.#deps.claims?.idOf(queue)
  }

  /** Returns what this node announces about the claim of its own queue. */
  ownClaim(queue: string): Announced {
    return { ...this.here(), metadata: { ...this.#deps.claims?.announced(queue) } }
  }

  /** Returns why a node cannot be reached, or undefined if it can. */
  problemOf(nodeId: string): string | undefined {
    return nodeId === this.#deps.host.nodeId()
      ? undefined
      : this.joined?.fabric.nodeProblem(nodeId)?.text
  }

  /** Returns a reachable node of another cluster that offers a function. */
  nodeWith(fun: string, cluster: string): string | undefined {
    const entries = this.joined?.fabric.catalog.functionsNamed(fun) ?? []
    return entries.find(
      ({ cluster_id, node_id }) => cluster_id === cluster && this.problemOf(node_id) === undefined,
    )?.node_id
  }

  override missing(queueName: string, named: string | undefined, call: Call): MpregError {
    const cluster = named ?? this.joined?.federation.directory.homeOf(queueName)
    const known = this.announced(queueName)
    const unreachable = this.#unreachable(queueName, cluster, known)
    if (unreachable !== undefined) return unreachable
    const [elsewhere] = known
    if (elsewhere === undefined) return this.#notFound(queueName, call)
    // The queue has moved since the caller looked it up.
    if (cluster === undefined)
      return new QueueNotFoundError(
        `Queue ${queueName} has moved to ${elsewhere.node_id}; try again`,
      )
    return new QueueNotFoundError(
      `Queue ${queueName} does not exist in cluster ${cluster}, but in cluster ${elsewhere.cluster_id}: to use that queue, set target_cluster`,
    )
  }

  #unreachable(
    queueName: string,
    cluster: string | undefined,
    known: readonly QueueEntry[],
  ): MpregError | undefined {
    const entry = known.find(({ cluster_id }) => cluster === undefined || cluster_id === cluster)
    const problem = entry && this.problemOf(entry.node_id)
    if (entry !== undefined && problem !== undefined)
      return new QueueUnreachableError(queueName, entry.node_id, problem)
    if (cluster !== undefined && cluster !== this.clusterId) return undefined
    const [away] = this.joined?.absent.of(queueName) ?? []
    return away && new QueueUnreachableError(queueName, away.entry.node_id, away.problem)
  }

  #notFound(queueName: string, { caller }: Call): MpregError {
    const { anywhere, host } = this.#deps
    const { foreign, visibility } = host
    const [hidden] = foreign.of('queues', queueName)
    if (hidden !== undefined) {
      return new QueueNotFoundError(
        `Queue ${queueName} is offered by cluster '${hidden.cluster_id}', ${foreign.remedy(hidden.cluster_id)}`,
      )
    }
    const names = anywhere.discover().map(({ queue_name }) => queue_name)
    const nearest = nearestName(queueName, names, (other) => visibility.shows(other, caller))
    return queueNotFound(queueName, nearest)
  }
}

/** A longer reply cannot be a routing failure, so it is not parsed. */
const FAILURE_CHARACTERS_MAX = 1_000

/**
 * Returns the error code if the reply says that there is no route to the node, and undefined for
 * any other reply.
 */
function routeFailure(answer: unknown): string | undefined {
  const value =
    answer instanceof RawJson && answer.text.length < FAILURE_CHARACTERS_MAX
      ? answer.parse()
      : answer
  if (typeof value !== 'object' || value === null) return undefined
  const { error } = value as { error?: unknown }
  return error === 'fabric_route_not_found' || error === 'fabric_forward_failed' ? error : undefined
}

function setAsideText(name: string, node: string): string {
  return `${node} has set aside a copy of it. Use ${commands.queueMerge(name, node)} or ${commands.queueDiscard(name, node)}`
}
