/**
 * Creates a node's systems from their definitions, and presents them to the rest of the node as one
 * object.
 */

import type {
  CatalogReader,
  ExplainedKind,
  FabricHost,
  FabricPart,
  Majority,
  PublicationKeeper,
  System,
  SystemDefinition,
  SystemFunction,
  SystemHost,
  SystemMessages,
  SystemMeter,
  SystemOffers,
  SystemTable,
  Unfinished,
} from '../../../cluster/contract/index.ts'
import type { Offers, RoleHandler } from '../../../cluster/fabric/index.ts'
import { isThenable, withOwnMethods } from '../../../core/base/index.ts'
import {
  type FunctionOptions,
  type RegisteredFunction,
  RegistrationError,
} from '../../../core/rpc/index.ts'
import type { Explanation } from '../../../core/telemetry/index.ts'
import { type Command, type FabricMessage, InvalidOptionError } from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import { recorded } from '../../../observe/audit/index.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import type { SystemView } from '../../../observe/http-api/index.ts'
import { createdSystem } from './declarations.ts'
import { definitions } from './definitions.ts'

export interface ShownSystem extends SystemView {
  readonly capability: string | undefined
  readonly explains: readonly ExplainedKind[]
  readonly definition: SystemDefinition
}

export interface ListedTable extends SystemTable {
  /** The doctor codes of the table's system. */
  readonly codes: readonly string[]
  /** Returns undefined if the system is disabled on this node. */
  rows(isOfFabric: boolean): ReturnType<NonNullable<System['rows']>> | undefined
}

/** What a system brings to the node when it turns on. */
interface SystemAdditions {
  readonly name: string
  readonly functions: readonly SystemFunction[]
  readonly meter: SystemMeter | undefined
}

const OFF: System = { api: undefined, snapshot: () => undefined }

/** The systems' combined handlers for fabric messages, frames and link events. */
export interface JoinedSystems {
  /** Finds the system that a message is meant for. */
  receiverOf(message: FabricMessage): SystemMessages | undefined
  readonly frames: Readonly<Record<string, RoleHandler>>
  linked(nodeId: string, isUp: boolean): void
}

export class Systems {
  /** The functions that the systems have from their creation. */
  readonly functions: readonly SystemFunction[]
  readonly roles: ReadonlyMap<unknown, NonNullable<System['roles']>[string]>
  readonly #meters = new Map<string, SystemMeter>()
  readonly meters: ReadonlyMap<string, SystemMeter> = this.#meters
  readonly offers: SystemOffers & Pick<Offers, 'queues' | 'services'>
  /** The systems' handlers for the monitoring paths that all nodes have. */
  readonly paths: Readonly<Record<string, () => object>>
  /** The systems as the monitoring service sees them. */
  readonly views: readonly ShownSystem[]
  readonly tables: readonly ListedTable[]
  readonly #systems: readonly System[]
  readonly #running: readonly Running[]
  readonly #byDefinition: ReadonlyMap<SystemDefinition, System>
  /** True if the application has added its own systems to the built-in ones. */
  readonly #hasCustomSystems: boolean
  readonly #clusterId: string
  readonly #functionNames = new Set<string>()
  readonly #observers = new Set<(added: SystemAdditions) => void>()
  #keeper: PublicationKeeper | undefined
  #clusterRules: readonly FabricPart[] = []
  #explanations: NonNullable<FabricPart['explanations']> = {}

  constructor(all: readonly SystemDefinition[], host: SystemHost) {
    this.#hasCustomSystems = all.length > definitions.length
    if (this.#hasCustomSystems) {
      const { events, exchange, registry, visibility } = host
      const { access, policy, viewers } = visibility
      bindMethods(events, exchange, exchange.backlog, registry, visibility, access, policy, viewers)
      bindMethods(visibility.rights)
    }
    const running = all.map((definition) => ({
      definition,
      system: createdSystem(definition, host) ?? OFF,
    }))
    const systems = running.map(({ system }) => system)
    this.#running = running
    this.#systems = systems
    this.#byDefinition = new Map(running.map(({ definition, system }) => [definition, system]))
    for (const { ruledTopics } of systems)
      if (ruledTopics !== undefined) host.exchange.rule(ruledTopics)
    this.#clusterId = host.settings.clusterId
    this.functions = running.flatMap((one) => this.#adopt(one).functions)
    this.roles = new Map(systems.flatMap(({ roles = {} }) => Object.entries(roles)))
    this.offers = {
      ...Object.assign({}, ...systems.map(({ offers }) => offers)),
      queues: () => systems.flatMap(({ offers }) => offers?.queues?.() ?? []),
      services: () => systems.flatMap(({ offers }) => offers?.services?.() ?? []),
    }
    this.paths = Object.assign({}, ...systems.map(({ paths }) => paths))
    this.views = running.map((one) => this.#viewOf(one))
    this.tables = running.flatMap(tablesOf)
  }

  /** Calls the observer whenever a system turns on after its creation. */
  onTurnedOn(observer: (added: SystemAdditions) => void): void {
    this.#observers.add(observer)
  }

  /** See {@link SystemHost.turnedOn}. */
  turnedOn(system: object): void {
    const running = this.#running.find((one) => one.system === system)
    if (running === undefined) return
    const added = this.#adopt(running)
    for (const observer of this.#observers) observer(added)
  }

  /** Notes the meter of a system, and returns it with the functions that are new. */
  #adopt({ definition: { changes, name }, system }: Running): SystemAdditions {
    const audit = () => this.#byDefinition.get(auditSystem as SystemDefinition)?.api as Audit
    const { functions = [], meter } = system
    const added = functions.filter((fn) => !this.#functionNames.has(`${name} ${fn.name}`))
    for (const fn of added) this.#functionNames.add(`${name} ${fn.name}`)
    if (meter !== undefined) this.#meters.set(name, meter)
    return {
      name,
      meter,
      functions: added.map((fn) => recorded(fn, changes?.[fn.name], audit, this.#clusterId)),
    }
  }

  /**
   * Returns the system that was created from a definition.
   * @throws {InvalidOptionError} If this node does not have the system.
   */
  of<Api, Snapshot>(definition: SystemDefinition<Api, Snapshot>): System<Api, Snapshot> {
    const system = this.#byDefinition.get(definition as SystemDefinition)
    if (system === undefined)
      throw new InvalidOptionError(
        `this node has no system '${definition.name}'; pass it to createNode`,
      )
    // The cast is safe, because this very definition created the system.
    return system as System<Api, Snapshot>
  }

  /**
   * Lets the systems wrap a function that is being registered.
   * @throws {RegistrationError} If the function has an option of a system that is disabled.
   */
  wrap(fn: RegisteredFunction, options: FunctionOptions): RegisteredFunction {
    return this.#running.reduce((wrapped, one) => wrappedBy(one, wrapped, options), fn)
  }

  get capabilities(): readonly string[] {
    return this.#running.flatMap(({ definition: { capability = [] }, system }) => [
      ...(system.api === undefined ? [] : [capability].flat()),
      ...(system.capabilities?.() ?? []),
    ])
  }

  /**
   * Returns a system's copy of the catalog, or undefined if the node answers from the fabric's
   * catalog.
   */
  catalogCopy(): CatalogReader | undefined {
    return this.#systems.map((system) => system.catalogCopy?.()).find((copy) => copy !== undefined)
  }

  status(): Readonly<Record<string, unknown>> {
    return Object.assign({}, ...this.#systems.map((system) => system.status?.()))
  }

  facts(): Readonly<Record<string, unknown>> {
    return Object.assign({}, ...this.#systems.map((system) => system.facts?.()))
  }

  /**
   * Explains a subject of a kind that a system declares. Returns undefined for an unknown kind, or
   * before the node has started.
   */
  explain(kind: string, name: string): Explanation | Promise<Explanation> | undefined {
    return Object.hasOwn(this.#explanations, kind) ? this.#explanations[kind]?.(name) : undefined
  }

  /** Returns undefined if there is nothing to wait for. */
  restore(): Promise<unknown> | undefined {
    return allOf(this.#systems.map((system) => system.restore?.()))
  }

  /** Undefined until the node has joined the fabric. */
  get keeper(): PublicationKeeper | undefined {
    return this.#keeper
  }

  staysInCluster(command: Command): boolean {
    return this.#clusterRules.some((part) => part.staysInCluster?.(command))
  }

  join(fabric: FabricHost): JoinedSystems {
    if (this.#hasCustomSystems) {
      const { announcer, dialing, hubs, links, membership, peers, requests, router } = fabric
      bindMethods(announcer, dialing, hubs?.links, links, membership, requests, router)
      bindMethods(fabric.catalog.local, peers, peers.events, peers.views)
    }
    const parts = this.#systems.map((system) => system.join?.(fabric) ?? {})
    this.#explanations = Object.assign({}, ...parts.map((part) => part.explanations))
    this.#keeper = parts.find((part) => part.publications)?.publications
    this.#clusterRules = parts.filter((part) => part.staysInCluster)
    const messages = parts.flatMap((part) => part.messages ?? [])
    return {
      receiverOf: ({ message_type, topic }) =>
        messages.find(
          ({ topicPrefix = '', type }) => type === message_type && topic.startsWith(topicPrefix),
        ),
      frames: Object.assign({}, ...parts.map(({ frames }) => frames)),
      linked(nodeId, isUp) {
        for (const part of parts) part.linked?.(nodeId, isUp)
      },
    }
  }

  /** Returns undefined if there is nothing to wait for. */
  start(): Promise<unknown> | undefined {
    return allOf(this.#systems.map((system) => system.start?.()))
  }

  takeOut(isOut: boolean): void {
    for (const system of this.#systems) system.takeOut?.(isOut)
  }

  unfinished(): readonly Unfinished[] {
    return this.#systems.flatMap((system) => system.unfinished?.() ?? [])
  }

  majorities(): readonly Majority[] {
    return this.#systems.flatMap((system) => system.majorities?.() ?? [])
  }

  finishWork(): Promise<unknown>[] {
    return this.#systems.flatMap((system) => system.finishWork?.() ?? [])
  }

  drain(): void {
    for (const system of this.#systems) system.drain?.()
  }

  stop(): Promise<unknown> {
    return allSettled(this.#systems.map(async (system) => system.stop?.()))
  }

  #viewOf({ definition, system }: Running): ShownSystem {
    return {
      name: definition.name,
      capability: definition.capability,
      explains: definition.explains ?? [],
      isEnabled: () => system.api !== undefined,
      snapshot: () => system.snapshot(),
      get meter() {
        return system.meter
      },
      explain: (kind, name) => this.explain(kind, name),
      charts: chartsOf(definition),
      definition,
      metrics() {
        const snapshot = system.snapshot()
        const declared = (definition.metrics ?? []).flatMap(({ metrics }) => metrics)
        return declared.map((metric) => ({ metric, samples: metric.read(snapshot) }))
      },
    }
  }
}

/**
 * Binds methods so that an application's own systems can destructure them: `const { send } =
 * fabric.router`.
 */
function bindMethods(...parts: readonly (object | undefined)[]): void {
  for (const part of parts) if (part !== undefined) withOwnMethods(part)
}

interface Running {
  readonly definition: SystemDefinition
  readonly system: System
}

function wrappedBy(
  { definition: { functionOption, name: system }, system: { wrap } }: Running,
  fn: RegisteredFunction,
  options: FunctionOptions,
) {
  if (functionOption === undefined || options[functionOption.name] === undefined) return fn
  if (wrap !== undefined) return wrap(fn, options)
  const { name, setting } = functionOption
  throw new RegistrationError(
    `'${fn.name}' has the option '${name}', and this node has no ${system}: set ${setting}, or leave the option out`,
    { code: 'system_off' },
  )
}

function tablesOf({ definition: { capability, doctor, page }, system }: Running): ListedTable[] {
  return (page?.tables ?? []).map((table) => ({
    ...(capability !== undefined && { capability }),
    ...table,
    codes: doctor?.codes ?? [],
    rows: (isOfFabric) =>
      system.api === undefined ? undefined : system.rows?.(table.type, isOfFabric),
  }))
}

/** Returns undefined if there is nothing to wait for. */
function allOf(works: readonly unknown[]): Promise<unknown> | undefined {
  const promises = works.filter(isThenable)
  return promises.length === 0 ? undefined : allSettled(promises)
}

/**
 * Waits for all promises even if one rejects, because a system that is still starting cannot be
 * stopped. Then rejects with the first failure.
 */
async function allSettled(works: readonly unknown[]): Promise<void> {
  const failed = (await Promise.allSettled(works)).find(({ status }) => status === 'rejected')
  if (failed !== undefined) throw (failed as PromiseRejectedResult).reason
}

/** Returns the metrics to chart. Undefined means all of the system's metrics. */
function chartsOf(definition: SystemDefinition): readonly string[] | undefined {
  const { charts, page } = definition
  if (charts === undefined && !definitions.includes(definition)) return undefined
  return [...new Set([...(charts ?? []), ...(page?.charts ?? []).map(({ metric }) => metric)])]
}
