/**
 * Stores records that must not be lost, such as revocations, and repeats the writes that fail.
 * Each key has one write at a time, so that a repetition cannot overtake a later value. The owner's
 * limit on its records also limits the writes that wait.
 */
import { backoffMs, type Cancel, type Env, type LogScope } from '../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../core/storage/index.ts'
import { errorLine, MpregError } from '../../core/wire/index.ts'

export interface RetriedWritesOptions {
  readonly namespace: string
  /** Names one record in messages, such as "a revoked token". */
  readonly subject: string
  readonly log: LogScope
}

export interface RetriedWrite {
  /** Resolves after the first attempt to store the key, with whether it has succeeded. */
  readonly attempted: Promise<boolean>
  /**
   * Resolves when the record is stored or has expired, and rejects if the node stops first. The
   * caller may ignore it.
   */
  readonly stored: Promise<void>
}

interface Write extends PromiseWithResolvers<void> {
  readonly key: string
  /** A later `put` of the key replaces the record. */
  record: { readonly value: string; readonly expiresMs: number }
  /** The first attempt, which a later `put` of the key joins. */
  attempted?: Promise<boolean>
}

export class NotStoredError extends MpregError {
  override readonly name = 'NotStoredError'
  readonly code = 'not_stored'
}

type Store = Pick<Promised<KeyValueStore>, 'put'>

const BACKOFF = { initialMs: 250, maxMs: 5_000 }

export class RetriedWrites {
  readonly #env: Pick<Env, 'clock' | 'random' | 'timers'>
  readonly #keys: Store
  readonly #options: RetriedWritesOptions
  /** The writes that are running or waiting, by key. */
  readonly #open = new Map<string, Write>()
  /** The writes that wait for another attempt, in the order of their latest failure. */
  readonly #failed = new Set<Write>()
  /** The number of rounds since no write was waiting. */
  #rounds = 0
  /** Set while a round of attempts is planned or running. */
  #cancelRound: Cancel | undefined
  #isStopped = false

  constructor(
    env: Pick<Env, 'clock' | 'random' | 'timers'>,
    keys: Store,
    options: RetriedWritesOptions,
  ) {
    this.#env = env
    this.#keys = keys
    this.#options = options
  }

  put(key: string, value: string, expiresMs: number): RetriedWrite {
    const record = { value, expiresMs }
    const write = this.#open.get(key) ?? { key, record, ...Promise.withResolvers<void>() }
    this.#open.set(key, write)
    write.record = record
    write.promise.catch(() => {})
    write.attempted ??= this.#attempt(write)
    return { attempted: write.attempted, stored: write.promise }
  }

  /** Makes a last attempt at the writes that wait. Never rejects. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#cancelRound?.()
    await Promise.all([...this.#failed].map((write) => this.#attempt(write)))
  }

  /** Resolves with false if the write has failed. */
  async #attempt(write: Write): Promise<boolean> {
    const { log, namespace, subject } = this.#options
    this.#failed.delete(write)
    try {
      for (let written: Write['record'] | undefined; written !== write.record;) {
        written = write.record
        await this.#keys.put(namespace, write.key, written.value, written.expiresMs)
      }
      this.#open.delete(write.key)
      write.resolve()
      return true
    } catch (cause) {
      const why = errorLine(cause)
      if (this.#isStopped) {
        const message = `${subject} was not stored before the node stopped. Repeat it when the storage is back: ${why}`
        log.error(message)
        this.#open.delete(write.key)
        write.reject(new NotStoredError(message, { cause }))
        return false
      }
      this.#failed.add(write)
      if (this.#cancelRound !== undefined) return false
      log.warn(`${subject} could not be stored, and the node keeps trying: ${why}`)
      this.#planRound()
      return false
    }
  }

  #planRound(): void {
    const { random, timers } = this.#env
    const delayMs = backoffMs(BACKOFF, ++this.#rounds, random.next())
    this.#cancelRound = timers.after(delayMs, () => void this.#runRound())
  }

  /** A round ends at its first failure, so that a storage that is down gets only one write. */
  async #runRound(): Promise<void> {
    const nowMs = this.#env.clock.wall() * 1000
    for (const write of this.#failed) {
      if (write.record.expiresMs > nowMs) continue
      this.#open.delete(write.key)
      this.#failed.delete(write)
      write.resolve()
    }
    for (const write of this.#failed) if (!(await this.#attempt(write))) break
    if (this.#failed.size > 0 && !this.#isStopped) return this.#planRound()
    this.#rounds = 0
    this.#cancelRound = undefined
  }
}
