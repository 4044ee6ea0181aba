/**
 * The life cycle of a node and the API that it offers to applications. Its parts are created in
 * host/core/node-host.ts and, once its id is known, in host/fabric/running-fabric.ts.
 */

import { channel } from 'node:diagnostics_channel'
import type { Server } from 'node:net'
import { hostname } from 'node:os'
import type { NodeCommands } from '../../../cluster/commands/index.ts'
import { commandsSystem } from '../../../cluster/commands/system.ts'
import type { SystemDefinition, SystemFunction } from '../../../cluster/contract/index.ts'
import { FunctionConflictError, type ListedPeer } from '../../../cluster/fabric/index.ts'
import { replicasSystem } from '../../../cluster/replicas/system.ts'
import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import { endWithdrawn, signedTokenReader } from '../../../cluster/tokens/index.ts'
import { tokensSystem } from '../../../cluster/tokens/system.ts'
import type { UserOptions } from '../../../cluster/users/index.ts'
import { Logins, UserAccess } from '../../../cluster/users/index.ts'
import {
  type Cancel,
  contained,
  detachedContext,
  type Env,
  hostForUrl,
  type InContext,
  type Member,
  OnDemand,
  type PresenceEvent,
  type PresenceWatch,
  patchSwitchWarnings,
  SOFTWARE_VERSION,
  withoutSpans,
} from '../../../core/base/index.ts'
import type { ContractChecks } from '../../../core/client/contract/checks.ts'
import type { Contract } from '../../../core/client/contract/contract.ts'
import { OperationRefusedError } from '../../../core/client/errors.ts'
import { withKeptTrace } from '../../../core/client/traced-call.ts'
import { loopIdleClock } from '../../../core/platform/runtime.ts'
import type { TopicExplanation } from '../../../core/pubsub/index.ts'
import {
  type CallMiddleware,
  describeFunction,
  type FunctionOptions,
  forNodes,
  type RegisteredFunction,
  RegistrationError,
  type RunningCall,
  type RunningRequest,
  withCheckedArguments,
  withSchemas,
} from '../../../core/rpc/index.ts'
import type { Settings, SettingsFormat } from '../../../core/settings/index.ts'
import type { Log, WorkFeed } from '../../../core/telemetry/index.ts'
import { labelsOf } from '../../../core/telemetry/index.ts'
import {
  createSocketNetwork,
  isWildcardHost,
  type Network,
  type SocketNetwork,
} from '../../../core/transport/index.ts'
import {
  type Alert,
  copyValue,
  type GoodbyeReason,
  InvalidOptionError,
  PASSIVE_NODE_ID,
  type Problem,
} from '../../../core/wire/index.ts'
import { erase } from '../../../jobs/client/erase.ts'
import { HOOK_SLOT, type HookSlot } from '../../../jobs/client/hooks/hook-slot.ts'
import { queueSystem } from '../../../jobs/server/system.ts'
import { createNodeTracing, type NodeTracing } from '../../../observe/tracing/index.ts'
import type { Anywhere } from '../../client/anywhere.ts'
import type { InProcessClient } from '../../client/in-process-client.ts'
import {
  type Explainer,
  loadSelfDiagnosis,
  type NodeFacts,
  problemsFunction,
  type SelfDiagnosis,
} from '../../diagnosis/index.ts'
import type { PeerExplanation, RouteTrace } from '../../host/index.ts'
import {
  ApplicationQueues,
  builtins,
  type CallOptions,
  checkHooks,
  createConnectionLog,
  createOwnCalls,
  createWorkerPool,
  type DebugSnapshot,
  debugSnapshot,
  drained,
  endForRestart,
  type GivenSettings,
  type HostDeps,
  joiningOf,
  Listeners,
  leaveService,
  type MeasuredSnapshot,
  mainProtocol,
  NodeHost,
  type NodeQueues,
  type NodeSnapshot,
  type OwnCall,
  type OwnMessage,
  type OwnSubscribeOptions,
  openDescriptors,
  type PublishMiddleware,
  partsSnapshot,
  Restart,
  RunningFabric,
  reloadRouting,
  reportFunction,
  SettingsInForce,
  specDigest,
  subscribeProgram,
  threadTimes,
  type WorkerFunction,
  type WorkerPool,
  watchInProcess,
  workerFile,
} from '../../host/index.ts'
import type { NamedSystems } from '../../host/systems/definitions.ts'
import type {
  MonitoringLoader,
  MonitoringLoaderDeps,
  NodeMonitoring,
} from '../../management/index.ts'
import type { SupervisedProcess } from '../multiprocess/supervised-process.ts'
import {
  withIncomingArguments,
  withInspectedResults,
  withOutgoingResults,
} from '../program/function-values.ts'
import { NodeScopes } from '../program/node-scopes.ts'
import { createProgramClient, finishHandlers } from '../program/program-client.ts'
import { ReloadedContract } from '../program/reloaded-contract.ts'
import type { Attachment, AttachOptions } from '../web/attach-api.ts'
import type { Handler, HandlerOptions } from '../web/create-handler.ts'
import { WebServers } from '../web/web-servers.ts'
import { type DebugView, debugView } from './debug-view.ts'
import { announceDevelopment } from './development.ts'
import type { Node } from './node-api.ts'
import { ProgramStop, type StopOptions } from './stop-on-signals.ts'
import { supervisorOf } from './supervisor.ts'
import { tokenHolders } from './token-holders.ts'

/** The maximum number of calls that may wait for a worker thread. */
const WORKER_QUEUE_MAX = 1000

export interface NodeInit
  extends Omit<HostDeps, 'httpTracer' | 'isFromWeb' | 'isGiven' | 'nodeId' | 'tracer'> {
  readonly warnings: readonly string[]
  readonly given: GivenSettings
  readonly log: Log
  /** If undefined, the node uses real sockets. */
  readonly network: Network | undefined
  readonly contract: Contract | undefined
  readonly users: UserOptions | undefined
  /** Set only if the node is one of several supervised processes on a host. */
  readonly supervised: SupervisedProcess | undefined
}

export class RunningNode implements Omit<Node, keyof NamedSystems> {
  readonly settings: Settings
  readonly instanceId: string
  /** A framework clears this while its application starts or closes. `/readyz` reads it. */
  isApplicationReady = true
  readonly #init: NodeInit
  readonly #env: Env
  readonly #network: Network
  /** The network of the node's own ports and links, which replicas guard with their challenge. */
  readonly #fabricNetwork: Network
  readonly #tracing: NodeTracing
  readonly #host: NodeHost
  readonly #tokens: NodeTokens
  readonly #listeners: Listeners
  readonly #web: WebServers
  readonly #workers: WorkerPool
  readonly #ownCalls: OwnCall
  readonly #contract: ReloadedContract
  /** The client that sends and consumes messages for the application. */
  readonly #client: InProcessClient
  #queues: NodeQueues | undefined
  /** Undefined until the node has started. */
  #fabric: RunningFabric | undefined
  readonly #diagnosis: OnDemand<SelfDiagnosis> = new OnDemand(() =>
    loadSelfDiagnosis(this.#running(), () => ({
      instanceId: this.instanceId,
      uptimeSeconds: this.#uptimeSeconds(),
      monitoringUrl: this.#monitoringUrl,
      certificates: (this.#init.machine ?? this.#listeners).certificates,
      telemetry: this.#monitoring?.ifLoaded?.telemetry,
    })),
  )
  /** Set only if the node runs in real time and monitoring is enabled. */
  #monitoring: MonitoringLoader | undefined
  #monitoringUrl: string | null = null
  readonly #inForce: SettingsInForce
  #startedMs: number | undefined
  #state: Node['state'] = 'created'
  #scopes: NodeScopes<RunningNode> | undefined
  #retractUrl: Cancel | undefined
  #starting: Promise<void> | undefined
  #stopping: Promise<void> | undefined
  readonly cleanUps = new Set<() => Promise<void>>()
  /** Undefined if the application handles signals itself. */
  #programStop: ProgramStop | undefined

  constructor(init: NodeInit) {
    const { env, log, settings } = init
    this.#init = init
    this.settings = settings
    this.#inForce = new SettingsInForce(env.clock, init.given)
    this.#env = env
    this.#network = init.network ?? createSocketNetwork({ env, inContext: detachedContext() })
    this.instanceId = env.random.ulid()
    const nodeId = () => this.url
    this.#tracing = createNodeTracing({ env, settings, nodeId })
    const isFromWeb = (connectionId: string) => this.#web.has(connectionId)
    const isGiven = (setting: string) => init.given.originOf([setting]) !== null
    const { httpTracer, tracer } = this.#tracing
    const host = new NodeHost({ ...init, httpTracer, isFromWeb, isGiven, nodeId, tracer })
    this.#host = host
    this.#tokens = host.systems.of(tokensSystem).api as NodeTokens
    log.onLost(() => host.refusals.record('output', 'log', 'log'))
    const logins = init.users && new Logins(env, init.users)
    const onRefused = createConnectionLog(env, host.refusals, host.meters?.connections)
    this.#fabricNetwork =
      this.system(replicasSystem)?.guard(this.#network, onRefused) ?? this.#network
    this.#listeners = new Listeners({
      env,
      network: this.#fabricNetwork,
      settings,
      onRefused,
      onWithdrawn: (names) => endWithdrawn(host.sessions, names),
      readSigned: signedTokenReader(settings, this.#tokens),
      withUsers:
        logins && ((own) => new UserAccess(own, own.snapshot().allowedOrigins, logins, host.users)),
    })
    this.#web = new WebServers(host, this.#network, logins)
    this.#workers = createWorkerPool({
      threadsMax: settings.rpcWorkerThreadsMax,
      queueMax: WORKER_QUEUE_MAX,
      log: env.log,
    })
    const ownCalls = createOwnCalls(host, settings.clusterId)
    this.#client = createProgramClient(host, init.network === undefined, init.contract)
    this.#contract = new ReloadedContract(
      init.contract,
      this.#client.checks,
      env.log.scope('server'),
    )
    this.#ownCalls = this.#client.checks?.richCalls?.calling(ownCalls) ?? ownCalls
    const own = builtins(
      () => this.#running().fabric.peers.views,
      () => this.#monitoringUrl,
      isFromWeb,
    )
    const authorize = forNodes(
      (connectionId) => this.#fabric?.remote.links.isConnected(connectionId) === true,
    )
    const report = host.meters
      ? [
          reportFunction(
            async () => (await this.#monitoring?.load())?.answers,
            labelsOf(settings.name, SOFTWARE_VERSION, host),
            authorize,
          ),
        ]
      : []
    const problems = problemsFunction({
      clock: env.clock,
      latest: () => this.#monitoring?.ifLoaded?.problems.own(),
      examined: () => this.#fabric && this.#diagnosis.get().examine(),
      cases: () => this.#monitoring?.ifLoaded?.compared,
      authorize,
    })
    this.#addBuiltins([...own, ...report, problems, ...host.systems.functions])
    host.systems.onTurnedOn(({ functions }) => this.#addBuiltins(functions))
  }

  #addBuiltins(functions: readonly SystemFunction[]): void {
    for (const { name, options, run } of functions)
      this.#add(this.#describe(name, run, options), options)
  }

  get queues(): NodeQueues | undefined {
    const own = this.system(queueSystem)
    this.#queues ??= own && new ApplicationQueues(own, this.#client)
    return this.#queues
  }

  get url(): string {
    if (this.#init.passiveStorage !== undefined) return PASSIVE_NODE_ID
    const { advertisedHost, advertisedUrls, host } = this.settings
    const protocol = mainProtocol(this.settings)
    if (!isWildcardHost(host)) return `${protocol}://${hostForUrl(host)}:${this.#listeners.port}`
    // A wildcard address cannot be dialed, so the node's id is its advertised URL, or else is built
    // from the host name.
    const name = hostForUrl(advertisedHost ?? hostname())
    return advertisedUrls[0] ?? `${protocol}://${name}:${this.#listeners.port}`
  }

  get endpoints(): readonly string[] {
    return this.#listeners.urls
  }

  get anywhere(): Anywhere {
    const { coordination, queues } = this.#client
    return { coordination, queues }
  }

  get #commands(): NodeCommands {
    const commands = this.system(commandsSystem) as NodeCommands
    const streamWith = this.#client.checks?.richCalls?.streaming(commands.streamWith)
    if (streamWith === undefined) return commands
    return { streamWith, stream: (fun, ...args) => streamWith({}, fun, ...args) } as NodeCommands
  }

  get untyped(): Node {
    return this as unknown as Node
  }

  register(name: string, target: unknown, given: FunctionOptions = {}): void {
    const { functions = {} } = this.#contract.current ?? {}
    const schemas = Object.hasOwn(functions, name) ? functions[name] : undefined
    const options = schemas === undefined ? given : withSchemas(given, schemas, target)
    const described = this.#describe(name, target, options)
    this.#add(withInspectedResults(described, this.#client.valueWarnings), options)
  }

  #describe(name: string, target: unknown, options: FunctionOptions): RegisteredFunction {
    return describeFunction(name, this.#runnable(name, target), options, specDigest)
  }

  #add(described: RegisteredFunction, options: FunctionOptions): void {
    const { checks } = this.#client
    const wrapped = this.#host.systems.wrap(withOutgoingResults(described, checks), options)
    const fn = withIncomingArguments(withCheckedArguments(wrapped), checks)
    const running = this.#fabric
    const conflict = running?.fabric.catalog.functionConflict(fn.name, fn.functionId)
    if (conflict !== undefined) throw new FunctionConflictError(conflict)
    this.#host.registry.add(fn)
    running?.fabric.announcer.offer('functions', running.offers.ofFunction(fn))
  }

  #runnable(name: string, target: unknown): Parameters<typeof describeFunction>[1] {
    if (typeof target === 'function') return target as (...args: never[]) => unknown
    workerFile()
    const worker = target as WorkerFunction
    if (
      typeof worker?.export !== 'string' ||
      (typeof worker.module !== 'string' && !(worker.module instanceof URL))
    ) {
      throw new RegistrationError(`'${name}' needs a function, or { module, export } of one`, {
        code: 'invalid_option',
      })
    }
    return {
      invoke: (args, call) => this.#workers.run(worker, args, call.signal, call as RunningCall),
    }
  }

  unregister(name: string, version?: string): number {
    const removed = this.#host.registry.remove(name, version)
    const running = this.#fabric
    for (const fn of removed)
      running?.fabric.announcer.withdraw('functions', running.offers.ofFunction(fn))
    return removed.length
  }

  get [HOOK_SLOT](): HookSlot {
    return this.#client[HOOK_SLOT]
  }

  use(middleware: CallMiddleware): void {
    checkHooks('calls', middleware)
    this.#host.callMiddleware.push(middleware)
  }

  usePublish(middleware: PublishMiddleware): void {
    checkHooks('publications', middleware)
    this.#host.publishMiddleware.push(middleware)
  }

  removeMiddleware(middleware: unknown): void {
    for (const list of [this.#host.callMiddleware, this.#host.publishMiddleware] as unknown[][])
      if (list.includes(middleware)) list.splice(list.lastIndexOf(middleware), 1)
  }

  scope(name: string): never {
    this.#scopes ??= new NodeScopes<RunningNode>(this, this.#env.log.scope('server'))
    return this.#scopes.open(name) as never
  }

  /** See hot-node.ts. */
  takeContract(contract: Contract | undefined): void {
    this.#contract.replace(contract)
  }

  get state(): Node['state'] {
    return this.#state
  }

  publish(topic: string, payload: unknown, given?: Readonly<Record<string, unknown>>): number {
    const { checks, valueWarnings } = this.#client
    const headers = withKeptTrace(given)
    valueWarnings.sample('an event on', topic, payload)
    if (checks === undefined) return this.#host.publications.own(topic, payload, headers)
    return this.#publishChecked(checks, topic, payload, headers)
  }

  async publishAndWait(...event: Parameters<Node['publish']>): Promise<void> {
    if (this.#host.systems.keeper === undefined || this.#state === 'stopped')
      throw new OperationRefusedError(
        'the node is not running, so it cannot tell which queues a topic is routed to',
      )
    const { checks, valueWarnings } = this.#client
    const [topic, payload] = event
    const headers = withKeptTrace(copyValue(event[2]))
    valueWarnings.sample('an event on', topic, payload)
    const publish = (kept: unknown) => this.#host.publications.ownAwaited(topic, kept, headers)
    const refusal = await (checks ? checks.publishing(topic, payload, publish) : publish(payload))
    if (refusal !== undefined)
      throw new OperationRefusedError(refusal.text, { errorCode: refusal.code })
  }

  #publishChecked(checks: ContractChecks, ...event: Parameters<Node['publish']>): number {
    const [topic, payload] = event
    const headers = copyValue(event[2])
    const outcome = checks.publishing(topic, payload, (kept) =>
      this.#host.publications.own(topic, kept, headers),
    )
    if (typeof outcome === 'number') return outcome
    outcome.catch((error: unknown) => checks.skipped(this.settings.name, error))
    return 0
  }

  subscribe<T>(
    patterns: string | readonly string[],
    receive: (message: OwnMessage<T>) => void | Promise<void>,
    options?: OwnSubscribeOptions,
  ): () => void {
    const joining = options && joiningOf(this.#env, this.#host.presence, options)
    const checked = this.#client.checks?.receiving(receive) ?? receive
    return subscribeProgram(this.#host, patterns, checked, joining, this.#contextOfSubscriber())
  }

  async presence<T>(topic: string): Promise<readonly Member<T>[]> {
    const watch = await this.watchPresence<T>(topic, () => {})
    await watch.unsubscribe()
    return watch.members
  }

  watchPresence<T>(
    topic: string,
    receive: (event: PresenceEvent<T>) => unknown,
  ): Promise<PresenceWatch<T>> {
    const inContext = this.#contextOfSubscriber()
    const told = (event: PresenceEvent<T>) => inContext(() => receive(event))
    return watchInProcess(this.#env, this.#host.presence, topic, told)
  }

  /** A publisher or a member in this process calls it directly, in the context of its request. */
  #contextOfSubscriber(): InContext {
    const inContext = detachedContext()
    return (work) => inContext(() => contained(work))
  }

  call<T>(fun: string, ...args: readonly unknown[]): Promise<T> {
    return this.callWith({}, fun, ...args)
  }

  callWith<T>(options: CallOptions, fun: string, ...args: readonly unknown[]): Promise<T> {
    this.#client.valueWarnings.sampleCall(fun, args, options?.kwargs)
    return this.#ownCalls(options, fun, ...args) as Promise<T>
  }

  async measure<T>(name: string, work: () => T): Promise<Awaited<T>> {
    if (typeof name !== 'string' || name === '' || typeof work !== 'function')
      throw new InvalidOptionError(
        "measure needs a name and a function, as in measure('orders-db', () => orders.findOne({ id }))",
      )
    return await (this.#host.meters?.dependencies.measure(name, work) ?? work())
  }

  readonly stream: Node['stream'] = (...given) => this.#commands.stream(...given)

  readonly streamWith: Node['streamWith'] = (...given) => this.#commands.streamWith(...given)

  readonly declareQueue: Node['declareQueue'] = (...given) => this.#client.declareQueue(...given)

  readonly send: Node['send'] = (...given) => this.#client.send(...given)

  readonly submit: Node['submit'] = (...given) => this.#client.submit(...given)

  readonly job: Node['job'] = (...given) => this.#client.job(...given)
  readonly jobs: Node['jobs'] = {
    list: (...given) => this.#client.jobs.list(...given),
    details: (...given) => this.#client.jobs.details(...given),
  }

  readonly erase: Node['erase'] = (...given) => erase(this.#client, ...given)

  readonly workflow: Node['workflow'] = (...given) => {
    const worker = this.#client.workflow(...given)
    this.#contract.checkWorkflowName(given[0])
    return worker
  }

  get log() {
    return this.#env.log.scope('client.api')
  }

  get events(): Node['events'] {
    return this.#client.events
  }

  get workflows(): Node['workflows'] {
    return this.#client.workflows
  }

  readonly consume: Node['consume'] = (...given) => this.#client.consume(...given)

  readonly consumeBatch: Node['consumeBatch'] = (...given) => this.#client.consumeBatch(...given)

  system<Api, Snapshot>(definition: SystemDefinition<Api, Snapshot>): Api | undefined {
    return this.#host.systems.of(definition).api
  }

  listPeers(): readonly ListedPeer[] {
    return this.#running().fabric.peers.views.listPeers()
  }

  explainPeer(nodeId: string): PeerExplanation {
    return this.#running().fabric.explainPeer(nodeId)
  }

  explainRoute(cluster: string, avoid: readonly string[] = []): RouteTrace {
    return this.#running().fabric.routing.explain(cluster, avoid)
  }

  explainTopic(topic: string): TopicExplanation {
    return this.#running().remote.pubsub.explainTopic(topic)
  }

  get explain(): Explainer {
    return this.#diagnosis.get().explain
  }

  diagnosis(): NodeFacts {
    return this.#diagnosis.get().facts()
  }

  get monitoringUrl(): string | null {
    return this.#monitoringUrl
  }

  announceMonitoring(url: string | null): void {
    this.#monitoringUrl = url
  }

  reloadRouting(text: string, format: SettingsFormat, source?: string): readonly string[] {
    const { current, givenApart } = this.#inForce
    const { settings, warnings } = reloadRouting(this.#running(), text, format, {
      running: current,
      ...(givenApart !== undefined && { held: givenApart }),
      ...(source !== undefined && { source }),
    })
    this.#inForce.takeUp(settings, () => source ?? 'the program')
    return warnings
  }

  snapshot(): NodeSnapshot {
    return { ...this.#measuredSnapshot(), fabric: this.#fabric?.fabric.snapshot() }
  }

  #measuredSnapshot(): MeasuredSnapshot {
    return {
      node_id: this.url,
      instance_id: this.instanceId,
      uptime_seconds: this.#uptimeSeconds(),
      connections_total: this.#listeners.connectionsTotal + this.#web.connectionsTotal,
      workers: this.#workers.snapshot(),
      tracing: this.#tracing.snapshot(),
      ...partsSnapshot(this.#host, this.#fabric),
    }
  }

  debugView(isWanted?: (nodeId: string) => boolean): DebugView | undefined {
    return this.#fabric && debugView(this.#fabric, isWanted)
  }

  debugProblems(): readonly Problem[] | undefined {
    return this.#monitoring?.ifLoaded?.problems.present()
  }

  debugManagement(): NodeMonitoring['managementViews'] | undefined {
    return this.#monitoring?.ifLoaded?.managementViews
  }

  debugWork(): WorkFeed {
    return this.#host.work
  }

  debugMeters(): NodeHost['meters'] {
    return this.#host.meters
  }

  debugAlerts(): readonly Alert[] | undefined {
    return this.#monitoring?.ifLoaded?.views().alerts?.active()
  }

  debugSnapshot(): DebugSnapshot | undefined {
    return this.#fabric && debugSnapshot(this.#fabric, this.settings.name)
  }

  async sayGoodbye(reason: GoodbyeReason): Promise<void> {
    await this.#running().fabric.peers.goodbye(reason)
  }

  #uptimeSeconds(): number {
    return this.#startedMs === undefined
      ? 0
      : (this.#env.clock.monotonic() - this.#startedMs) / 1000
  }

  /** @throws {Error} If the node has not started. */
  #running(): RunningFabric {
    if (this.#fabric === undefined)
      throw new Error('the node has not started, so it knows no other nodes yet')
    return this.#fabric
  }

  start(): Promise<void> {
    if (this.#state !== 'created')
      return Promise.reject(new Error(`a node starts once; this one is ${this.#state}`))
    this.#state = 'starting'
    this.#starting = detachedContext()(() => withoutSpans(() => this.#startUp()))
    return this.#starting
  }

  async #startUp(): Promise<void> {
    const log = this.#env.log.scope('server')
    for (const warning of [...this.#init.warnings, ...patchSwitchWarnings()]) log.warn(warning)
    const { supervised } = this.#init
    try {
      const isReal = this.#init.network === undefined
      for (const wait of this.#announceStart()) await wait
      if (supervised !== undefined) await supervised.waitForTurn(this)
      // A passive node gets its ports from the system, and leaves the usual ones to real nodes.
      if (!this.#host.isPassive) await this.#listeners.claimPort()
      const tracing = this.#tracing.start()
      if (tracing !== undefined) await tracing
      const opening = this.#host.open()
      if (opening !== undefined) await opening
      if (isReal) await this.#watchProcess()
      const running = new RunningFabric({
        host: this.#host,
        network: this.#fabricNetwork,
        instanceId: this.instanceId,
        monitoringUrl: () => this.#monitoringUrl,
        descriptors: isReal ? openDescriptors : undefined,
        threadTimes: isReal ? threadTimes : undefined,
        loopIdleMs: isReal ? loopIdleClock() : undefined,
      })
      this.#fabric = running
      // Restore the route keys before any neighbour sends routes that must be verified with them.
      const restoringKeys = running.fabric.routingOnDemand.ifCreated?.restore()
      if (restoringKeys !== undefined) await restoringKeys
      if (supervised !== undefined) await supervised.join(running)
      await this.#listeners.open((connection) => running.accept(connection, 'own'))
      await this.#startMonitoring(running)
      this.#startedMs = this.#env.clock.monotonic()
      this.#state = 'running'
      this.#web.open(running, this.#listeners, this.#monitoring?.server)
      const { advertisedHost, advertisedUrls, host } = this.settings
      if (isWildcardHost(host) && advertisedHost === null && advertisedUrls.length === 0) {
        log.warn(
          `host ${host} is a wildcard address, so the node uses the machine's name, ${this.url}. Set advertised_urls if other nodes cannot reach that name`,
        )
      }
      log.info(
        `node started id=${this.url} name=${this.settings.name.replaceAll(' ', '_')} cluster=${this.settings.clusterId} instance=${this.instanceId} functions=${this.#host.registry.size}`,
      )
      if (isReal && this.settings.development)
        this.#retractUrl = announceDevelopment(this.url, this.#monitoringUrl, log)
      // Seeds that are down must not keep the node from serving.
      void running.fabric.start()
      const systems = this.#host.systems.start()
      if (systems !== undefined) await systems
      this.#client.start()
      // The command that has started a passive node asks for its problems at once.
      if (this.#host.isPassive) this.#monitoring?.ifLoaded?.problems.examineNow()
      if (supervised !== undefined) await supervised.serve(this.#listeners)
    } catch (error) {
      supervised?.failed(error)
      // Some systems already finish their work in `drain`, so it is called here too.
      this.#host.systems.drain()
      await this.#release()
      throw error
    }
  }

  /**
   * Asks the node of `mpreg/register` to stop, and returns what to wait for. The channel also
   * reaches another copy of the package.
   */
  #announceStart(): readonly Promise<void>[] {
    const waits: Promise<void>[] = []
    if (this.#init.network === undefined && this.#env.background === undefined)
      channel('mpreg.node.starts').publish(waits)
    return waits
  }

  async #watchProcess(): Promise<void> {
    const { callMeters, meters } = this.#host
    if (callMeters !== undefined) meters?.watchClients(callMeters.callerEnds)
    const readIdleMs = loopIdleClock()
    if (readIdleMs !== undefined) meters?.watchLoop(readIdleMs)
    if (this.settings.detectDependencies) {
      meters?.dependencies.watchProcess()
      meters?.watchRuntime()
      await meters?.watchDrivers()
    }
    if (this.settings.detectRoutes) meters?.routes.watchProcess()
  }

  /**
   * Runs before the fabric starts, so that the first status message includes this node's monitoring
   * URL.
   */
  async #startMonitoring(running: RunningFabric): Promise<void> {
    const { meters } = this.#host
    // A node that is asked for its problems may have no file descriptor left for loading code.
    if (meters === undefined) return void this.#diagnosis.get()
    const { MonitoringLoader } = await import('../../management/monitoring/monitoring-loader.ts')
    const node: MonitoringLoaderDeps['node'] = {
      version: SOFTWARE_VERSION,
      workers: this.#workers,
      settings: this.#inForce,
      restart: new Restart({
        env: this.#env,
        drain: this.#host.drain,
        supervisor:
          this.#init.network === undefined ? supervisorOf(this.settings.supervised) : undefined,
        end: () => endForRestart(() => this.#programStop?.ended ?? this.stop()),
        isStopping: () => (this.#stopping ?? this.#programStop?.ended) !== undefined,
      }),
      isRunning: () => this.#state === 'running' && this.isApplicationReady,
      monitoringUrl: () => this.#monitoringUrl,
      snapshot: () => this.#measuredSnapshot(),
      endpoints: () => this.#listeners.endpoints,
      network: () =>
        'snapshot' in this.#network ? (this.#network as SocketNetwork).snapshot() : undefined,
      findHolder: tokenHolders({
        settings: this.settings,
        tokens: this.#tokens,
        fixedHolder: (headers) => this.#listeners.holderOf(headers),
      }),
    }
    this.#monitoring = new MonitoringLoader({
      node,
      running,
      meters,
      log: this.#init.log,
      diagnosis: this.#diagnosis,
    })
    await this.#monitoring.start()
    this.announceMonitoring(this.#monitoring.server?.url ?? null)
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#shutDown()
    return this.#stopping
  }

  attach(server: Server, options: AttachOptions = {}): Attachment {
    return this.#web.attach(server, options)
  }

  /** See create-handler.ts. */
  createHandler(options: HandlerOptions): Handler {
    return this.#web.createHandler(options)
  }

  /** For frameworks that close their server by themselves. */
  endPolls(): void {
    this.#web.endPolls()
  }

  stopOnSignals(options: StopOptions = {}): void {
    this.#programStop ??= new ProgramStop(this, this.#web, this.#env.log.scope('server'))
    this.#programStop.add(options)
  }

  /** Lets the consumers take no more messages. `stop` waits for their handlers. */
  stopConsumers(): void {
    this.#client.stopConsumers({ keepsTriggers: true }).catch(() => {})
  }

  async stopConsumersAfterCalls(): Promise<void> {
    const calls = this.#finishCalls(this.#env.clock.monotonic(), this.#callsNeedingConsumers())
    if (calls) await calls
    this.stopConsumers()
  }

  skipDatabaseWait(): void {
    this.#host.storage.wait.giveUp()
  }

  skipCallWait(): void {
    this.#host.finishingCalls.skipWait()
  }

  #finishHandlers(): Promise<void> {
    const secondsMax = this.#init.supervised?.workSecondsLeft()
    return finishHandlers(this.#env, this.#client, this.settings.drainSeconds, secondsMax)
  }

  /** Returns undefined if there is nothing to wait for. */
  #finishCalls(beganMs: number, runs: readonly RunningRequest[]): Promise<void> | undefined {
    if (runs.length === 0) return undefined
    const secondsMax = this.#init.supervised?.workSecondsLeft()
    return this.#host.finishingCalls.finish(runs, beganMs, secondsMax)
  }

  /** Returns whether this node has the function, and no other node of its cluster could run it. */
  #isOnlyOneFor(fun: string): boolean {
    if (!this.#hasSiblings()) return true
    const fn = this.#host.registry.named(fun)
    return fn !== undefined && this.#fabric?.hasReplica(fn) !== true
  }

  /**
   * A call may wait for a job. Another node that has its function is a replica, and so has the
   * consumers too.
   */
  #callsNeedingConsumers(): readonly RunningRequest[] {
    if (this.#client.consumers.length === 0) return []
    return this.#host.finishingCalls
      .needingConsumers()
      .filter(({ request }) => request.cmds.some(({ fun }) => this.#isOnlyOneFor(fun)))
  }

  /**
   * Lets the consumers work until the running calls that may need them have ended. A later call
   * could not get its job done, so it is refused, unless the program's workers may need it to
   * finish.
   */
  #finishCallsBeforeConsumers(beganMs: number): Promise<void> | undefined {
    const calls = this.#callsNeedingConsumers()
    if (calls.length === 0 && (this.#client.consumers.length === 0 || this.#hasSiblings()))
      return undefined
    const { drain, finishingCalls } = this.#host
    if (this.#hasSiblings()) {
      drain.keepsConsumers = true
      this.#fabric?.fabric.announcer.changed('functions')
    }
    finishingCalls.refuse(
      (source, fun) =>
        !this.#programStop?.isStoppingWorkers &&
        this.#isOnlyOneFor(fun) &&
        finishingCalls.isNewWork(source),
    )
    return this.#finishCalls(beganMs, calls)
  }

  /** Refuses the calls of clients and other nodes. A running call may still make calls. */
  #finishOutsideCalls(beganMs: number): Promise<void> | undefined {
    const { drain, finishingCalls } = this.#host
    finishingCalls.refuse((source) => finishingCalls.isNewWork(source))
    const finishing = this.#finishCalls(beganMs, finishingCalls.running())
    // Other nodes must stop choosing this one even without `drain_seconds`, since it now refuses.
    if (finishing !== undefined && this.#hasSiblings()) drain.set(true)
    return finishing
  }

  /** See `HostedLifecycle` in hosted-node.ts. */
  async finishWork(stopHandlers: () => Promise<void>): Promise<void> {
    if (this.#state !== 'running') return stopHandlers()
    const { drain } = this.#host
    drain.isStopping = true
    const beganMs = this.#env.clock.monotonic()
    await this.#finishCallsBeforeConsumers(beganMs)
    await stopHandlers()
    await Promise.all([this.#finishHandlers(), this.#leaveService()])
    // The framework's own hooks may take long, and the node refuses calls meanwhile.
    if (this.#hasSiblings()) drain.set(true)
    drain.hasLeftService = true
    await this.#finishOutsideCalls(beganMs)
  }

  /**
   * Returns undefined if there is nothing to wait for. A restarting node has already left service.
   * The last node of a cluster keeps serving, because no other node could take over.
   */
  #leaveService(): Promise<void> | undefined {
    const { drain } = this.#host
    const { drainSeconds } = this.settings
    if (drain.hasLeftService || drainSeconds <= 0 || !this.#hasSiblings()) return undefined
    this.#env.log.scope('server').info(`out of service, stops within ${drainSeconds} s`)
    return leaveService(this.#env, drain, drainSeconds * 1000)
  }

  #hasSiblings(): boolean {
    return (this.#fabric?.remote.hops.siblings().length ?? 0) > 0
  }

  async #shutDown(): Promise<void> {
    this.skipDatabaseWait()
    // Wait for a start that is in progress. A start that failed has already cleaned up.
    await this.#starting?.catch(() => {})
    const { drain, executor, finishingCalls, systems } = this.#host
    drain.isStopping = true
    const beganMs = this.#env.clock.monotonic()
    const wasRunning = this.#state === 'running'
    const { supervised } = this.#init
    if (wasRunning && supervised !== undefined) await supervised.leave()
    const earlyCalls = this.#finishCallsBeforeConsumers(beganMs)
    if (earlyCalls) await earlyCalls
    const hasConsumers = this.#client.consumers.length > 0
    const handlers = hasConsumers && this.#finishHandlers()
    const signalled = this.#programStop?.ended && this.#programStop
    if (signalled) await signalled.stopWorkers(handlers)
    const leaving = wasRunning && this.#leaveService()
    if (leaving) await leaving
    // Handlers may keep calling, publishing and sending until they finish.
    if (handlers) await handlers
    const calls = this.#finishOutsideCalls(beganMs)
    if (signalled) await signalled.closeClients(calls)
    if (calls) await calls
    for (const cleanUp of this.cleanUps) await cleanUp()
    // The application may have begun further calls meanwhile, and could do so for ever.
    finishingCalls.refuse(() => true)
    const ownCalls = this.#finishCalls(beganMs, finishingCalls.running())
    if (ownCalls) await ownCalls
    for (const finishing of systems.finishWork()) await finishing
    const handedOver = this.#monitoring?.leave()
    if (handedOver) await handedOver
    this.#client.drain()
    this.#state = 'stopping'
    this.#monitoring?.ifLoaded?.telemetry.stopping()
    executor.refuseMore()
    // Pending receives return no messages, so that they do not delay the shutdown.
    systems.drain()
    if (wasRunning) await this.#monitoring?.ifLoaded?.handOver()
    await drained(this.#env, executor)
    // Fail the remaining requests while the links are still open to carry the replies.
    executor.close()
    supervised?.close()
    const reason = supervised?.isReplaced === true ? 'maintenance' : 'graceful_shutdown'
    if (wasRunning) await this.#fabric?.fabric.leave(reason)
    await this.#release()
    this.#programStop?.release()
    supervised?.stopped()
    if (wasRunning) this.#env.log.scope('server').info(`node stopped id=${this.url}`)
  }

  /** Releases all resources that starting the node acquired. */
  async #release(): Promise<void> {
    this.#retractUrl?.()
    this.#client.close()
    await this.#web.close()
    await this.#monitoring?.stop()
    await this.#host.systems.stop()
    this.#fabric?.stop()
    this.#host.executor.close()
    await this.#listeners.close()
    await this.#workers.close()
    await this.#tracing.stop()
    const storing = this.#monitoring?.stopStoring()
    if (storing) await storing
    await this.#host.close()
    this.#state = 'stopped'
  }
}
