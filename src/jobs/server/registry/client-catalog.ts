/**
 * The queues in PostgreSQL, as a client without a node sees them. It reads a queue when a call
 * needs it, and leaves all upkeep to the nodes: it polls nothing, and sends no scheduled messages.
 */

import type { Env } from '../../../core/base/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import type { Keyring } from '../../encryption/index.ts'
import type { ClientStore, FoundQueue } from '../../storage/index.ts'
import type { QueueSchedule } from '../../wire/index.ts'
import { PostgresQueue } from '../engines/postgres/postgres-queue.ts'
import { QUEUES_PRESETS, storedConfig } from '../front/config.ts'
import type { SeenSchedule } from '../front/erasure-store.ts'
import type { Queue } from '../front/queue.ts'
import { OpenQueues } from './open-queues.ts'
import type { FoundSchedule, QueueCatalog, QueueTriggers } from './queue-catalog.ts'
import type { ScheduleInit } from './schedules.ts'

export interface ClientCatalogDeps {
  readonly env: Env
  readonly store: ClientStore
  readonly messageBytesMax: number
  readonly keyring?: Keyring | undefined
}

interface Lookup {
  readonly withCounts: boolean
  readonly done: Promise<void>
}

/** A mistyped name must not create a queue that no worker serves. */
const CONFIG = { ...QUEUES_PRESETS.standard, autoCreate: false }
const NO_TIMERS = { after: () => () => {}, every: () => () => {} }

export class ClientCatalog implements QueueCatalog {
  readonly open: OpenQueues
  readonly #deps: ClientCatalogDeps
  /** Each open queue, with the reading that was last applied to it. */
  readonly #queues = new Map<string, { readonly queue: PostgresQueue; found: FoundQueue }>()
  /** The latest lookup of each name that is under way. */
  readonly #lookups = new Map<string, Lookup>()

  readonly create = needsNode
  readonly update = needsNode
  readonly remove = needsNode
  readonly route = needsNode
  readonly unroute = needsNode
  readonly schedulesOf = needsNode

  constructor(deps: ClientCatalogDeps) {
    this.#deps = deps
    const exchange = { subscribe: needsNode, unsubscribe: needsNode }
    this.open = new OpenQueues({ env: deps.env, exchange }, CONFIG)
  }

  get(name: string): PostgresQueue | undefined {
    return this.#queues.get(name)?.queue
  }

  /**
   * Brings a queue up to date. Concurrent calls share a lookup, and resolve in their order. Rejects
   * with `StorageError`.
   * @param withCounts Whether the call needs the counts of the queue.
   */
  async lookUp(name: string, withCounts: boolean): Promise<void> {
    const running = this.#lookups.get(name)
    await this.#lookupOf(name, withCounts).done
    // The queue may have been created after the shared lookup began, but before this call.
    if (running !== undefined && !this.#queues.has(name))
      await this.#lookupOf(name, withCounts).done
  }

  triggers(): Promise<readonly QueueTriggers[]> {
    return this.#deps.store.tables.triggers()
  }

  async lookForAll(): Promise<void> {
    for (const name of await this.#deps.store.names()) await this.lookUp(name, false)
  }

  /** Stops tracking a blocked job, and tells the nodes that it waits for them. */
  leaveToNodes({ jobs, name }: Queue, id: string): void {
    jobs.released(id)
    const queue = this.get(name)
    if (queue === undefined) return
    queue.jobs.untracked++
    this.#deps.store.wakes.blocked(queue.number)
  }

  async schedule(name: string, init: ScheduleInit): Promise<QueueSchedule | undefined> {
    if (!(await (await this.#schedulesOf(name)).add(name, init))) return undefined
    return (await this.#schedulesOf(name)).of(name).find((one) => one.name === init.name)
  }

  async setSchedulePaused(
    name: string,
    schedule: string,
    isPaused: boolean,
  ): Promise<boolean | undefined> {
    return (await this.#schedulesOf(name)).setPaused(name, schedule, isPaused)
  }

  async findSchedule(name: string, schedule: string): Promise<FoundSchedule | undefined> {
    return (await this.#schedulesOf(name)).find(name, schedule)
  }

  async unschedule(name: string, schedule: string, seen?: SeenSchedule): Promise<boolean> {
    const queue = this.get(name)
    return (
      queue !== undefined && this.#deps.store.tables.unschedule(queue.number, schedule, seen?.body)
    )
  }

  restore(): void {}

  close(): void {
    this.open.close()
  }

  /** Reads the schedules of one queue. They set no timers. */
  async #schedulesOf(name: string) {
    // Few clients need the parser of cron expressions.
    const { PostgresSchedules } = await import('./postgres-schedules.ts')
    const { env, store } = this.#deps
    const queue = this.get(name)
    const schedules = new PostgresSchedules({
      env: { ...env, timers: NO_TIMERS },
      queues: new Map(queue && [[name, queue]]),
      store: () => store.tables,
    })
    if (queue !== undefined)
      for (const state of await store.tables.list(queue.number)) schedules.polled(state)
    return schedules
  }

  #lookupOf(name: string, withCounts: boolean): Lookup {
    const running = this.#lookups.get(name)
    if (running !== undefined && (running.withCounts || !withCounts)) return running
    const read = async (): Promise<void> => {
      try {
        await running?.done
        this.#apply(name, await this.#deps.store.find(name, withCounts))
      } finally {
        if (this.#lookups.get(name) === lookup) this.#lookups.delete(name)
      }
    }
    const lookup: Lookup = { withCounts, done: read() }
    this.#lookups.set(name, lookup)
    return lookup
  }

  #apply(name: string, found: FoundQueue | undefined): void {
    if (this.#queues.get(name)?.found === found) return
    if (this.get(name)?.id !== found?.id) this.#forget(name)
    if (found === undefined) return
    const known = this.#queues.get(name)
    const queue = known?.queue ?? this.#openQueue(found)
    if (known !== undefined && known.found.config !== found.config)
      queue.reconfigure(this.#configOf(found))
    this.#queues.set(name, { queue, found })
    queue.engine.noteDefinition(found)
    if (!('waiting' in found)) return
    queue.engine.noteCounts(found)
    queue.jobs.untracked = found.blocked
  }

  #openQueue(found: FoundQueue): PostgresQueue {
    const { env, messageBytesMax, store } = this.#deps
    const [oldest] = this.#queues.keys()
    if (oldest !== undefined && this.#queues.size >= CONFIG.queuesMax) this.#forget(oldest)
    const queue = new PostgresQueue({
      env,
      keyring: this.#deps.keyring,
      name: found.name,
      number: found.number,
      id: found.id,
      config: this.#configOf(found),
      clusterId: store.cluster,
      messageBytesMax,
      store: store.tables,
      onDelivered: needsNode,
    })
    this.open.add(queue)
    return queue
  }

  /** Calls that still have the queue can finish, because it holds nothing that needs closing. */
  #forget(name: string): void {
    const queue = this.get(name)
    this.#queues.delete(name)
    if (queue !== undefined) this.open.remove(queue, () => {})
  }

  #configOf({ config, name }: FoundQueue): PostgresQueue['config'] {
    const log = this.#deps.env.log.scope('queue.manager')
    return storedConfig(name, JSON.parse(config), CONFIG.queue, (problem) => log.warn(problem))
  }
}

function needsNode(): never {
  throw new InvalidOptionError('only a node can change queues or deliver their messages')
}
