/**
 * Encrypts and decrypts the values of one queue. Each is bound to the queue, to the id of its job
 * or message, and to its place there. A process without keys has a cipher too, which reports what
 * it cannot read.
 */

import type { Env } from '../../../../core/base/index.ts'
import { strictErrorText } from '../../../../core/telemetry/index.ts'
import {
  ciphertextIn,
  ERROR_TEXT_MAX,
  type RawJson,
  type StoredError,
  workflowQueue,
} from '../../../../core/wire/index.ts'
import type { DataKey, Keyring } from '../../../encryption/index.ts'
import {
  EncryptionError,
  EVENTS_QUEUE,
  isKeyId,
  keyIdIn,
  NO_KEY_ID,
  type QueueConfig,
  type QueueSendOptions,
  tagsIn,
} from '../../../wire/index.ts'
import type { MaybePromise } from '../intake.ts'
import { formerIdIn } from '../jobs/kept-ids.ts'
import { withTagsHeader } from '../tag-options.ts'
import { KeyFaults } from './key-faults.ts'

const REMEMBERED_MAX = 10_000

interface Configured {
  readonly config: QueueConfig
}

type Lookups = Map<string, Promise<void>>

export class QueueCipher {
  readonly keyring: Keyring | undefined
  readonly faults: KeyFaults
  readonly queue: string
  readonly #state: Configured | undefined
  /** The keys of work that cannot be looked up: plain messages, and runs in open transactions. */
  #recentKeys = new Map<string, string>()
  /** The previous generation of those keys. Some of that work is still going on. */
  #olderKeys = new Map<string, string>()
  /** The lookups that the present call of {@link attempt} has needed, by their keys. */
  #lookups: Lookups | undefined

  constructor(
    env: Pick<Env, 'clock' | 'log'>,
    queue: string,
    keyring: Keyring | undefined,
    state?: Configured,
  ) {
    this.#state = state
    this.keyring = keyring
    this.faults = new KeyFaults(env, queue)
    this.queue = queue
  }

  get isRequired(): boolean {
    return this.#state?.config.require_encryption === true
  }

  /** Whether new values must pass this cipher, which then encrypts or refuses them. */
  get isInUse(): boolean {
    return this.keyring !== undefined || this.isRequired
  }

  /** Whether a list or a poll goes on without a key whose lookup is late. */
  get readsPastLateKeys(): boolean {
    return this.keyring?.hasLookups === true
  }

  /**
   * Returns the id of the key for new work, or undefined if it is not encrypted.
   * @param payload That of an event or of a collector names its workflow.
   * @throws {EncryptionError}
   */
  choose(options: QueueSendOptions, payload?: RawJson | string): string | undefined {
    const keyId = this.keyring?.choose(
      this.#queueFor(this.keyring, payload),
      tagsIn(withTagsHeader(this.queue, options).headers ?? undefined),
    )
    if (keyId === undefined && this.isRequired)
      throw new EncryptionError('key_required', NO_KEY_ID, `for queue ${this.queue}`)
    return keyId
  }

  #queueFor({ hasKeyFor }: Keyring, payload: RawJson | string = 'null'): string {
    if (this.queue !== EVENTS_QUEUE || !hasKeyFor) return this.queue
    const text = typeof payload === 'string' ? payload : payload.text
    const workflow: unknown = JSON.parse(text)?.delivery?.workflow
    return typeof workflow === 'string' ? workflowQueue(workflow) : this.queue
  }

  /**
   * Looks up the key for new work, for a caller that cannot use {@link withKeys}.
   * @throws {EncryptionError}
   */
  load(options: QueueSendOptions, payload?: RawJson): Promise<void> | undefined {
    const keyId = this.choose(options, payload)
    return keyId === undefined ? undefined : this.keyring?.load(keyId)
  }

  remember(id: string, keyId: string | undefined): void {
    if (this.#recentKeys.size >= REMEMBERED_MAX) {
      this.#olderKeys = this.#recentKeys
      this.#recentKeys = new Map()
    }
    if (keyId !== undefined) this.#recentKeys.set(id, keyId)
  }

  /** Returns the remembered key of a message or a job, or else the current one. */
  recall(id: string): string | undefined {
    return this.#recentKeys.get(id) ?? this.#olderKeys.get(id) ?? this.keyring?.current
  }

  /**
   * Calls a function that encrypts or decrypts, and has no other effect. If it has needed a key
   * that must be looked up, it is called again after that.
   */
  withKeys<T>(use: () => T, roundsLeft = 2): MaybePromise<T> {
    if (roundsLeft === 0) return use()
    const { lookups, value } = this.attempt(use)
    if (lookups.size === 0) return value as T
    return Promise.all(lookups.values()).then(() => this.withKeys(use, roundsLeft - 1))
  }

  /** One round of {@link withKeys}. It has no value if the function has needed a lookup. */
  attempt<T>(use: () => T): { readonly lookups: Lookups; readonly value?: T } {
    const lookups: Lookups = new Map()
    this.#lookups = lookups
    try {
      const value = use()
      if (lookups.size === 0) return { lookups, value }
    } catch (error) {
      if (lookups.size === 0) throw error
    } finally {
      this.#lookups = undefined
    }
    return { lookups }
  }

  /** Begins the lookup of a key if one is due, and makes the present attempt depend on it. */
  need(id: string): void {
    const lookup = this.keyring?.load(id)
    if (lookup !== undefined) this.#lookups?.set(id, lookup)
  }

  /** @throws {EncryptionError} */
  key(id: string): DataKey {
    if (this.keyring === undefined) throw new EncryptionError('key_missing', id)
    this.need(id)
    return this.keyring.get(id)
  }

  /** @throws {EncryptionError} */
  encrypt(keyId: string, id: string, place: string, text: string): string {
    return this.key(keyId).encrypt(text, this.#addressOf(id, place))
  }

  /** Returns undefined if this process cannot read the value. {@link refusal} then says why. */
  decrypt(id: string, place: string, ciphertext: string): string | undefined {
    try {
      return this.key(keyIdIn(ciphertext)).decrypt(ciphertext, this.#addressOf(id, place))
    } catch {
      // A node that has kept a run without having its key has left the values bound to the old id.
      const formerId = formerIdIn(id)
      return formerId === undefined ? undefined : this.decrypt(formerId, place, ciphertext)
    }
  }

  /** Says why a ciphertext could not be decrypted. */
  explain(ciphertext: string): EncryptionError {
    const keyId = keyIdIn(ciphertext)
    if (keyId === NO_KEY_ID) return new EncryptionError('value_plain', keyId)
    if (!isKeyId(keyId)) return new EncryptionError('value_changed', 'unknown')
    try {
      this.key(keyId).decrypt(ciphertext, '')
    } catch (error) {
      return error as EncryptionError
    }
    return new EncryptionError('value_changed', keyId)
  }

  /** Like {@link explain}, and reports to the doctor that this work cannot go on. */
  refusal(id: string, ciphertext: string): EncryptionError {
    const error = this.explain(ciphertext)
    this.faults.note(error, id)
    return error
  }

  /** Without the key, only the form is kept. A cancellation must work after a key was destroyed. */
  encryptError(keyId: string, id: string, text: string, thrown?: StoredError): string {
    const form = strictErrorText(text, thrown).slice(0, ERROR_TEXT_MAX)
    if (form === text) return text
    try {
      return `${form} ${this.encrypt(keyId, id, 'error', text.slice(0, ERROR_TEXT_MAX))}`
    } catch {
      return form
    }
  }

  /** Returns the text itself if it has no ciphertext, or one that cannot be decrypted. */
  decryptText<T extends string | null>(id: string, place: 'error' | 'progress', text: T): T {
    const ciphertext = text && ciphertextIn(text)
    return ciphertext ? ((this.decrypt(id, place, ciphertext) as T | undefined) ?? text) : text
  }

  /** The lengths keep one address from spelling another. */
  #addressOf(id: string, place: string): string {
    return `${this.queue.length} ${this.queue} ${id.length} ${id} ${place}`
  }
}
