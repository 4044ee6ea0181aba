/**
 * The measurements and changes of all replicas that have ended, added up into one history in the
 * database. Its size does not depend on how many replicas there have been. One replica at a time
 * has it open, so that a question to all nodes counts it once.
 */

import { BoundedQueue, type Env } from '../../../core/base/index.ts'
import type { SharedPairs, StateStorage } from '../../../core/storage/index.ts'
import type { WorkChange } from '../../../core/wire/index.ts'
import { CHANGES_MAX, StoredHistory } from './stored-history.ts'
import { type Period, WorkHistory } from './work-history.ts'
import { WorkerHistoryReader } from './worker-history.ts'

type Keys = StateStorage['keys']

/** `lastAdded` names the replica that was added last, so that a repeated attempt adds it once. */
type ArchivedPeriod = Period & { readonly lastAdded?: string }

interface Contents {
  readonly stored: StoredHistory
  readonly history: WorkHistory
  readonly changes: BoundedQueue<WorkChange>
}

export class HistoryArchive {
  readonly #env: Pick<Env, 'clock' | 'log'>
  #open: Contents | undefined
  #workers: WorkerHistoryReader | undefined

  constructor(env: Pick<Env, 'clock' | 'log'>) {
    this.#env = env
  }

  /** Undefined unless this node has the archive open. */
  get history(): WorkHistory | undefined {
    return this.#open?.history
  }

  get historyOfWorkers(): WorkHistory | undefined {
    return this.#workers?.history
  }

  get changes(): Iterable<WorkChange> {
    return this.#open?.changes ?? []
  }

  /** Does nothing if the archive is open. Rejects with `StorageError` if it cannot be read. */
  async open(keys: Keys): Promise<void> {
    this.#open ??= await this.#read(keys)
  }

  /** Keeps {@link historyOfWorkers} up to date. Rejects with `StorageError`. */
  readWorkers(pairs: SharedPairs): Promise<void> {
    this.#workers ??= new WorkerHistoryReader(this.#env)
    return this.#workers.refresh(pairs)
  }

  close(): void {
    this.#workers = undefined
    this.#open = undefined
  }

  /** Adds what a replica has stored. After a rejection, it can be called again with the same id. */
  async add(id: string, keys: Keys): Promise<void> {
    const { changes, history, stored } = this.#open as Contents
    const ended = await this.#read(keys)
    // A coarse period hides the finer ones within it, so it must contain all of them.
    ended.history.rollUpAll()
    for (const period of ended.history.periods()) {
      const known: ArchivedPeriod | undefined = history.periodAt(period)
      if (known?.lastAdded === id) continue
      const sum: ArchivedPeriod = { ...history.sumWith(period), lastAdded: id }
      await stored.savePeriod(sum)
      history.restore(sum)
    }
    history.forgetOld(this.#env.clock.wall())
    const known = new Set([...changes].map((change) => JSON.stringify(change)))
    for (const change of ended.changes) {
      if (known.has(JSON.stringify(change))) continue
      await stored.saveChange(change)
      changes.push(change)
    }
  }

  async #read(keys: Keys): Promise<Contents> {
    const stored = new StoredHistory(this.#env, keys)
    const found = await stored.read()
    const history = new WorkHistory()
    const changes = new BoundedQueue<WorkChange>(CHANGES_MAX)
    for (const period of found.periods) history.restore(period)
    for (const change of found.changes) changes.push(change)
    return { stored, history, changes }
  }
}
