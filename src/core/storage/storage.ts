/** The storage interfaces, which are independent of the back end. */

import type { DiskSpace } from './disk-space.ts'
import type { KeyValueStore } from './key-value-store.ts'
import type { LogStore } from './log-store.ts'
import type { LeaseTable } from './postgres/leases.ts'
import type { PollWatches, Question } from './postgres/poll-watches.ts'
import type { ReplicaTable } from './postgres/replicas.ts'
import type { SharedPairs } from './postgres/shared-pairs.ts'
import type { SettingTable } from './postgres/shared-settings.ts'
import type { DatabaseStatistics } from './postgres/statistics.ts'
import type { Promised } from './promised.ts'

export type { Promised }

export type Outcome<T> = { readonly value: T } | { readonly error: unknown }

/** A log store that has a dedicated file. */
export interface Journal {
  readonly path: string
  readonly logs: Promised<LogStore>
  /**
   * Returns the reason why writes are stalled, which is a full disk, or undefined if they are not
   * stalled.
   */
  trouble(): string | undefined
}

/**
 * A notice for the operator about a storage that is otherwise working. The node logs it at startup.
 */
export interface StorageRemark {
  readonly level: 'info' | 'warn' | 'error'
  readonly text: string
}

/** The keys and logs of a node. Queues add stores of their own. */
export interface StateStorage {
  readonly keys: Promised<KeyValueStore>
  readonly logs: Promised<LogStore>
  /**
   * Opens a journal, which is faster for logs whose callers wait for each individual write. It is
   * absent if `logs` is just as fast. Rejects if the journal cannot be opened.
   */
  readonly journal?: ((name: string) => Promise<Journal>) | undefined
  /**
   * Whether the node finds its keys and logs again after a restart. It is false for a replica with
   * `database_url` that has no lasting name, because its own state is deleted when it has ended.
   */
  readonly isDurable: boolean
  /**
   * Set only on nodes with `database_url`: the keys and logs that all replicas share, and that
   * outlast each of them. Of two writes to the same key, the later one wins.
   */
  readonly cluster?: Pick<StateStorage, 'isDurable' | 'keys' | 'logs'> | undefined
  /**
   * Registers a listener that is called soon after the database may have lost changes, as in a
   * restore, a failover or a crash. Only storage in PostgreSQL has it.
   */
  readonly onRestored?: ((listener: () => void) => void) | undefined
  /** The keys of {@link cluster}. Every node in PostgreSQL has them, also if it is no replica. */
  readonly clusterKeys?: Promised<KeyValueStore> | undefined
  /**
   * Set only for a passive node, which must start no work that changes the database.
   * @internal
   */
  readonly passive?: { readonly readOnlyBecause: string | undefined } | undefined
  /** Rids the files of deleted rows, while other calls go on. Only SQLite has it. */
  readonly rewriteFiles?: (() => Promise<void>) | undefined
  /**
   * Resolves once the storage is open, or rejects with the reason why it could not be opened. Calls
   * made earlier wait for it.
   */
  readonly opened: Promise<void>
  /** Finishes the calls already made and rejects later ones. */
  close(): Promise<void>
}

/** Storage that belongs to a single node. */
export interface Storage extends StateStorage {
  /** The path of the database file, or undefined for in-memory storage. */
  readonly path: string | undefined
  /** Notices for the operator. The list is complete once the storage is open. */
  readonly remarks: readonly StorageRemark[]
  status(): Promise<StorageStatus>
}

/** Storage on a database server, which several nodes share. */
export interface PostgresStorage extends StateStorage {
  /** The tables of the queues, which no other system uses. */
  readonly shared: object
  /** Only nodes with `database_url` use the registry, the leases and the settings. */
  readonly replicas: ReplicaTable
  readonly leases: LeaseTable
  readonly settings: SettingTable
  readonly statistics: DatabaseStatistics
  /** The measurements of the cluster's workers that are no nodes. */
  readonly workerHistory?: SharedPairs | undefined
  /** Returns a namespace that all nodes of the cluster change. */
  readonly sharedPairs?: ((namespace: string) => SharedPairs) | undefined
  /** Sets the id by which other nodes know this node. */
  identify(nodeId: string): void
  /** Returns how many connections the node has needed in the last seconds. */
  pool(): {
    readonly resource: string
    readonly used: number
    readonly limit: number
    readonly setting?: string
  }
  /** The location of the database, for display. It never includes a password. */
  readonly place: string
  /**
   * The reason why the node's latest heartbeats failed, or undefined while the database accepts
   * them.
   */
  readonly outage: string | undefined
  /** Returns another application's lock that keeps statements waiting. Heartbeats may pass it. */
  lastingLock(): DatabaseLock | undefined
  /** Notices for the operator. The list is complete once the storage is open. */
  readonly remarks: readonly StorageRemark[]
}

/** The storage that a node opens on PostgreSQL. Custom systems do not see these members. */
export interface PolledStorage extends PostgresStorage {
  /** The periodic questions that the node's poll asks along with its own. */
  readonly watches: PollWatches
  /** Asks whether a namespace of the cluster's keys has changed. */
  changesOfKeys(namespace: string): Question
}

export type NodeStorage = Storage | PostgresStorage

export type Synchronous = 'OFF' | 'NORMAL' | 'FULL' | 'EXTRA'

export interface StorageStatus {
  /** The number of bytes in use. */
  readonly bytes: number
  /** The current size limit, which takes the free disk space into account. */
  readonly bytesMax: number
  /** The disk's size and free space. It is undefined for in-memory storage. */
  readonly disk?: DiskSpace
  /** SQLite's durability level. It is undefined for in-memory storage. */
  readonly synchronous?: Synchronous | undefined
  /**
   * Whether damage was found, in which case the file is repaired at the next start. It is undefined
   * for in-memory storage.
   */
  readonly isDamaged?: boolean
}

export interface DatabaseLock {
  /** A clause that names the session and the table. */
  readonly text: string
  readonly remedy: string
}
