/** Remembers which keys have recently kept the work of a queue from going on, for the doctor. */
import type { Env } from '../../../../core/base/index.ts'
import type { EncryptionError, EncryptionFault } from '../../../wire/index.ts'

export interface KeyFault {
  readonly queue: string
  readonly key: string
  readonly fault: EncryptionFault
  /** The latest job or message that was affected. */
  readonly example: string
  /** Unix seconds. */
  readonly since: number
}

const RETRY_SECONDS = { min: 1, max: 30 }
/** It spans several tries, because other replicas make some of them. */
const KEPT_SECONDS = 3 * RETRY_SECONDS.max
const LATE_SECONDS = 0.5
const FAULTS_MAX = 100
/** Processes without keys are expected for this long, during the deploy that brings the keys. */
const DEPLOY_SECONDS = 600

export class KeyFaults {
  readonly #env: Pick<Env, 'clock' | 'log'>
  readonly #queue: string
  readonly #faults = new Map<string, { readonly fault: KeyFault; readonly at: number }>()
  readonly #openedAt: number
  #unencrypted: { readonly id: string; readonly sentAt: number } | undefined

  constructor(env: Pick<Env, 'clock' | 'log'>, queue: string) {
    this.#env = env
    this.#queue = queue
    this.#openedAt = env.clock.wall()
  }

  /** Notes stored work that waits for a key. */
  note(error: EncryptionError, example: string): void {
    this.#note(error, example, `${example} of queue ${this.#queue} cannot go on`)
  }

  noteRefused(error: EncryptionError, example: string): void {
    this.#note(error, example, `queue ${this.#queue} has refused ${example}, and has not stored it`)
  }

  #note({ fault, keyId: key, message }: EncryptionError, example: string, effect: string): void {
    const queue = this.#queue
    const at = this.#env.clock.wall()
    const since = this.list().find((one) => one.key === key)?.since
    if (since === undefined && this.#faults.size >= FAULTS_MAX) return
    if (since === undefined) this.#env.log.scope('queue').error(`${effect}: ${message}`)
    this.#faults.set(key, { fault: { queue, key, fault, example, since: since ?? at }, at })
  }

  /**
   * Returns when to offer work again. That is soon at first, since another process may have the
   * key.
   */
  retrySeconds({ keyId }: Pick<EncryptionError, 'keyId'>): number {
    const lasted = this.#env.clock.wall() - (this.#faults.get(keyId)?.fault.since ?? 0)
    return Math.min(RETRY_SECONDS.max, RETRY_SECONDS.min + Math.max(0, lasted) / 10)
  }

  /** Like {@link retrySeconds}, for a key whose lookup may still succeed. */
  lateSeconds(keyId: string): number {
    const hasFailed = this.list().some(({ key }) => key === keyId)
    return hasFailed ? this.retrySeconds({ keyId }) : LATE_SECONDS
  }

  /** Notes work that was sent without encryption, although this process encrypts. */
  noteUnencrypted(id: string, sentAt: number = this.#env.clock.wall()): void {
    if (sentAt > this.#openedAt + DEPLOY_SECONDS) this.#unencrypted = { id, sentAt }
  }

  unencrypted(): Pick<KeyFault, 'example' | 'queue'> | undefined {
    const { id = '', sentAt = Number.NEGATIVE_INFINITY } = this.#unencrypted ?? {}
    const isRecent = this.#env.clock.wall() - sentAt < DEPLOY_SECONDS
    return isRecent ? { queue: this.#queue, example: id } : undefined
  }

  list(): KeyFault[] {
    for (const [key, { at }] of this.#faults)
      if (this.#env.clock.wall() - at > KEPT_SECONDS) this.#faults.delete(key)
    return Array.from(this.#faults.values(), ({ fault }) => fault)
  }
}
