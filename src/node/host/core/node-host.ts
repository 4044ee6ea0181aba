/**
 * The components that a node has from its creation, each created after those it depends on. They
 * let a node run functions, publish and host queues on its own. `join` adds access to other nodes.
 */

import { Visibility } from '../../../cluster/authorization/index.ts'
import { ENTRIES_PER_OWNER_MAX } from '../../../cluster/fabric/index.ts'
import type { NodePresence } from '../../../cluster/presence/index.ts'
import { presenceSystem } from '../../../cluster/presence/system.ts'
import type { NodeUsers } from '../../../cluster/users/index.ts'
import { usersSystem } from '../../../cluster/users/system.ts'
import { currentScope, type Env, nameNode, type Tracer } from '../../../core/base/index.ts'
import { type PathLimits, TopicExchange } from '../../../core/pubsub/index.ts'
import type { FunctionNames } from '../../../core/rpc/index.ts'
import {
  type Absence,
  CallMeters,
  type CallMiddleware,
  ErrorAnswers,
  Executor,
  Registry,
} from '../../../core/rpc/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import { journalsOf, StorageError } from '../../../core/storage/index.ts'
import {
  createRefusalLedger,
  type Diagnostics,
  nodeName,
  type RefusalLedger,
  type WorkOrigin,
  WorkTable,
} from '../../../core/telemetry/index.ts'
import type { ClientLoss } from '../../../core/wire/index.ts'
import type { Keyring } from '../../../jobs/encryption/index.ts'
import type { QueueStorage } from '../../../jobs/storage/index.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import type { Meters, MetersDeps } from '../../../observe/recording/index.ts'
import { type FabricFunctions, FabricPlacement } from '../placement/fabric-placement.ts'
import { createForeignOffers, type ForeignOfferBook } from '../placement/foreign-offers.ts'
import { createNotFoundReasons } from '../placement/not-found-reasons.ts'
import { machineViews } from '../processes/machine-view.ts'
import type { Machine } from '../runtime/machine.ts'
import { createOwnCalls } from '../sessions/in-process-calls.ts'
import { InProcessSubscriber, subscribeInProcess } from '../sessions/in-process-subscriptions.ts'
import { type Forwarding, Publications } from '../sessions/publications.ts'
import type { PublishMiddleware } from '../sessions/publish-middleware.ts'
import { Session } from '../sessions/session.ts'
import { type OpenSession, SessionRecords } from '../sessions/session-records.ts'
import type { Declarations } from '../systems/declarations.ts'
import { namedSystems } from '../systems/definitions.ts'
import { Systems } from '../systems/systems.ts'
import { Drain } from './drain.ts'
import { FinishingCalls } from './finishing-calls.ts'
import { createNodeStorage, type StoragePlace } from './node-storage.ts'

export interface HostDeps {
  readonly env: Env
  readonly settings: Settings
  readonly declarations: Declarations
  readonly diagnostics: Diagnostics
  readonly tracer: Tracer
  readonly httpTracer: MetersDeps['httpTracer']
  /** Returns the node's id. Its port is 0 until the node has one. */
  readonly nodeId: () => string
  /** A simulated machine, or undefined to use the real one. */
  readonly machine: Machine | undefined
  /** The name of the application that embeds the node. A simulated node has none. */
  readonly program: string | undefined
  /** The release of that application, from the settings or the environment. */
  readonly release: string | undefined
  /**
   * The service that the node is an instance of. A simulated node has only that of its settings.
   */
  readonly service: string | undefined
  /** Returns whether a connection came through one of the application's web servers. */
  readonly isFromWeb: (connectionId: string) => boolean
  /** Returns whether a setting was given explicitly. */
  readonly isGiven: (setting: string) => boolean
  readonly keyring?: Keyring | undefined
  /** The open storage of a passive node. */
  readonly passiveStorage?: QueueStorage | undefined
  readonly refusesQueues: boolean
  /** Undefined if monitoring is disabled. */
  readonly createMeters: ((deps: MetersDeps) => Meters) | undefined
}

/**
 * The number of distinct refusals remembered. It is large enough that a flood of one kind does not
 * hide other problems.
 */
const REFUSALS_KEPT = 1_000
/** The open calls are counted among this many of the oldest requests. */
const OPEN_REQUESTS_MAX = 10_000
const COMMANDS_PER_REQUEST_MAX = 1000
/**
 * The limit on functions plus subscriptions. It is the number of entries that other nodes accept
 * from one node, minus a reserve for its queues, services and caches.
 */
const OFFERED_MAX = ENTRIES_PER_OWNER_MAX - 20_000
/**
 * The limit on the total size of one request's results and references. It is several times the size
 * of the largest message.
 */
const RESULT_CHARACTERS_MAX = 128 * 1024 * 1024

export class NodeHost {
  readonly env: Env
  readonly settings: Settings
  readonly declarations: Declarations
  readonly diagnostics: Diagnostics
  readonly tracer: Tracer
  readonly nodeId: () => string
  /** A simulated machine, or undefined to use the real one. */
  readonly machine: Machine | undefined
  readonly storage: StoragePlace
  readonly refusals: RefusalLedger
  readonly errorAnswers: ErrorAnswers
  readonly foreign: ForeignOfferBook
  readonly visibility: Visibility
  /** The accepted connections that are open. */
  readonly sessions = new Set<OpenSession>()
  readonly exchange: TopicExchange
  /** Undefined if monitoring is disabled. */
  readonly meters: Meters | undefined
  /** The table of measurements. Work is recorded in it only if monitoring is enabled. */
  readonly work: WorkTable
  readonly sessionRecords: SessionRecords
  readonly placement: FabricPlacement
  /** Decides whether a dotted name in a client's request is an alias. */
  readonly functionNames: FunctionNames
  /** Explains to callers why no node has a function. */
  readonly absence: Absence
  readonly registry: Registry
  /** The user's hooks, in the order in which they were added. */
  readonly callMiddleware: CallMiddleware[] = []
  readonly publishMiddleware: PublishMiddleware[] = []
  readonly publications: Publications
  /** Undefined if monitoring is disabled. */
  readonly callMeters: CallMeters | undefined
  readonly executor: Executor
  readonly systems: Systems
  readonly drain: Drain
  readonly finishingCalls: FinishingCalls
  /** The settings whose values an operator has replaced, each with the name of that action. */
  readonly replacedSettings = new Map<string, string>()
  readonly release: string | undefined
  readonly service: string | undefined
  readonly sharesQueues: boolean
  readonly storesHistory: boolean
  /** A passive node neither measures nor judges its own process. */
  readonly isPassive: boolean
  readonly #program: string | undefined
  #ownOrigin: WorkOrigin | undefined

  constructor(deps: HostDeps) {
    const { declarations, env, settings } = deps
    const { builtins, definitions, includedRights } = declarations
    this.env = env
    this.settings = settings
    this.declarations = declarations
    this.diagnostics = deps.diagnostics
    this.tracer = deps.tracer
    this.nodeId = deps.nodeId
    this.machine = deps.machine
    this.#program = deps.program
    this.release = deps.release
    this.service = deps.service
    this.sharesQueues = this.settings.persistenceConfig?.mode === 'postgres'
    this.storesHistory = this.settings.persistenceConfig?.mode === 'sqlite'
    this.isPassive = deps.passiveStorage !== undefined
    const ownName = (): string => nodeName(settings.name, deps.nodeId())
    nameNode(env, ownName)
    this.work = new WorkTable(env, ownName, deps.service)
    const work = deps.createMeters && this.work
    this.storage = createNodeStorage(
      env,
      settings,
      deps.machine,
      () => machineViews.get(settings)?.takeStorage(),
      (storage) => this.meters?.measuredStorage(storage) ?? storage,
      deps.passiveStorage,
    )
    this.refusals = createRefusalLedger(env.clock, { max: REFUSALS_KEPT })
    this.foreign = createForeignOffers(env.clock, settings)
    const { foreign, refusals } = this
    this.visibility = new Visibility(
      { clock: env.clock, refusals, includedRights, isBuiltin: builtins.isBuiltin },
      settings,
    )
    this.exchange = this.#createExchange()
    this.meters = this.#createMeters(deps)
    this.sessionRecords = new SessionRecords({
      env,
      open: this.sessions,
      refusals,
      meters: this.meters,
      work,
      lost: (...loss) => this.#lostAtClient(...loss),
    })
    const { policy } = this.visibility
    this.placement = new FabricPlacement({ refusals, foreign, policy }, env.log)
    const { placement, visibility } = this
    this.absence = createNotFoundReasons({ refusals, foreign, visibility, definitions, placement })
    this.registry = new Registry({
      full: () => this.#limitError(),
      nodeId: deps.nodeId,
      clusterId: settings.clusterId,
      log: env.log.scope('core.rpc_registry'),
      ...this.absence,
    })
    this.functionNames = {
      has: (name) => this.registry.has(name) || placement.knowsName(name),
      isComplete: () => placement.fabric?.usesHubs !== true,
    }
    this.publications = this.#createPublications(work)
    this.callMeters = work && this.#createCallMeters()
    this.errorAnswers = new ErrorAnswers(env.clock, this.work)
    this.executor = this.#createExecutor()
    this.systems = this.#createSystems(deps)
    this.finishingCalls = new FinishingCalls({
      env,
      executor: this.executor,
      drainSeconds: settings.drainSeconds,
      isBuiltin: builtins.isBuiltin,
    })
    this.drain = new Drain({
      clock: env.clock,
      executor: this.executor,
      systems: this.systems,
      isBuiltin: builtins.isBuiltin,
      clients: () => [...this.sessions].filter(({ isPeer }) => !isPeer).length,
    })
  }

  /** The origin of the work that the node's own application starts. */
  get ownOrigin(): WorkOrigin {
    if (this.#ownOrigin !== undefined) return this.#ownOrigin
    const { release, service } = this
    const origin = this.work.origins.of({
      program: this.#program,
      program_service: service,
      release,
    })
    // A node without a name goes by its address, which is final only once it has started.
    if (this.placement.fabric !== undefined) this.#ownOrigin = origin
    return origin
  }

  /** Like {@link ownOrigin}, for work that may be started inside other work. */
  originWithin(caller: string | undefined): WorkOrigin {
    return caller === undefined ? this.ownOrigin : this.work.origins.within(this.ownOrigin, caller)
  }

  /** How many functions and subscriptions the node offers, and how many it may offer. */
  get offered(): { readonly used: number; readonly limit: number } {
    return { used: this.registry.size + this.exchange.subscriptionCount, limit: OFFERED_MAX }
  }

  get users(): NodeUsers {
    return this.systems.of(usersSystem).api as NodeUsers
  }

  get presence(): NodePresence {
    return this.systems.of(presenceSystem).api as NodePresence
  }

  /**
   * Restores the state that earlier runs stored. Returns undefined if there is nothing to wait for.
   */
  open(): Promise<unknown> | undefined {
    // Wait until the storage is open, because a system that read it earlier would block the node.
    const opened = this.storage.open()?.opened
    if (opened === undefined) return this.systems.restore()
    return opened.then(
      () => this.systems.restore(),
      (error: unknown) => {
        const isMember = this.settings.coordinationMembers.length > 0
        throw isMember && !hasJournal(this.storage.open())
          ? damageOfMember(error, this.nodeId())
          : error
      },
    )
  }

  /** From now on, calls and publications reach other nodes. */
  join(functions: FabricFunctions, pubsub: Forwarding, limits: PathLimits): void {
    this.placement.join(functions)
    this.publications.join(pubsub, limits)
  }

  /** Call this only after all writers have stopped. */
  async close(): Promise<void> {
    this.meters?.close()
    this.work.close()
    await this.storage.close()
  }

  /**
   * Returns why no more functions or subscriptions are accepted, or undefined if the limit is not
   * reached.
   */
  #limitError(): string | undefined {
    if (this.registry.size + this.exchange.subscriptionCount < OFFERED_MAX) return undefined
    return `this node has ${OFFERED_MAX} functions and subscriptions, which is the most that other nodes accept from one node. Use patterns, or add a node`
  }

  #createPublications(work: WorkTable | undefined): Publications {
    return new Publications({
      env: this.env,
      settings: this.settings,
      exchange: this.exchange,
      tracer: this.tracer,
      keeper: () => this.systems.keeper,
      middleware: this.publishMiddleware,
      meters: this.meters,
      work,
      ownOrigin: () => this.originWithin(currentScope()?.site?.label),
      refusals: this.refusals,
      rights: this.visibility.rights,
    })
  }

  #createExchange(): TopicExchange {
    const { env, settings } = this
    return new TopicExchange(env, {
      full: () => this.#limitError(),
      backlog: {
        bytesMax: settings.pubsubBacklogBytesMax,
        retentionSeconds: settings.pubsubBacklogRetentionSeconds,
        messagesPerTopicMax: settings.pubsubBacklogMessagesPerTopicMax,
      },
      subscriptionsPerOwnerMax: settings.pubsubSubscriptionsPerConnectionMax,
    })
  }

  #createMeters(deps: HostDeps): Meters | undefined {
    const { declarations, env, settings } = deps
    const { isBuiltin } = declarations.builtins
    return deps.createMeters?.({
      env,
      settings,
      work: this.work,
      httpTracer: deps.httpTracer,
      waitingFunctions: declarations.waitingFunctions,
      release: deps.release,
      openCalls: () =>
        this.executor.openCalls(OPEN_REQUESTS_MAX).filter(({ fn }) => !isBuiltin(fn.name)),
      measuredCalls: () => this.executor.measuredCalls(OPEN_REQUESTS_MAX),
      connections: () => this.sessions.size,
      subscribers: () => this.exchange.snapshot().active_subscribers,
    })
  }

  #lostAtClient([reason, name, count]: ClientLoss, origin: WorkOrigin): void {
    if (reason === 'dropped') this.publications.meters?.dropped(name, origin, count)
    else this.callMeters?.lost(name, origin, reason, 'the client stopped waiting', count)
  }

  #createCallMeters(): CallMeters {
    const { isBuiltin } = this.declarations.builtins
    return new CallMeters(this.work, {
      env: this.env,
      release: this.release,
      callGraph: this.settings.callGraph,
      waitingFunctions: this.declarations.waitingFunctions,
      ownOrigin: () => this.ownOrigin,
      isMeasured: (fun) => !isBuiltin(fun),
    })
  }

  #createExecutor(): Executor {
    const { env, meters, publications, settings } = this
    return new Executor(
      {
        env,
        registry: this.registry,
        rights: this.visibility.rights,
        middleware: this.callMiddleware,
        remote: this.placement,
        tracer: this.tracer,
        errors: this.errorAnswers,
        publishIntermediate: (requestId, topic, messageId, payloadText, caller) =>
          publications.record(requestId, topic, messageId, payloadText, caller),
        observer: meters,
        meters: this.callMeters,
        tookLong: meters && ((fun, durationMs) => meters.hangs.took(fun, durationMs)),
      },
      {
        deadlineMs: settings.rpcRequestTimeoutSeconds * 1000,
        requestsInFlightMax: settings.rpcRequestsPerConnectionMax,
        commandsMax: COMMANDS_PER_REQUEST_MAX,
        resultCharactersMax: RESULT_CHARACTERS_MAX,
        detailsWithStack: settings.rpcErrorDetailsStack,
      },
    )
  }

  #createSystems({ isFromWeb, isGiven, keyring, refusesQueues }: HostDeps): Systems {
    const { env, exchange, publications, settings, visibility } = this
    const machine = machineViews.get(settings)
    const call = createOwnCalls(
      {
        env,
        executor: this.executor,
        callMeters: this.callMeters,
        originWithin: () => this.ownOrigin,
      },
      settings.clusterId,
    )
    return new Systems(this.declarations.definitions, {
      env,
      settings,
      storage: () => this.storage.open(),
      coordination: () => this.systems.of(namedSystems.coordination).api,
      replacedNode: machine && (() => machine.report.replacedNode),
      claimOnMachine: machine && ((key, dueMs) => machine.claim(key, dueMs)),
      audit: (attempt) => this.systems.of(auditSystem).api?.record(attempt),
      isAudited: (id, since) => this.systems.of(auditSystem).api?.hasStored(id, since),
      ledger: () => this.systems.of(namedSystems.ledger).api,
      nodeId: this.nodeId,
      exchange,
      registry: this.registry,
      call: (fun, kwargs) => call({ kwargs }, fun),
      turnedOn: (system) => this.systems.turnedOn(system),
      isFromWeb,
      isGiven,
      isPassive: this.isPassive,
      refusesQueues,
      keyring,
      isBuiltin: this.declarations.builtins.isBuiltin,
      visibility,
      refusals: this.refusals,
      foreign: this.foreign,
      diagnostics: this.diagnostics,
      events: this.meters?.events,
      admissions: this.meters?.admissions,
      work: this.meters && this.work,
      ownOrigin: () => this.originWithin(currentScope()?.site?.label),
      publishEverywhere: (message) => publications.notice(message),
      subscribe: (patterns, receive) => subscribeInProcess(this, patterns, receive),
      viewerOf: (subscriber) =>
        subscriber instanceof InProcessSubscriber
          ? undefined
          : visibility.viewerOf(subscriber instanceof Session ? subscriber.caller : undefined),
    })
  }
}

/**
 * Whether the state that a Raft member must not forget is in a separate journal file. If so, a copy
 * can safely replace a damaged database.
 */
function hasJournal(storage: QueueStorage | undefined): boolean {
  return (
    storage !== undefined &&
    'path' in storage &&
    storage.path !== undefined &&
    journalsOf(storage.path).length > 0
  )
}

/**
 * Adds advice for a Raft member to a storage error. A copy of a member's storage lacks its latest
 * votes, so it must not replace a damaged one.
 */
function damageOfMember(error: unknown, node: string): unknown {
  if (
    !(error instanceof StorageError) ||
    !(error.code === 'storage_damaged' || error.code === 'storage_foreign')
  )
    return error
  const [what] = error.message.split(/: |; /)
  return new StorageError(
    error.code,
    `${what}, and this node is a member of the coordination group: move the file away, start the node, and run: mpreg raft replace ${node}`,
    { cause: error },
  )
}
