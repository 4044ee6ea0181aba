/**
 * The keys of a process. Those that a function supplies are cached, so that most uses need no wait.
 * A key that is in use is renewed before it expires, so a short outage of its service is harmless.
 */

import { type Env, isThenable, pause, withTimeLimit } from '../../core/base/index.ts'
import { strictErrorText } from '../../core/telemetry/index.ts'
import { errorLine } from '../../core/wire/index.ts'
import { EncryptionError, isKeyId, type Tags } from '../wire/index.ts'
import { DataKey } from './data-key.ts'
import {
  checkEncryption,
  type EncryptionOptions,
  ID_WANTED,
  KEY_WANTED,
  secretIn,
} from './options.ts'

/** A key that was destroyed stays usable in this process for at most this long. */
const KEPT_MS = 60_000
const RENEWAL_AFTER_MS = 45_000
const RETRY_MS = 1_000
const SECOND_TRY_MS = 100
/** A lookup is late after this time, or after twice the time of the key's previous lookup. */
const LATE_MS = 500
const LOOKUP_MS_MAX = 5_000
const KEYS_MAX = 10_000

interface CachedKey {
  readonly found: DataKey | EncryptionError
  /** In Unix milliseconds, because the monotonic clock may stop while a function is frozen. */
  readonly untilMs: number
  /** How long it took to find the key. */
  readonly tookMs?: number
  /** The first use after this time renews the key. It is absent while a renewal is under way. */
  renewalMs?: number | undefined
}

interface Lookup {
  readonly done: Promise<void>
  /** In Unix milliseconds. */
  readonly lateMs: number
}

type KeyFinder = Extract<EncryptionOptions['keys'], (id: string) => unknown>

/** @throws {InvalidOptionError} If an option is invalid. */
export function createKeyring(
  env: Env,
  options: EncryptionOptions | undefined,
): Keyring | undefined {
  return options === undefined ? undefined : new Keyring(env, options)
}

export class Keyring {
  readonly current: string | undefined
  readonly #env: Env
  readonly #keyFor: EncryptionOptions['keyFor']
  readonly #find: KeyFinder | undefined
  readonly #keys = new Map<string, CachedKey>()
  readonly #lookups = new Map<string, Lookup>()

  constructor(env: Env, options: EncryptionOptions) {
    checkEncryption(options)
    const { current, keyFor, keys } = options
    this.#env = env
    this.current = current ?? undefined
    this.#keyFor = keyFor
    if (typeof keys === 'function') this.#find = keys
    else
      for (const [id, key] of Object.entries(keys))
        this.#keys.set(id, { found: this.#keyIn(id, key), untilMs: Number.POSITIVE_INFINITY })
  }

  get hasLookups(): boolean {
    return this.#find !== undefined
  }

  get hasKeyFor(): boolean {
    return this.#keyFor !== undefined
  }

  /**
   * Returns the id of the key for new work, or undefined if new work is not encrypted.
   * @throws {EncryptionError} If `keyFor` fails.
   */
  choose(queue: string, tags: Tags = {}): string | undefined {
    if (this.current === undefined) return undefined
    let why = `it must return ${ID_WANTED}, and no promise`
    try {
      const id = this.#keyFor?.({ queue, tags }) ?? this.current
      if (isKeyId(id)) return id
    } catch (error) {
      why = `it threw ${strictErrorText(errorLine(error))}`
    }
    throw new EncryptionError('key_unavailable', 'keyFor()', why)
  }

  /**
   * Brings {@link get} up to date. It returns no promise if that needs no wait, and never rejects.
   */
  load(id: string): Promise<void> | undefined {
    if (this.#find === undefined || !isKeyId(id)) return undefined
    const cached = this.#keys.get(id)
    const nowMs = this.#nowMs()
    if (cached === undefined || cached.untilMs <= nowMs)
      return this.#lookups.get(id)?.done ?? this.#lookUp(id, this.#find)
    if (cached.renewalMs !== undefined && cached.renewalMs <= nowMs)
      void this.#renew(id, cached, this.#find)
    return undefined
  }

  /** Like {@link load}, but it resolves with false as soon as the lookup is late. */
  async loadInTime(id: string): Promise<boolean> {
    const lookup = this.load(id) && this.#lookups.get(id)
    if (lookup === undefined) return true
    return new Promise((resolve) => {
      const leftMs = Math.max(0, lookup.lateMs - this.#nowMs())
      const cancel = this.#env.timers.after(leftMs, () => resolve(false))
      void lookup.done.then(cancel).then(() => resolve(true))
    })
  }

  /** @throws {EncryptionError} If the latest {@link load} did not find the key. */
  get(id: string): DataKey {
    const found = this.#keys.get(id)?.found
    if (found instanceof DataKey) return found
    if (this.#lookups.has(id))
      throw new EncryptionError(
        'key_unavailable',
        id,
        'a synchronous method cannot wait for keys()',
      )
    throw found ?? new EncryptionError('key_missing', id)
  }

  #lookUp(id: string, find: KeyFinder): Promise<void> | undefined {
    const askedMs = this.#nowMs()
    const end = (found: CachedKey['found']): void => {
      this.#lookups.delete(id)
      this.#keep(id, found, askedMs)
    }
    const found = (key: unknown) => end(this.#keyIn(id, key))
    // Some key services answer with an error for a revoked key, so the expired one must go.
    const failed = (error: unknown) => end(lookupError(id, error))
    try {
      const answer = this.#askTwice(id, find)
      if (!isThenable(answer)) return void found(answer)
      const done = this.#limited(id, () => answer).then(found, failed)
      const lateMs = askedMs + Math.max(LATE_MS, 2 * (this.#keys.get(id)?.tookMs ?? 0))
      this.#lookups.set(id, { done, lateMs })
      return done
    } catch (error) {
      return void failed(error)
    }
  }

  /** Key services throttle valid requests, so one error is no reason to refuse work. */
  #askTwice(id: string, find: KeyFinder): unknown {
    try {
      const answer = find(id)
      if (!isThenable(answer)) return answer
      return Promise.resolve(answer).catch(async () => {
        await pause(this.#env.timers, SECOND_TRY_MS)
        return find(id)
      })
    } catch {
      return find(id)
    }
  }

  /** An error leaves the key as it is. If no renewal succeeds, it therefore expires on time. */
  async #renew(id: string, cached: CachedKey, find: KeyFinder): Promise<void> {
    cached.renewalMs = undefined
    // The caller may be in the middle of a write, during which its key must not change.
    await pause(this.#env.timers, 0)
    const isLatest = () => this.#keys.get(id) === cached && !this.#lookups.has(id)
    if (!isLatest()) return
    const askedMs = this.#nowMs()
    try {
      const key = await this.#limited(id, () => find(id))
      if (isLatest()) this.#keep(id, this.#keyIn(id, key), askedMs)
    } catch {
      cached.renewalMs = this.#nowMs() + RETRY_MS
    }
  }

  #limited(id: string, ask: () => unknown): Promise<unknown> {
    const why = `keys() has not answered within ${LOOKUP_MS_MAX} ms`
    const late = () => new EncryptionError('key_unavailable', id, why)
    return withTimeLimit(this.#env.timers, LOOKUP_MS_MAX, ask, late)
  }

  /** A key's minute counts from the question, because the answer may have been delayed. */
  #keep(id: string, found: CachedKey['found'], askedMs: number): void {
    this.#keys.delete(id)
    if (this.#keys.size >= KEYS_MAX) this.#keys.delete(this.#keys.keys().next().value as string)
    const nowMs = this.#nowMs()
    const times =
      found instanceof DataKey
        ? {
            untilMs: askedMs + KEPT_MS,
            renewalMs: askedMs + RENEWAL_AFTER_MS,
            tookMs: nowMs - askedMs,
          }
        : { untilMs: nowMs + RETRY_MS }
    this.#keys.set(id, { found, ...times })
  }

  #keyIn(id: string, given: unknown): CachedKey['found'] {
    if (given === undefined || given === null) return new EncryptionError('key_missing', id)
    const secret = secretIn(given)
    if (secret === undefined)
      return new EncryptionError('key_unavailable', id, `keys() must return ${KEY_WANTED}`)
    const known = this.#keys.get(id)?.found
    return known instanceof DataKey && known.hasSecret(secret)
      ? known
      : new DataKey(id, secret, this.#env.random)
  }

  #nowMs(): number {
    return this.#env.clock.wall() * 1000
  }
}

function lookupError(id: string, thrown: unknown): EncryptionError {
  if (thrown instanceof EncryptionError) return thrown
  const why = `keys() threw ${strictErrorText(errorLine(thrown))}`
  return new EncryptionError('key_unavailable', id, why)
}
