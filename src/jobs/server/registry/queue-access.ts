/**
 * How the job service reaches queues. This class knows only those of its own registry, which is all
 * that a process without a fabric needs. A node uses the subclass in serving/fabric-access.ts.
 */

import type { Env } from '../../../core/base/index.ts'
import type { Call } from '../../../core/rpc/calls.ts'
import type { EventLog } from '../../../core/telemetry/index.ts'
import { MpregError, type RawJson, workflowOfQueue } from '../../../core/wire/index.ts'
import type {
  OutputBatch,
  QueueMessageGuarantee,
  QueueSendOptions,
  QueueSendResult,
} from '../../wire/index.ts'
import { checkMessageId } from '../front/config.ts'
import { missingQueueHint } from '../front/errors.ts'
import { roomWithin } from '../front/frame-room.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueTriggers } from './queue-catalog.ts'
import type { QueueRegistry } from './queue-registry.ts'

/** The node, worker or client that runs the job service. */
export interface ServiceHost {
  readonly env: Env
  readonly settings: {
    readonly clusterId: string
    readonly clientMessageBytesMax: number
  }
  readonly events?: Pick<EventLog, 'report'> | undefined
  nodeId(): string
}

export type Arguments = Readonly<Record<string, unknown>>

export interface SendInit {
  readonly topic?: string | undefined
  readonly guarantee?: QueueMessageGuarantee | undefined
  readonly options?: QueueSendOptions | undefined
  readonly messageId?: string | undefined
  readonly targetCluster?: string | undefined
}

/** Passes live output between replicas. remote/output-links.ts implements it. */
export interface OutputRelay {
  readonly isEmpty: boolean
  isSibling(nodeId: string): boolean
  ask(keys: readonly string[]): void
  noteWish(nodeId: string, key: string): void
  pass(batches: readonly OutputBatch[]): void
  expire(): void
}

/** One queue of the cluster. Before a merge, several can have the same name. */
export interface QueueLocation {
  readonly name: string
  readonly node: string
  /** Whether the queue's node has announced its merge, and so forwards calls to the target. */
  readonly isLeaving?: boolean | undefined
  /**
   * Calls `run` if the queue is on this node, and otherwise forwards the call with `kwargs`.
   * Rejects with `QueueUnreachableError`, or with the error of the other node.
   */
  ask<T>(call: Call, kwargs: Arguments, run: (queue: Queue) => Promise<T>): Promise<T>
}

export interface CloneProblem {
  /** The name of the queue. A node that has not answered may have a clone of any. */
  readonly name?: string
  readonly problem: string
}

export const BEING_MERGED = 'it is being merged, so try again when that has ended'

export class QueueAccess {
  readonly #host: ServiceHost
  readonly #queues: QueueRegistry

  constructor(host: ServiceHost, queues: QueueRegistry) {
    this.#host = host
    this.#queues = queues
  }

  get clusterId(): string {
    return this.#host.settings.clusterId
  }

  /** Identifies this node, for results that name the node that has the queue. */
  here(): { readonly node_id: string; readonly cluster_id: string } {
    return { node_id: this.#host.nodeId(), cluster_id: this.clusterId }
  }

  /**
   * Returns the named cluster, or else the caller's, so that the queues of another cluster are not
   * changed by mistake.
   */
  clusterFor(call: Call, named: string | null): string {
    return named ?? call.caller.viewerCluster
  }

  get outputLinks(): OutputRelay | undefined {
    return undefined
  }

  /** Returns the maximum size of the reply in bytes. */
  bytesFor(call: Call, asked: number | null): number {
    return Math.min(asked ?? Number.POSITIVE_INFINITY, roomWithin(this.frameBytesFor(call)))
  }

  protected frameBytesFor(_call: Call): number {
    return this.#host.settings.clientMessageBytesMax
  }

  /**
   * Throws if the caller may not add messages. Only the callers of other clusters can be refused.
   */
  checkSender(_call: Call): void {}

  /**
   * Calls `run` once {@link at} can tell where a queue is, which is usually at once. Otherwise the
   * call waits for a look into the database. Calls keep their order.
   */
  whenFound(name: string, call: Call, run: () => unknown): unknown {
    const lookUp = this.#queues.lookFor(name, () => this.isOutsideDatabase(name))
    if (lookUp === undefined) return run()
    return lookUp.then(() => {
      call.signal.throwIfAborted()
      return run()
    })
  }

  /** Returns whether another cluster, or a node with a storage of its own, announces the queue. */
  protected isOutsideDatabase(_name: string): boolean {
    return false
  }

  /**
   * Calls `run` with a queue.
   * @param _kwargs Builds the arguments of a forwarded call, apart from the queue's name.
   * @param cluster The cluster of the queue, or undefined for any cluster.
   */
  at<T>(
    name: string,
    _isLocal: boolean,
    call: Call,
    _kwargs: () => Arguments,
    run: (queue: Queue) => T,
    cluster?: string,
  ): T | Promise<unknown> {
    const queue = (cluster ?? this.clusterId) === this.clusterId && this.#queues.get(name)
    if (!queue) throw this.missing(name, cluster, call)
    return run(queue)
  }

  async send(
    name: string,
    payload: RawJson,
    _call: Call,
    init: SendInit = {},
  ): Promise<QueueSendResult> {
    const { guarantee, messageId, options, topic = name } = init
    const id = messageId === undefined ? undefined : checkMessageId(name, messageId)
    return this.#queues.send(name, { topic, payload, guarantee, options, id })
  }

  /** Returns every queue of this cluster, reachable or not. It checks no rights. */
  async allQueues(_call: Call): Promise<QueueLocation[]> {
    const queues = await this.#queues.listCurrent()
    return queues.map((queue) => ({
      name: queue.name,
      node: this.#host.nodeId(),
      ask: (_asked, _kwargs, run) => run(queue),
    }))
  }

  /** Returns the triggers of all workflows of this cluster, reachable or not. */
  async triggers(): Promise<QueueTriggers[]> {
    return [...(await this.#queues.triggers())]
  }

  /** Returns the option `keep_failed_runs` of a queue, wherever in the cluster that is. */
  keepsFailedRuns(name: string): boolean {
    return this.#queues.get(name)?.config.keep_failed_runs === true
  }

  /** Like {@link isListed}, but the queues of other clusters do not count. */
  isInCluster(name: string): boolean {
    return this.#queues.get(name) !== undefined
  }

  /**
   * Delays the result of a change until linked nodes know about it, because the caller's next
   * request may go to one of them.
   */
  onceKnown<T>(result: T): T | Promise<T> {
    return result
  }

  /** Returns whether the caller may make its call on a queue that it has not named. */
  shows(_name: string, _call: Call): boolean {
    return true
  }

  /** Creates a queue with the default options, unless it exists. */
  async create(name: string): Promise<void> {
    await this.#queues.create(name)
  }

  /** Returns whether the queue is known right now. */
  isListed(name: string): boolean {
    return this.#queues.get(name) !== undefined
  }

  /** Like {@link isListed}, but gives another node this much time to announce the queue. */
  async appears(name: string, _waitMs: number, _signal?: AbortSignal): Promise<boolean> {
    return this.isListed(name)
  }

  /** Resolves with true if the queue does not appear, and is not on an unreachable node either. */
  async isMissing(name: string, _waitMs: number): Promise<boolean> {
    return !this.isListed(name)
  }

  /** Returns whether the queues of this name are going to be merged. */
  willMerge(_name: string): boolean {
    return false
  }

  /** Returns whether a job that this queue does not know may be on its way to or from it. */
  isMerging(_queue: Queue): boolean {
    return false
  }

  /** Returns why some jobs of this name may be in no queue that can be listed, if that is so. */
  async whyIncomplete(_queue: Queue): Promise<string | undefined> {
    return undefined
  }

  /** Like {@link whyIncomplete}, by name, for the cloned queues whose name no queue serves. */
  async ownerlessClones(): Promise<CloneProblem[]> {
    return []
  }

  /** Returns whether another node has set aside a queue of this name, whose jobs still count. */
  hasCopySetAside(_name: string): boolean {
    return false
  }

  /** Finds those of the jobs that may be in a copy that is set aside, if the queue has any copy. */
  jobsSetAside(_name: string, _ids: readonly string[]): Promise<ReadonlySet<string>> | undefined {
    return undefined
  }

  /** Returns whether another queue of this name exists, so that a merge may still bring jobs. */
  isDivided(_queue: Queue): boolean {
    return false
  }

  /** Returns the error for a queue that cannot be reached. */
  missing(name: string, _cluster: string | undefined, _call: Call): MpregError {
    return queueNotFound(name, undefined)
  }
}

/** No node has a queue of this name. */
export class QueueNotFoundError extends MpregError {
  override readonly name = 'QueueNotFoundError'
  readonly code = 'queue_not_found'
}

/** The nodes that have the queue cannot be reached. */
export class QueueUnreachableError extends MpregError {
  override readonly name = 'QueueUnreachableError'
  readonly code = 'queue_unreachable'
  /** The doctor links failing calls to the loss of these nodes. */
  readonly unreachedNodes: readonly string[]

  constructor(queue: string, node: string, why: string) {
    super(
      `queue ${queue} is on ${node}, which cannot be asked: ${why}; mpreg explain queue ${queue} shows every node that has it`,
    )
    this.unreachedNodes = [node]
  }
}

/** @param nearest The most similar name of an existing queue. */
export function queueNotFound(queueName: string, nearest: string | undefined): QueueNotFoundError {
  const workflow = workflowOfQueue(queueName)
  if (workflow !== undefined) {
    const similar = nearest && workflowOfQueue(nearest)
    const guess = similar === undefined ? '.' : `; did you mean '${similar}'?`
    return new QueueNotFoundError(
      `Queue ${queueName} does not exist, because no worker has declared workflow '${workflow}'${guess} If a worker defines it, look in its log for an option that was refused`,
    )
  }
  return new QueueNotFoundError(`Queue ${queueName} does not exist; ${missingQueueHint(nearest)}`)
}
