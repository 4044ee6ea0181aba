/**
 * The audit log: who changed what on this node or through it. Records go to the list of changes and
 * to the node's log. If the node has persistent storage, they also go to files, and to PostgreSQL
 * if it uses that.
 *
 * An attempt is written to disk before it is answered. The node's log also contains the hash of
 * each record, which someone who tampers with the files cannot change.
 */

import { join } from 'node:path'
import { type StorageSettings, storageDirectory } from '../../cluster/persistence/index.ts'
import {
  BoundedQueue,
  type Cancel,
  type Env,
  type LogScope,
  maskCredentials,
  printable,
} from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import {
  type ChainedRecord,
  intactEntries,
  type KeyValueStore,
  openRecordFiles,
  type Promised,
  type RecordFiles,
} from '../../core/storage/index.ts'
import { givenName } from '../../core/telemetry/index.ts'
import {
  type ActionCall,
  type AuditOutcome,
  type AuditRecord,
  type Change,
  errorLine,
  type Subject,
} from '../../core/wire/index.ts'
import type { DatabaseAudit } from './database-audit.ts'

/** An attempt to change something, whether it succeeded or not. */
export interface Attempt {
  /** Who made the attempt. Default: this node. */
  readonly actor?: string
  /** The address that the attempt came from. Default: the node itself. */
  readonly address?: string
  /** The node that forwarded the attempt, or null if it was made on this node. */
  readonly through?: string | null
  readonly outcome: AuditOutcome
  /** One sentence that says what was done, or why it was not done. */
  readonly text: string
  /** The things that the attempt concerns. Default: none. */
  readonly subjects?: readonly Subject[]
  /** The cluster that the attempt concerns, or null if unknown. Default: this node's cluster. */
  readonly clusterId?: string | null
  /** The command that undoes the change, or null if there is nothing to undo. */
  readonly undo?: string | null
  /** The equivalent of `undo` as an action call. */
  readonly undoCall?: ActionCall | null
  /** The action's name in the action table, such as `queue.purge`. */
  readonly action?: string
  /** The id of the thing that the action was applied to, as it appears in URL paths. */
  readonly target?: string
  /** The id of the record whose change this attempt undid. */
  readonly reverts?: string | undefined
  /** The reason that the actor gave. */
  readonly reason?: string | null
  /** The id of the record. Default: a new id. */
  readonly id?: string
}

const LISTED_MAX = 1_000
const TORN_SHOWN_MAX = 200
const FOLDER = 'audit'
const DAY_SECONDS = 86_400

type AuditSettings = StorageSettings &
  Pick<Settings, 'auditDays'> &
  Partial<Pick<Settings, 'databaseUrl'>>

export class Audit {
  readonly #clock: Env['clock']
  readonly #random: Env['random']
  readonly #settings: AuditSettings
  readonly #nodeId: () => string
  readonly #log: LogScope
  readonly #latest = new BoundedQueue<AuditRecord>(LISTED_MAX)
  readonly #observers = new Set<(record: AuditRecord) => void>()
  /** The directory of the audit files, or null if records are kept only in memory. */
  readonly #directory: string | null
  #files: RecordFiles | undefined
  #opening: Promise<RecordFiles> | undefined
  #error: string | undefined
  #prunedAt = 0
  /** Set if the node stores in PostgreSQL. */
  database: DatabaseAudit | undefined

  constructor(
    { clock, log: root, random }: Pick<Env, 'clock' | 'log' | 'random'>,
    settings: AuditSettings,
    nodeId: () => string,
    { isPassive = false } = {},
  ) {
    this.#clock = clock
    this.#random = random
    this.#settings = settings
    this.#nodeId = nodeId
    this.#log = root.scope('fabric.monitoring')
    const { databaseUrl = null, name, persistenceConfig } = settings
    // Replicas without a name may have no disk, and those on one host would share one directory.
    const isUnnamedReplica = databaseUrl !== null && givenName(name) === ''
    const hasNoDisk = isUnnamedReplica || isPassive
    this.#directory =
      persistenceConfig === null || persistenceConfig.mode === 'memory' || hasNoDisk
        ? null
        : join(storageDirectory(settings), FOLDER)
  }

  /** Records an attempt. Resolves with the record's id once the record is on disk. */
  async record(attempt: Attempt): Promise<string> {
    const record = this.#recordOf({ ...attempt, text: maskCredentials(attempt.text) })
    this.#latest.push(record)
    const [hash] = await Promise.all([this.#persist(record), this.database?.append(record)])
    const { actor, address, id, text } = record
    this.#log.info(
      `audit id=${id} hash=${hash ?? '-'} actor=${JSON.stringify(actor)} address=${address || '-'} ${text}`,
    )
    for (const observer of this.#observers) observer(record)
    return id
  }

  /** Returns the records that are in memory, newest first. */
  latest(since: number, until: number): readonly AuditRecord[] {
    return [...this.#latest].filter(({ at }) => at >= since && at <= until).reverse()
  }

  /** Returns up to `max` records, newest first, including those that are only on disk. */
  async list(since: number, until: number, max: number): Promise<readonly AuditRecord[]> {
    if (this.#files === undefined) return this.latest(since, until).slice(0, max)
    const found: AuditRecord[] = []
    for await (const record of this.#files.read(since, until)) {
      if (found.push(auditRecordOf(record)) === max) break
    }
    return found
  }

  /**
   * Returns whether a success with this id is among the latest stored records. {@link record} also
   * resolves if it could not store one.
   */
  async hasStored(id: string, since: number): Promise<boolean> {
    const records = await (this.database ?? this).list(since, Number.POSITIVE_INFINITY, LISTED_MAX)
    return records?.some((one) => one.id === id && one.outcome === 'done') === true
  }

  observe(observer: (record: AuditRecord) => void): Cancel {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  /**
   * Returns where records are stored (null if only in memory) and, if the latest write failed, the
   * error.
   */
  facts() {
    return { path: this.#directory, ...(this.#error !== undefined && { error: this.#error }) }
  }

  /** Returns the audit files, or undefined if records are kept only in memory. */
  files(): RecordFiles | undefined {
    return this.#files
  }

  /** @param keys The key-value store, in which a database may still have stored records. */
  async open(keys: Promised<KeyValueStore> | undefined): Promise<void> {
    const known: AuditRecord[] = []
    try {
      await this.#opened()
    } catch (cause) {
      this.#error = errorLine(cause)
      this.#log.error(
        `audit records are written only to this log, because ${this.#directory} cannot be written: ${this.#error}`,
      )
    }
    if (this.#files === undefined) return
    if (this.#files.torn !== undefined)
      this.#log.warn(
        `the last audit record was incomplete, and was removed: ${printable(this.#files.torn, TORN_SHOWN_MAX)}`,
      )
    if (this.#files.latest === undefined && keys !== undefined)
      await this.#migrateStoredRecords(keys, this.#files)
    for await (const record of this.#files.read(0, Number.POSITIVE_INFINITY)) {
      if (known.push(auditRecordOf(record)) === LISTED_MAX) break
    }
    for (const record of known.reverse()) this.#latest.push(record)
  }

  async close(): Promise<void> {
    await this.#files?.close()
  }

  #recordOf({
    action,
    actor = 'this node',
    address = '',
    clusterId = this.#settings.clusterId,
    id = this.#random.ulid(),
    outcome,
    reason,
    reverts,
    subjects = [],
    target,
    text,
    through = null,
    undo = null,
    undoCall,
  }: Attempt): AuditRecord {
    const at = this.#clock.wall()
    return {
      id,
      at,
      actor,
      address,
      through,
      outcome,
      text,
      subjects,
      cluster_id: clusterId,
      node_id: this.#nodeId(),
      undo,
      ...(action !== undefined && { action, reason: reason ?? null, undo_call: undoCall ?? null }),
      ...(target !== undefined && { target }),
      ...(reverts !== undefined && { reverts }),
    }
  }

  /**
   * Returns the audit files, or undefined if none are configured. If opening them failed earlier,
   * this tries again. Rejects with the cause if they cannot be opened.
   */
  async #opened(): Promise<RecordFiles | undefined> {
    if (this.#directory === null || this.#files !== undefined) return this.#files
    this.#opening ??= openRecordFiles(this.#directory)
    try {
      this.#files = await this.#opening
    } finally {
      this.#opening = undefined
    }
    return this.#files
  }

  /**
   * Removes expired records. This runs at most once a day, triggered by the next record written.
   */
  async #pruneExpired(now: number): Promise<void> {
    if (this.#files === undefined || now - this.#prunedAt < DAY_SECONDS) return
    this.#prunedAt = now
    const { auditDays: days } = this.#settings
    const text = `Records older than ${days} days were removed, as audit_days says`
    await this.#files.forget(now - days * DAY_SECONDS, this.#recordOf({ outcome: 'done', text }))
  }

  async #persist(record: AuditRecord): Promise<string | undefined> {
    try {
      const { hash } = (await (await this.#opened())?.append(record)) ?? {}
      this.#error = undefined
      void this.#pruneExpired(record.at).catch((cause) =>
        this.#log.warn(`old audit records could not be removed: ${errorLine(cause)}`),
      )
      return hash
    } catch (cause) {
      this.#error = errorLine(cause)
      this.#log.error(
        `audit id=${record.id} is in this log only, since it could not be written to ${this.#directory}: ${this.#error}`,
      )
      return undefined
    }
  }

  /** Moves the records that are stored in the key-value store to the audit files. */
  async #migrateStoredRecords(
    keys: Promised<KeyValueStore>,
    { append }: RecordFiles,
  ): Promise<void> {
    for (const { key, value } of await intactEntries<Change>(
      keys,
      FOLDER,
      this.#clock.wall() * 1000,
      this.#log,
    )) {
      const { actor, at, cluster_id: clusterId, event_id: id, subjects, text, undo } = value
      const by = actor ?? undefined
      const record = this.#recordOf({ actor: by, clusterId, outcome: 'done', subjects, text, undo })
      await append({ ...record, id, at })
      await keys.remove(FOLDER, key)
    }
  }
}

/** Strips the fields that link a record into the hash chain. */
function auditRecordOf({
  after: _after,
  hash: _hash,
  no: _no,
  removed_until: _removed,
  ...record
}: ChainedRecord): AuditRecord {
  return record as unknown as AuditRecord
}
