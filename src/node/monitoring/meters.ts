/**
 * The measurements that a node takes from its creation on: requests, publications, links to peers,
 * the outcome of calls over those links, and the history of all these. The node's components report
 * here, and telemetry.ts evaluates the results.
 */
import { type Env, SlidingWindow } from '../../base/index.ts'
import {
  type Caller,
  type CallOutcome,
  FailedElsewhere,
  type RequestObserver,
} from '../../rpc/index.ts'
import type { Settings } from '../../settings/index.ts'
import type { NodeStorage } from '../../storage/index.ts'
import {
  createFailureCounts,
  createRequestTally,
  createSystemMeter,
  EventLog,
  type FailureCounts,
  FederationLinks,
  HangWatch,
  type RequestTally,
  type SystemMeter,
  type WorkTable,
} from '../../telemetry/index.ts'
import type { CircuitState } from '../../transport/index.ts'
import {
  type Command,
  errorLine,
  NODE_QUESTIONS,
  RPC_CODES,
  RpcError,
  type RpcRequest,
} from '../../wire/index.ts'
import { type CallNotes, createCallNotes, SLOW_MS } from '../management/calls/recent-calls.ts'
import { ConnectionMeters } from '../work/connection-meters.ts'
import { measuredStorage } from '../work/measured-storage.ts'
import { createFunctionFailures, type FunctionFailures } from './function-failures.ts'
import { FunctionWindow } from './function-window.ts'
import { createLinkHealth, type LinkHealth } from './link-health.ts'

export interface MetersDeps {
  readonly env: Env
  readonly settings: Settings
  readonly work: WorkTable
  /**
   * Functions that wait for an event, such as long polls. Their duration says nothing about this
   * node or a link.
   */
  readonly waitingFunctions: ReadonlySet<string>
  connections(): number
  subscribers(): number
}

/**
 * A call of a waiting function that took at least this long is assumed to have waited on purpose.
 */
const WAIT_MS = 50

export class Meters implements RequestObserver {
  readonly events: EventLog
  readonly links: FederationLinks
  readonly linkHealth: LinkHealth
  readonly rpc: SystemMeter
  readonly pubsub: SystemMeter
  /** Calls that failed or were slow. */
  readonly calls: CallNotes
  /** Requests that failed, here or on another node. */
  readonly failed: FailureCounts
  /** Requests in the last five minutes that the caller was not authorized to make. */
  readonly forbidden: SlidingWindow
  /** The calls of each function, as the table of measurements reports them. */
  readonly functions: FunctionWindow
  /** Functions of this node that throw. */
  readonly failures: FunctionFailures
  /** Functions of this node whose calls hang. */
  readonly hangs: HangWatch
  /**
   * Counts the federation policy's verdicts on nodes of other clusters. Undefined if
   * `emit_federation_metrics` is off.
   */
  readonly federationDecisions: Record<string, number> | undefined
  readonly connections: ConnectionMeters
  /** Returns the storage with its operations measured. */
  readonly measuredStorage: (storage: NodeStorage) => NodeStorage
  readonly #waitingFunctions: ReadonlySet<string>
  readonly #clusterId: Settings['clusterId']
  /** Accumulates successful calls and records them in batches. */
  readonly #tally: RequestTally

  constructor({ connections, env, settings, subscribers, waitingFunctions, work }: MetersDeps) {
    this.#waitingFunctions = waitingFunctions
    const { clock } = env
    const { clusterId, federationConfig, name } = settings
    this.#clusterId = clusterId
    this.connections = new ConnectionMeters(clock, work)
    this.measuredStorage = (storage) => measuredStorage(storage, clock, work)
    this.events = new EventLog(env, { settle: () => this.#tally.settle() })
    this.links = new FederationLinks({
      clock,
      systemName: name,
      localClusterId: clusterId,
    })
    this.linkHealth = createLinkHealth(clock)
    this.rpc = createSystemMeter(clock, {
      system: 'rpc',
      systemName: name,
      activeConnections: connections,
      settle: () => this.#tally.settle(),
    })
    this.#tally = createRequestTally(this.rpc, this.events)
    this.pubsub = createSystemMeter(clock, {
      system: 'pubsub',
      systemName: name,
      activeConnections: subscribers,
    })
    this.calls = createCallNotes(clock)
    this.failed = createFailureCounts(clock)
    this.forbidden = new SlidingWindow(clock, { windowMs: 5 * 60_000, buckets: 30 })
    this.functions = new FunctionWindow(clock)
    this.failures = createFunctionFailures(clock)
    this.hangs = new HangWatch(clock)
    this.federationDecisions = federationConfig.emitFederationMetrics ? {} : undefined
  }

  /** Records that a command from another node ran slowly on this node. */
  tookLong(fun: string, durationMs: number): void {
    this.calls.noteLong(fun, durationMs)
    this.hangs.took(fun, durationMs)
  }

  /** Records that one dependency level of a request's commands has finished. */
  level(request: RpcRequest, index: number, level: readonly Command[], durationMs: number): void {
    this.events.report({
      kind: 'dependency_resolved',
      id: request.u,
      level: index,
      commands: level.map((cmd) => cmd.fun),
      latencyMs: durationMs,
      ok: true,
    })
  }

  /** Records that a request was answered, or that its caller has disconnected. */
  ended(
    request: RpcRequest,
    durationMs: number,
    nowMs: number,
    error: unknown,
    caller: Caller,
  ): void {
    const { cmds, u } = request
    const fun = cmds[0]?.fun ?? ''
    const isFailed = error !== undefined
    const hasWaited =
      durationMs >= WAIT_MS &&
      !isFailed &&
      cmds.some((command) => this.#waitingFunctions.has(command.fun))
    if (isFailed) this.failed.record(fun, this.#noteFailure(request, caller, durationMs, error))
    else if (durationMs >= SLOW_MS && !hasWaited) {
      this.calls.note(request, caller, durationMs, error)
      for (const command of cmds) this.hangs.took(command.fun, durationMs)
    }
    if (!isFailed && !hasWaited && this.events.leavesOut(nowMs)) {
      this.#tally.add(durationMs, nowMs)
      return
    }
    this.#tally.settle()
    this.rpc.record(hasWaited ? null : durationMs, !isFailed, nowMs)
    if (error instanceof RpcError && error.rpcCode === RPC_CODES.forbidden) this.forbidden.record()
    const failure = isFailed ? errorLine(error) : undefined
    this.events.answered(u, 'rpc', fun, durationMs, nowMs, failure)
  }

  /** Records the end of a call over a link to another node. */
  callEnded({
    cluster,
    durationMs,
    error,
    fun,
    hop,
    hopCount,
    requestId,
    target,
  }: CallOutcome): void {
    if (NODE_QUESTIONS.has(fun)) return
    const hasWaited =
      durationMs >= WAIT_MS && error === undefined && this.#waitingFunctions.has(fun)
    this.links.forwarded(hop, hasWaited ? null : durationMs, error === undefined)
    if (!hasWaited) this.linkHealth.used(hop, durationMs, error === undefined)
    const isForeign = cluster !== this.#clusterId
    // The hop need not be recorded if the request's timeline is not kept.
    if (!isForeign && !this.events.hasRoom() && !this.events.isKept(requestId)) return
    this.events.report({
      kind: 'hop',
      id: requestId,
      system: 'rpc',
      targetNode: target,
      targetCluster: cluster,
      foreign: isForeign,
      latencyMs: durationMs,
      ok: error === undefined,
      ...(hopCount !== undefined && { hopCount }),
      ...(error !== undefined && { error: error.message }),
    })
  }

  /**
   * Records a message that was published on this node and delivered to `deliveries` local
   * subscribers.
   * @param nowMs The monotonic time at which publishing finished.
   */
  published(
    topic: string,
    messageId: string,
    deliveries: number,
    durationMs: number,
    nowMs: number,
  ): void {
    // The publication and each of its deliveries count as one operation each.
    this.pubsub.record(durationMs, true, nowMs, 1 + deliveries)
    this.events.answered(messageId, 'pubsub', topic, durationMs, nowMs)
  }

  /** Records that a request published a message. {@link published} counts the message too. */
  publishedByRequest(
    requestId: string,
    topic: string,
    subscribers: number,
    durationMs: number,
  ): void {
    this.events.report({
      kind: 'publish',
      id: requestId,
      topic,
      from: 'rpc',
      subscribers,
      latencyMs: durationMs,
      ok: true,
    })
  }

  /** Records a successful or failed attempt to subscribe or unsubscribe. */
  subscribed(ok: boolean): void {
    this.pubsub.record(null, ok)
  }

  /** Records a state change in the circuit breaker of a peer link. */
  breakerChanged(peer: string, state: CircuitState): void {
    this.events.report({ kind: 'circuit_breaker', id: `breaker ${peer}`, endpoint: peer, state })
  }

  /**
   * Records that a node was refused as a peer.
   * @param verdict The federation policy's verdict, if that was the reason.
   */
  peerRefused(verdict: string | undefined): void {
    if (verdict !== undefined) this.decided(verdict)
  }

  /** Records the federation policy's verdict on a node of another cluster. */
  decided(verdict: string): void {
    if (this.federationDecisions !== undefined)
      this.federationDecisions[verdict] = (this.federationDecisions[verdict] ?? 0) + 1
  }

  /** Records a failed request and returns the reason for the failure. */
  #noteFailure(...[request, caller, ms, error]: Parameters<CallNotes['note']>): string {
    return error instanceof FailedElsewhere
      ? error.message
      : this.calls.note(request, caller, ms, error).reason
  }
}
