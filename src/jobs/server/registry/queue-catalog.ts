/**
 * What `QueueRegistry` needs from the component that stores the definitions of queues. There are
 * two catalogs. `LocalCatalog` belongs to one node, and answers at once from memory or SQLite.
 * `PostgresCatalog` is shared by any number of nodes, and answers with promises.
 *
 * A catalog opens an engine for each of its queues, and keeps the node's `OpenQueues` up to date.
 */

import type {
  QueueConfig,
  QueueMessageGuarantee,
  QueueOptionChanges,
  QueueSchedule,
  RouteShare,
} from '../../wire/index.ts'
import type { SeenSchedule } from '../front/erasure-store.ts'
import type { MaybePromise } from '../front/intake.ts'
import type { Queue } from '../front/queue.ts'
import type { OpenQueues } from './open-queues.ts'
import type { ScheduleInit, StoredSchedule } from './schedules.ts'

/** The methods that `QueueRegistry` has too are documented there. */
export interface QueueCatalog {
  readonly open: OpenQueues
  restore(): void
  get(name: string): Queue | undefined
  /** Set only by a catalog that other nodes change too. */
  lookFor?(name: string, isElsewhere?: () => boolean): Promise<void> | undefined
  /** Opens the queues that other nodes have created. It is set by the same catalogs. */
  lookForAll?(): Promise<void>
  /** Reads the triggers from the database. It is set by the same catalogs. */
  triggers?(): Promise<readonly QueueTriggers[]>
  create(name: string, given?: Partial<QueueConfig>): MaybePromise<boolean>
  update(name: string, given: OptionsToSet): MaybePromise<QueueOptionChanges | undefined>
  remove(name: string): MaybePromise<boolean>
  route(name: string, route: RouteInit): MaybePromise<boolean>
  unroute(name: string, pattern: string): MaybePromise<boolean>
  schedule(name: string, init: ScheduleInit): MaybePromise<QueueSchedule | undefined>
  /** With `seen`, a schedule stays if it has been set again since that read. */
  unschedule(name: string, schedule: string, seen?: SeenSchedule): MaybePromise<boolean>
  setSchedulePaused(
    name: string,
    schedule: string,
    isPaused: boolean,
  ): MaybePromise<boolean | undefined>
  findSchedule(name: string, schedule: string): MaybePromise<FoundSchedule | undefined>
  schedulesOf(name: string): QueueSchedule[]
  close(): void
}

/** The name of a queue, and its option `triggers`. */
export interface QueueTriggers {
  readonly name: string
  readonly triggers: string
  readonly requiresEncryption?: boolean | undefined
}

export interface FoundSchedule {
  readonly schedule: StoredSchedule
  /** The time by which the schedule is due, in Unix milliseconds. */
  readonly nowMs: number
  /**
   * Returns the ids that the tick of a time may have had. The first is the one it would get now.
   */
  idsAt(dueMs: number): string[]
}

export type OptionsToSet = (current: QueueConfig) => Partial<QueueConfig>

export interface RouteInit {
  readonly pattern: string
  /** The default is `at_least_once`. */
  readonly guarantee?: QueueMessageGuarantee | undefined
  /**
   * How the queue shares the pattern with other queues. By default it gets every matching
   * publication.
   */
  readonly share?: RouteShare | undefined
}
