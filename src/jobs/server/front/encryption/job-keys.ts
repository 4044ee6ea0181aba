/**
 * Finds the key with which a write of a job is encrypted. A job keeps the key that it got when it
 * was sent, and a job that was sent unencrypted stays so, because a worker without keys may have
 * it. rekey-run.ts has the one exception.
 *
 * The token of a delivery names that key, so the writes of a worker need no lookup. A node without
 * encryption does not recognise such a token. It therefore stores nothing for the worker, and tells
 * it that the delivery is over instead of handing it a history that is still encrypted.
 */

import { CONSUMER_STOPPED } from '../../../../core/wire/index.ts'
import { EncryptionError, EVENTS_QUEUE, keyIdInToken, storedToken } from '../../../wire/index.ts'
import { andThen } from '../and-then.ts'
import type { MaybePromise } from '../intake.ts'
import type { StoredJob } from '../jobs/job-store.ts'
import type { QueueEngine } from '../queue-engine.ts'
import { keyIdOf } from './encrypted-content.ts'
import { JobEncrypter } from './encrypted-parts.ts'
import type { QueueCipher } from './queue-cipher.ts'

export interface Delivered {
  readonly id: string
  readonly consumer: string
  readonly attempt?: number | undefined
  readonly token?: string | undefined
}

export function withStoredToken<T extends Pick<Delivered, 'token'> | undefined>(claim: T): T {
  return claim && { ...claim, token: storedToken(claim.token) }
}

export class JobKeys {
  readonly #cipher: QueueCipher
  readonly #engine: Pick<QueueEngine, 'jobs' | 'settlements'>

  constructor(cipher: QueueCipher, engine: Pick<QueueEngine, 'jobs' | 'settlements'>) {
    this.#cipher = cipher
    this.#engine = engine
  }

  /**
   * Returns what `encrypt` makes, or `plain` if the job is not encrypted.
   * @throws {EncryptionError} If the key is missing.
   */
  encrypt<T>(
    { id, token }: Pick<Delivered, 'id' | 'token'>,
    plain: T,
    encrypt: (job: JobEncrypter) => T,
  ): MaybePromise<T> {
    const key = token === undefined ? this.lookUp(id) : keyIdInToken(token)
    return andThen(key, (keyId) => this.encryptWith(keyId, id, plain, encrypt))
  }

  encryptWith<T>(
    keyId: string | undefined,
    id: string,
    plain: T,
    encrypt: (job: JobEncrypter) => T,
  ): MaybePromise<T> {
    if (keyId === undefined) return plain
    return this.#cipher.withKeys(() => encrypt(new JobEncrypter(this.#cipher, keyId, id)))
  }

  /** Like {@link encrypt}. Without the key, it ends the delivery and resolves with undefined. */
  encryptOrGiveBack<T>(
    delivered: Delivered,
    plain: T,
    encrypt: (job: JobEncrypter) => T,
  ): Promise<T | undefined> {
    return this.orGiveBack(delivered, () => this.encrypt(delivered, plain, encrypt))
  }

  /** Does work for a delivery. If that needs a missing key, it ends the delivery instead. */
  async orGiveBack<T>(delivered: Delivered, work: () => MaybePromise<T>): Promise<T | undefined> {
    try {
      return await work()
    } catch (error) {
      if (!(error instanceof EncryptionError)) throw error
      this.#cipher.faults.note(error, delivered.id)
      return void (await this.giveBack(delivered, error))
    }
  }

  /** Ends a delivery without counting it, so that the work waits for a process that has its key. */
  giveBack(delivered: Delivered, why: EncryptionError): Promise<void> {
    return this.postpone(delivered, this.#cipher.faults.retrySeconds(why))
  }

  async postpone({ attempt, consumer, id, token }: Delivered, seconds: number): Promise<void> {
    await this.#engine.settlements.reject(id, consumer, {
      attempt,
      token: storedToken(token),
      detail: CONSUMER_STOPPED,
      unreadSeconds: seconds,
    })
  }

  async lookUp(id: string): Promise<string | undefined> {
    return this.of(id, await this.#engine.jobs.stored(id))
  }

  /**
   * A signal has the key of its job. If that has none, the signal is still encrypted where the
   * queue requires it, and where it is an event for a debounce or a batch.
   * @throws {EncryptionError}
   */
  forSignal(id: string, job: StoredJob | undefined): string | undefined {
    const cipher = this.#cipher
    const own = this.of(id, job)
    if (!cipher.isRequired && cipher.queue !== EVENTS_QUEUE) return own
    return own ?? cipher.choose(job?.message?.options ?? {}, job?.message?.payload)
  }

  of(id: string, job: StoredJob | undefined): string | undefined {
    return job?.message === undefined ? this.#cipher.recall(id) : keyIdOf(job.message)
  }
}
