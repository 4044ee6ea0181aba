/**
 * The keys of a process. Those that a function supplies are cached, so that most uses need no wait.
 */

import { type Env, isThenable, withTimeLimit } from '../../core/base/index.ts'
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
const RETRY_MS = 1_000
const LOOKUP_MS_MAX = 5_000
const KEYS_MAX = 10_000

interface CachedKey {
  readonly found: DataKey | EncryptionError
  /** In Unix milliseconds, because the monotonic clock may stop while a function is frozen. */
  readonly untilMs: number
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
  readonly #lookups = new Map<string, Promise<void>>()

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
    if ((this.#keys.get(id)?.untilMs ?? 0) > this.#nowMs()) return undefined
    return this.#lookups.get(id) ?? this.#lookUp(id, this.#find)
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
    const unavailable = (why: string) => new EncryptionError('key_unavailable', id, why)
    const late = () => unavailable(`keys() has not answered within ${LOOKUP_MS_MAX} ms`)
    const found = (key: unknown) => this.#keep(id, this.#keyIn(id, key))
    // Some key services answer with an error for a revoked key, so the cached one must go.
    const failed = (error: unknown) =>
      this.#keep(
        id,
        error instanceof EncryptionError
          ? error
          : unavailable(`keys() threw ${strictErrorText(errorLine(error))}`),
      )
    try {
      const answer = find(id)
      if (!isThenable(answer)) return void found(answer)
      const lookup = withTimeLimit(this.#env.timers, LOOKUP_MS_MAX, async () => answer, late).then(
        found,
        failed,
      )
      this.#lookups.set(id, lookup)
      return lookup
    } catch (error) {
      return void failed(error)
    }
  }

  #keep(id: string, found: CachedKey['found']): void {
    this.#lookups.delete(id)
    this.#keys.delete(id)
    if (this.#keys.size >= KEYS_MAX) this.#keys.delete(this.#keys.keys().next().value as string)
    const untilMs = this.#nowMs() + (found instanceof DataKey ? KEPT_MS : RETRY_MS)
    this.#keys.set(id, { found, untilMs })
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
