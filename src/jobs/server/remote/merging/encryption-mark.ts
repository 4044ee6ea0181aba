import type { NodeStorage } from '../../../../core/storage/index.ts'

/**
 * Says whether the queues of this node may hold ciphertexts, which release 0.6.0 must never get. A
 * node without keys can have them from an earlier run, or from a merge.
 */
export class EncryptionMark {
  readonly #storage: () => NodeStorage | undefined
  #isSet: boolean

  constructor(storage: () => NodeStorage | undefined, { hasKeys = false } = {}) {
    this.#storage = storage
    this.#isSet = hasKeys
  }

  get isSet(): boolean {
    return this.#isSet || this.#storage()?.isEncrypted === true
  }

  /** Rejects with `StorageError` if the file cannot be marked. */
  async set(): Promise<void> {
    if (!this.isSet) await this.#storage()?.markEncrypted?.()
    this.#isSet = true
  }
}
