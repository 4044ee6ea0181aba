/** Encrypts the stored texts of a job again, because each ciphertext is bound to its job's id. */
import { CIPHERTEXT_START } from '../../../../core/wire/index.ts'
import { JOB_PARTS, type JobPart } from '../../../storage/index.ts'
import { keyIdIn, type SignalRecord } from '../../../wire/index.ts'
import { formerIdIn } from '../jobs/kept-ids.ts'
import { type Content, ciphertextOf, isEncrypted } from './encrypted-content.ts'
import { ciphertextInJson, isEncryptedSignal, JobEncrypter } from './encrypted-parts.ts'
import type { QueueCipher } from './queue-cipher.ts'

const CIPHERTEXTS = new RegExp(`${CIPHERTEXT_START}[\\w.@/:+=-]+`, 'g')

/**
 * Each value keeps its key. One that this process cannot read stays as it is, and `QueueCipher`
 * later reads it under the former id. The methods throw `EncryptionError` while a key is
 * unavailable, so call them through `QueueCipher.withKeys`.
 */
export class Rebinding {
  readonly #cipher: QueueCipher
  readonly #from: string
  readonly #to: string

  constructor(cipher: QueueCipher, from: string, to: string) {
    this.#cipher = cipher
    this.#from = from
    this.#to = to
  }

  part({ name, value }: JobPart): JobPart {
    const isSignal = name.startsWith(JOB_PARTS.signal) && value.includes(CIPHERTEXT_START)
    const place = isSignal ? `signal ${(JSON.parse(value) as SignalRecord).name}` : name
    return { name, value: this.text(value, place, 'error') }
  }

  /** It also throws if the key is missing, and the new id is too short to hold the former one. */
  payload(message: Content & { readonly payload: string }): string {
    const text = this.text(message.payload, 'message')
    if (isEncrypted(message) && text === message.payload && formerIdIn(this.#to) === undefined)
      throw this.#cipher.refusal(this.#from, ciphertextOf(message))
    return text
  }

  /** Encrypts the record of a signal as the stored one that it replaces was encrypted. */
  signalInPlaceOf(stored: string, record: string): string {
    if (!isEncryptedSignal(stored)) return record
    const keyId = keyIdIn(ciphertextInJson(stored))
    return new JobEncrypter(this.#cipher, keyId, this.#to).signalRecord(record)
  }

  /** @param places The places for which the ciphertexts in the text may have been made. */
  text(text: string, ...places: readonly string[]): string {
    const cipher = this.#cipher
    if (cipher.keyring === undefined) return text
    return text.replace(CIPHERTEXTS, (ciphertext) => {
      for (const place of places) {
        const plain = cipher.decrypt(this.#from, place, ciphertext)
        if (plain !== undefined) return cipher.encrypt(keyIdIn(ciphertext), this.#to, place, plain)
      }
      const error = cipher.explain(ciphertext)
      if (error.fault === 'key_unavailable') throw error
      return ciphertext
    })
  }
}
