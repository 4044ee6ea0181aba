/**
 * Records a node's requests, publications and calls over links: in the table of measurements, and
 * as timelines in the event log. The node's components report here, and
 * src/node/diagnosis/thresholds/telemetry.ts evaluates the results.
 */
import {
  type CallRecorder,
  type Cancel,
  type Clock,
  callerLabel,
  type Env,
  postgresServers,
  recordCallsOfProcess,
  recordClaims,
} from '../../core/base/index.ts'
import {
  type CallOutcome,
  FailedElsewhere,
  failureReason,
  type OpenCall,
  type RequestObserver,
  type RequestOutline,
  type RunningCall,
} from '../../core/rpc/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import {
  AdmissionMeters,
  EVENT_BYTES_MAX,
  EventLog,
  FailingFunctions,
  FederationLinks,
  HangWatch,
  openLevels,
  SLOW_CALL_MS,
  SystemReader,
  type WaitReport,
  type WorkMeter,
  type WorkSeries,
  type WorkTable,
  waitIds,
} from '../../core/telemetry/index.ts'
import type { CircuitState } from '../../core/transport/index.ts'
import {
  CALLER_DISCONNECTED,
  type Command,
  errorLine,
  innermostCause,
  isConsumerPoll,
  MpregError,
  NODE_QUESTIONS,
  RPC_CODES,
  RpcError,
  type RpcRequest,
  workflowQueue,
} from '../../core/wire/index.ts'
import type { QueueStorage } from '../../jobs/storage/index.ts'
import { ConnectionMeters } from './connection-meters.ts'
import { measureDatabase } from './database-meters.ts'
import { DependencyMeters } from './dependency-meters.ts'
import type { HttpTracer } from './edges/http-spans.ts'
import { failureSourceOf } from './failure-source.ts'
import { FailureStreaks } from './failure-streaks.ts'
import { FunctionWindow } from './function-window.ts'
import { watchGarbageCollections } from './garbage-collections.ts'
import { measuredStorage } from './measured-storage.ts'
import { OpenClaims } from './open-claims.ts'
import { RouteMeters } from './routes/route-meters.ts'
import { ThreadPoolProbe } from './thread-pool.ts'

export interface MetersDeps {
  readonly env: Env
  readonly settings: Settings
  readonly work: WorkTable
  readonly httpTracer?: HttpTracer | undefined
  /** The release of the application that embeds the node. */
  readonly release: string | undefined
  /**
   * Functions that wait for an event, such as long polls. Their duration says nothing about this
   * node or a link.
   */
  readonly waitingFunctions: ReadonlySet<string>
  /** Returns the unfinished calls of the application's functions. */
  openCalls(): readonly OpenCall[]
  measuredCalls(): readonly RunningCall[]
  connections(): number
  subscribers(): number
}

/**
 * A call of a waiting function that took at least this long is assumed to have waited on purpose.
 */
const WAIT_MS = 50
/** A look follows only the oldest forwarded calls, to leave room for the other sources. */
const FORWARDED_MAX = 2_000
const NO_LABELS = {}
/** The operation is the only label that a row keeps when the table folds it. */
const FORBIDDEN = { operation: 'forbidden' } as const
const DISCONNECTED = { operation: 'disconnected' } as const
const MISSING_QUEUE = { operation: 'missing_queue' } as const

export class Meters implements RequestObserver {
  readonly events: EventLog
  readonly links: FederationLinks
  readonly rpc: SystemReader
  readonly pubsub: SystemReader
  /** The calls of each function, as the table of measurements reports them. */
  readonly functions: FunctionWindow
  /** Functions of this node that throw. */
  readonly failures: FailingFunctions
  /** Functions of this node whose calls hang. */
  readonly hangs: HangWatch
  readonly streaks = new FailureStreaks()
  /**
   * Counts the federation policy's verdicts on nodes of other clusters. Undefined if
   * `emit_federation_metrics` is off.
   */
  readonly federationDecisions: Record<string, number> | undefined
  readonly admissions: AdmissionMeters
  readonly connections: ConnectionMeters
  readonly dependencies: DependencyMeters
  readonly routes: RouteMeters
  /** Returns the storage with its operations measured. */
  readonly measuredStorage: (storage: QueueStorage) => QueueStorage
  readonly #waitingFunctions: ReadonlySet<string>
  readonly #clusterId: Settings['clusterId']
  readonly #clock: Clock
  readonly #work: WorkTable
  readonly #answered: WorkMeter
  readonly #failedRequests: WorkSeries
  readonly #published: WorkMeter
  readonly #delivered: WorkMeter
  readonly #subscribed: WorkMeter
  #stopDatabase: Cancel | undefined
  #stopDrivers: Cancel | undefined
  #stopClients: Cancel | undefined
  #stopLoop: Cancel | undefined
  #stopCollections: Cancel | undefined
  #isClosed = false

  constructor(deps: MetersDeps) {
    const { connections, env, release, settings, subscribers, waitingFunctions, work } = deps
    this.#waitingFunctions = waitingFunctions
    const { clock } = env
    const { clusterId, federationConfig, name } = settings
    this.#clusterId = clusterId
    this.admissions = new AdmissionMeters(work, release)
    this.connections = new ConnectionMeters(clock, work, this.admissions)
    this.dependencies = new DependencyMeters(env, work, release, {
      traceStatements: settings.traceStatements,
      inspectLocks: settings.inspectLocks,
      insideHosts: settings.insideHosts,
      tracer: deps.httpTracer,
    })
    work.examples.serversOf = (host) => this.dependencies.edges.serversOf(host)
    work.served = () => this.dependencies.edges.served()
    this.routes = new RouteMeters(env, work, {
      callGraph: settings.callGraph,
      release,
      tracer: deps.httpTracer,
    })
    work.addLevels(() => openCallLevels(deps))
    const claims = new OpenClaims(clock)
    const databaseServers = postgresServers(settings.persistenceConfig?.postgresUrl)
    recordClaims(env, claims)
    work.waits.add(claims)
    work.waits.add({ report: (report) => reportCalls(report, deps.measuredCalls()) })
    work.waits.add({ report: (report) => this.dependencies.reportWaits(report, databaseServers) })
    this.measuredStorage = (storage) => {
      if ('shared' in storage) this.#stopDatabase = measureDatabase(storage, env, work, release)
      return measuredStorage(storage, clock, work)
    }
    this.#clock = clock
    this.#work = work
    this.#answered = work.meter('request', '')
    this.#failedRequests = work.series('request')
    this.#published = work.meter('topic_operation', 'publish')
    this.#delivered = work.meter('topic_operation', 'deliver')
    this.#subscribed = work.meter('topic_operation', 'subscribe')
    this.events = new EventLog(env, { bytesMax: EVENT_BYTES_MAX })
    this.links = new FederationLinks({
      clock,
      work,
      systemName: name,
      localClusterId: clusterId,
    })
    this.rpc = new SystemReader(clock, {
      system: 'rpc',
      systemName: name,
      activeConnections: connections,
      operations: work.recent('request'),
    })
    this.pubsub = new SystemReader(clock, {
      system: 'pubsub',
      systemName: name,
      activeConnections: subscribers,
      operations: work.recent('topic_operation'),
    })
    this.functions = new FunctionWindow(clock, work.recent('call'))
    this.failures = new FailingFunctions(clock, work.recent('call'))
    this.hangs = new HangWatch(clock)
    this.federationDecisions = federationConfig.emitFederationMetrics ? {} : undefined
  }

  /** The number of failed requests in the last five minutes that say nothing about the node. */
  get excused(): number {
    const operations: unknown[] = [
      FORBIDDEN.operation,
      DISCONNECTED.operation,
      MISSING_QUEUE.operation,
    ]
    return this.#work.recent('request').total(({ labels }) => operations.includes(labels.operation))
      .count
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
    request: RequestOutline,
    durationMs: number,
    nowMs: number,
    error: unknown,
    failedFun?: string,
  ): void {
    const { cmds, u } = request
    const fun = cmds[0]?.fun ?? ''
    const isFailed = error !== undefined
    const hasWaited =
      durationMs >= WAIT_MS &&
      !isFailed &&
      cmds.some((command) => this.#waitingFunctions.has(command.fun))
    if (isFailed) this.#failed(failedFun ?? fun, durationMs, error)
    else if (hasWaited) this.#answered.count()
    else this.#answered.done(durationMs)
    if (!isFailed) this.streaks.succeeded(cmds)
    if (durationMs >= SLOW_CALL_MS && !isFailed && !hasWaited)
      for (const command of cmds) this.hangs.took(command.fun, durationMs)
    const failure = isFailed ? errorLine(error) : undefined
    // A poll that was forwarded has a timeline already, which needs its end.
    const isOnlyCounted = !isFailed && isConsumerPoll(fun) && !this.events.isKept(u)
    if (isOnlyCounted) this.events.counts.correlationSeen()
    else this.events.answered(u, 'rpc', fun, durationMs, nowMs, failure)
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
    this.#published.done(durationMs)
    if (deliveries > 0) this.#delivered.allDone(deliveries, durationMs)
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
    if (ok) this.#subscribed.count()
    else this.#subscribed.failed('refused')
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

  /** Records the requests that the process makes with database and Redis drivers. */
  async watchDrivers(): Promise<void> {
    const { watchDrivers } = await import('./drivers/watch-drivers.ts')
    if (!this.#isClosed) this.#stopDrivers ??= watchDrivers(this.dependencies)
  }

  /** Records the calls that are made by the handlers of the process's clients. */
  watchClients(recorder: CallRecorder): void {
    if (!this.#isClosed) this.#stopClients ??= recordCallsOfProcess(recorder)
  }

  /** Measures for how long requests wait for the real event loop. */
  watchLoop(readIdleMs: () => number): void {
    if (!this.#isClosed) this.#stopLoop ??= this.#work.busyLoop.watch(readIdleMs)
  }

  /** A simulated node must not do this, because the thread pool and the heap are real. */
  watchRuntime(): void {
    this.#work.waits.add(new ThreadPoolProbe())
    if (!this.#isClosed) this.#stopCollections ??= watchGarbageCollections(this.#clock, this.#work)
  }

  close(): void {
    this.#isClosed = true
    this.#stopDrivers?.()
    this.#stopClients?.()
    this.#stopLoop?.()
    this.#stopCollections?.()
    this.dependencies.close()
    this.#stopDatabase?.()
    this.routes.close()
  }

  #failed(fun: string, ms: number, error: unknown): void {
    const shown = error instanceof MpregError ? error : innermostCause(error)
    const reason = error instanceof FailedElsewhere ? error.message : failureReason(shown)
    const labels = failureLabels(fun, error, reason)
    if (labels === NO_LABELS) this.streaks.failed(fun, this.#clock.wall())
    const meter = this.#failedRequests.meter(fun, labels)
    meter.note({
      error: reason,
      source: failureSourceOf(error),
      at: this.#clock.wall(),
      atMs: this.#clock.monotonic(),
    })
    meter.failed(reason, ms)
  }
}

function failureLabels(fun: string, error: unknown, reason: string) {
  if (error instanceof RpcError && error.rpcCode === RPC_CODES.forbidden) return FORBIDDEN
  // Users close tabs all the time. The detectors notice if more calls than usual are abandoned.
  if (reason.endsWith(CALLER_DISCONNECTED)) return DISCONNECTED
  // A run asks again until the queue of its job exists, and `runs_need_queue` reports that wait.
  // Nothing waits for a missing workflow, so that remains an ordinary failure.
  const isPoll =
    fun === 'queue_job_submit' &&
    reason.includes('QueueNotFoundError') &&
    !reason.includes(` ${workflowQueue('')}`)
  return isPoll ? MISSING_QUEUE : NO_LABELS
}

function openCallLevels({ env, openCalls, release }: MetersDeps) {
  const open = openCalls().map(({ caller, fn, startedMs }) => ({
    name: fn.name,
    labels: { caller, release },
    sinceMs: startedMs,
  }))
  return openLevels('call', open, env.clock.monotonic())
}

function reportCalls(report: WaitReport, calls: readonly RunningCall[]): void {
  let forwarded = 0
  for (const call of calls) {
    const { firstPartMs, forwardedAs, forwardedTo, fun, requestId, site, startedMs } = call
    const id = waitIds.call(requestId)
    if (forwardedTo !== undefined && forwarded++ < FORWARDED_MAX)
      report.relay(id, waitIds.call(forwardedAs))
    // A stream may stay open for as long as it likes.
    if (forwardedTo !== undefined || firstPartMs !== undefined) continue
    const label = callerLabel({ kind: 'call', name: fun })
    const code = report.codeOf({ scope: site && call, label, sinceMs: startedMs })
    code.holds.push({ id, ms: code.ms })
  }
}
