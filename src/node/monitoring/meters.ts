/**
 * What a node measures from its creation on: requests, publications, the links to peers and what
 * became of calls over them, and the history of all that. The parts of the node report here;
 * telemetry.ts draws conclusions from it.
 */
import { type Env, SlidingWindow } from '../../base/index.ts'
import {
  type Caller,
  type CallOutcome,
  FailedElsewhere,
  type RequestObserver,
} from '../../rpc/index.ts'
import type { Settings } from '../../settings/index.ts'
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
import { Callers } from '../management/calls/callers.ts'
import { type CallNotes, createCallNotes, SLOW_MS } from '../management/calls/recent-calls.ts'
import { createFunctionFailures, type FunctionFailures } from './function-failures.ts'
import { createLinkHealth, type LinkHealth } from './link-health.ts'

export interface MetersDeps {
  readonly env: Env
  readonly settings: Settings
  /**
   * Functions that wait for something to come: how long they take says nothing about this node or a
   * link.
   */
  readonly waitingFunctions: ReadonlySet<string>
  connections(): number
  subscribers(): number
}

/** Calls that took longer may have been meant to wait. */
const WAIT_MS = 50

export class Meters implements RequestObserver {
  readonly events: EventLog
  readonly links: FederationLinks
  readonly linkHealth: LinkHealth
  readonly rpc: SystemMeter
  readonly pubsub: SystemMeter
  /** Calls that did not go well. */
  readonly calls: CallNotes
  /** Requests that failed, here or on another node. */
  readonly failed: FailureCounts
  /** Requests of the last five minutes that the caller had no right to make. */
  readonly forbidden: SlidingWindow
  /** Functions of this node that throw. */
  readonly failures: FunctionFailures
  /** Functions of this node whose calls do not end. */
  readonly hangs: HangWatch
  /**
   * Foreign nodes by what the federation policy made of them; undefined where
   * `emit_federation_metrics` is off.
   */
  readonly federationDecisions: Record<string, number> | undefined
  readonly #waitingFunctions: ReadonlySet<string>
  readonly #clusterId: Settings['clusterId']
  readonly #callers: Callers
  /** Passes calls that went well on by the hundred. */
  readonly #tally: RequestTally<Caller>

  constructor({ connections, env, settings, subscribers, waitingFunctions }: MetersDeps) {
    this.#waitingFunctions = waitingFunctions
    const { clock } = env
    const { clusterId, federationConfig, name } = settings
    this.#clusterId = clusterId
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
    this.#callers = new Callers(clock)
    this.#tally = createRequestTally(this.rpc, this.events, (...called) =>
      this.#callers.countAll(...called),
    )
    this.pubsub = createSystemMeter(clock, {
      system: 'pubsub',
      systemName: name,
      activeConnections: subscribers,
    })
    this.calls = createCallNotes(clock)
    this.failed = createFailureCounts(clock)
    this.forbidden = new SlidingWindow(clock, { windowMs: 5 * 60_000, buckets: 30 })
    this.failures = createFunctionFailures(clock)
    this.hangs = new HangWatch(clock)
    this.federationDecisions = federationConfig.emitFederationMetrics ? {} : undefined
  }

  /** A command of another node took long here. */
  tookLong(fun: string, durationMs: number): void {
    this.calls.noteLong(fun, durationMs)
    this.hangs.took(fun, durationMs)
  }

  /** Who called which function, as of now. */
  get callers(): Callers {
    this.#tally.settle()
    return this.#callers
  }

  /** One level of a request's commands has finished. */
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

  /** A request was answered, or its caller is gone. */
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
      this.#tally.add(durationMs, nowMs, fun, caller)
      return
    }
    this.#tally.settle()
    const measuredMs = hasWaited ? null : durationMs
    this.rpc.record(measuredMs, !isFailed, nowMs)
    if (error instanceof RpcError && error.rpcCode === RPC_CODES.forbidden) this.forbidden.record()
    this.#callers.ended(fun, caller, measuredMs, isFailed)
    const failure = isFailed ? errorLine(error) : undefined
    this.events.answered(u, 'rpc', fun, durationMs, nowMs, failure)
  }

  /** A call over a link to another node has ended. */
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
    // A story that is not kept need not be recorded.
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
   * A message was published here: to so many subscribers of this node.
   * @param nowMs monotonic, when that was done
   */
  published(
    topic: string,
    messageId: string,
    deliveries: number,
    durationMs: number,
    nowMs: number,
  ): void {
    // The publication and each of its deliveries.
    this.pubsub.record(durationMs, true, nowMs, 1 + deliveries)
    this.events.answered(messageId, 'pubsub', topic, durationMs, nowMs)
  }

  /** A request published a message, which {@link published} counts too. */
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

  /** A subscription was made or ended, or was not. */
  subscribed(ok: boolean): void {
    this.pubsub.record(null, ok)
  }

  /** The circuit breaker of a link to a peer changed. */
  breakerChanged(peer: string, state: CircuitState): void {
    this.events.report({ kind: 'circuit_breaker', id: `breaker ${peer}`, endpoint: peer, state })
  }

  /**
   * A node was refused as a peer.
   * @param verdict of the federation policy, where that was the reason
   */
  peerRefused(verdict: string | undefined): void {
    if (verdict !== undefined) this.decided(verdict)
  }

  /** A node of another cluster was judged by the federation policy. */
  decided(verdict: string): void {
    if (this.federationDecisions !== undefined)
      this.federationDecisions[verdict] = (this.federationDecisions[verdict] ?? 0) + 1
  }

  /** Returns why it failed. */
  #noteFailure(...[request, caller, ms, error]: Parameters<CallNotes['note']>): string {
    return error instanceof FailedElsewhere
      ? error.message
      : this.calls.note(request, caller, ms, error).reason
  }
}
