/** One place where state is kept, whatever keeps it. */
import type { DiskSpace } from './disk-space.ts'
import type { KeyValueStore } from './key-value-store.ts'
import type { LogStore } from './log-store.ts'
import type { SharedQueueStore } from './postgres/queues.ts'
import type { SharedQueueState } from './postgres/shared-queue-store.ts'
import type { Added, NewMessage, QueueStore } from './queue-store.ts'

/**
 * The contracts. A call that returns, or whose promise resolves, is as durable as the storage is;
 * one that fails has done nothing.
 */
export interface Stores {
  readonly keys: KeyValueStore
  readonly queues: QueueStore
  readonly logs: LogStore
}

export type Promised<T> = {
  readonly [M in keyof T]: T[M] extends (...args: infer Args) => infer Answer
    ? (...args: Args) => Promise<Answer>
    : never
}

export type Outcome<T> = { readonly value: T } | { readonly error: unknown }

export interface PromisedQueues extends Promised<QueueStore> {
  /**
   * Adds messages together, which costs a fraction. Each is stored or refused by itself, so the
   * promise never rejects.
   */
  addAll(queue: string, messages: readonly NewMessage[]): Promise<readonly Outcome<Added>[]>
}

/** Logs in a file of their own. */
export interface Journal {
  readonly path: string
  readonly logs: Promised<LogStore>
  /** Why writes wait, which is a full disk; undefined: they do not. */
  trouble(): string | undefined
}

/** What an operator should know of a storage that works: the log says it when the node starts. */
export interface StorageRemark {
  readonly level: 'warn' | 'error'
  readonly text: string
}

/** What a node keeps besides its queues. */
export interface StateStorage {
  readonly keys: Promised<KeyValueStore>
  readonly logs: Promised<LogStore>
  /**
   * For logs of which each change is waited for by itself. Absent: `logs` are as fast. Rejects with
   * why it could not be opened.
   */
  readonly journal?: (name: string) => Promise<Journal>
  /** False: it ends with its process. */
  readonly isDurable: boolean
  /** Rejects with why it could not be opened. Calls made before wait for it. */
  readonly opened: Promise<void>
  /** Finishes the calls made before; whoever calls later is refused. */
  close(): Promise<void>
}

/** Of one node. */
export interface Storage extends StateStorage {
  readonly queues: PromisedQueues
  /** Of the file; undefined for memory. */
  readonly path: string | undefined
  /** Complete once it is open. */
  readonly remarks: readonly StorageRemark[]
  /** The same, holding up this thread until it is done. */
  readonly now: Stores
  status(): Promise<StorageStatus>
}

/** On a server, where nodes have queues in common. */
export interface SharedStorage extends StateStorage {
  readonly shared: SharedQueueStore
  /** The queues that were there when the storage was opened. */
  readonly found: readonly SharedQueueState[]
  /** How others know this node. */
  identify(nodeId: string): void
  /** Returns how many connections are in use or waited for. */
  pool(): { readonly resource: string; readonly used: number; readonly limit: number }
  /** For people: never with a password. */
  readonly place: string
  /** Why the node's latest heartbeats have failed; undefined: the database takes them. */
  readonly outage: string | undefined
  /** Complete once it is open. */
  readonly remarks: readonly StorageRemark[]
}

export type NodeStorage = Storage | SharedStorage

export type Synchronous = 'OFF' | 'NORMAL' | 'FULL' | 'EXTRA'

export interface StorageStatus {
  /** In use. */
  readonly bytes: number
  /** As many as there may be now, the free space of the disk considered. */
  readonly bytesMax: number
  /** Undefined for memory. */
  readonly disk?: DiskSpace
  /** What SQLite waits for; undefined for memory. */
  readonly synchronous?: Synchronous | undefined
  /** Damage was met, and the next start repairs the file. Undefined for memory. */
  readonly isDamaged?: boolean
}
