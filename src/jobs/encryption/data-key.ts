/**
 * Encrypts with AES-256-GCM and pseudorandom nonces. One key may do that only 2^32 times (NIST SP
 * 800-38D, section 8.3), which a busy cluster reaches in days. So the secret only derives subkeys,
 * each from a random salt with HKDF (RFC 5869), and each ciphertext names its salt.
 */

import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  hash,
  hkdfSync,
  type KeyObject,
} from 'node:crypto'
import type { Random } from '../../core/base/index.ts'
import { CIPHERTEXT_START } from '../../core/wire/index.ts'
import { EncryptionError } from '../wire/index.ts'

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const SEED_BYTES = 16
const TAG_BYTES = 16
const SALT_BYTES = 12
/**
 * The salt is followed by this many derived bytes, which tell a wrong secret from a changed value.
 */
const CHECK_BYTES = 3
const USES_MAX = 2 ** 24
const SUBKEYS_MAX = 256

interface Subkey {
  readonly key: KeyObject
  /** The salt and its check, as a ciphertext has them. */
  readonly label: string
}

export class DataKey {
  readonly id: string
  readonly #secret: Buffer
  readonly #random: Random
  readonly #start: string
  readonly #subkeys = new Map<string, Subkey>()
  #own: Subkey | undefined
  /** It is secret, so that a nonce cannot confirm a guess of its value. */
  #seed = ''
  #uses = 0
  #ofDigests: Buffer | undefined

  constructor(id: string, secret: Buffer, random: Random) {
    this.#random = random
    this.id = id
    this.#secret = secret
    this.#start = `${CIPHERTEXT_START}${id}:`
  }

  hasSecret(secret: Buffer): boolean {
    return this.#secret.equals(secret)
  }

  /** @param place Where the value is stored. It can be decrypted only for the same place. */
  encrypt(text: string, place: string): string {
    if (this.#own === undefined || ++this.#uses % USES_MAX === 0) {
      this.#own = this.#derive(this.#random.bytes(SALT_BYTES))
      this.#seed = Buffer.from(this.#random.bytes(SEED_BYTES)).toString('hex')
    }
    // Processes that were restored from one snapshot have the same seed and count. The hash still
    // gives them different nonces for different values. As a text, it needs no buffer of its own.
    const digest = hash('sha256', `${this.#seed}${this.#uses} ${place}\0${text}`, 'binary')
    const nonce = Buffer.from(digest.slice(0, NONCE_BYTES), 'binary')
    const cipher = createCipheriv(CIPHER, this.#own.key, nonce).setAAD(Buffer.from(place))
    const data = Buffer.concat([nonce, cipher.update(text), cipher.final(), cipher.getAuthTag()])
    return `${this.#start}${this.#own.label}:${data.toString('base64url')}`
  }

  /** @throws {EncryptionError} */
  decrypt(ciphertext: string, place: string): string {
    const end = ciphertext.indexOf(':', this.#start.length)
    const label = ciphertext.slice(this.#start.length, end)
    const subkey =
      this.#subkeys.get(label) ??
      this.#derive(Buffer.from(label, 'base64url').subarray(0, SALT_BYTES))
    if (subkey.label !== label) throw new EncryptionError('key_wrong', this.id)
    const data = Buffer.from(ciphertext.slice(end + 1), 'base64url')
    try {
      const nonce = data.subarray(0, NONCE_BYTES)
      const decipher = createDecipheriv(CIPHER, subkey.key, nonce, { authTagLength: TAG_BYTES })
      decipher.setAAD(Buffer.from(place)).setAuthTag(data.subarray(-TAG_BYTES))
      const text = decipher.update(data.subarray(NONCE_BYTES, -TAG_BYTES))
      decipher.final()
      return text.toString()
    } catch {
      // The cipher's own error says only that the data could not be authenticated.
    }
    throw new EncryptionError('value_changed', this.id)
  }

  /** Returns a hash that only a holder of the key can compare with a guess. */
  digest(text: string): string {
    this.#ofDigests ??= Buffer.from(hkdfSync('sha256', this.#secret, '', 'mpreg digests', 32))
    return createHmac('sha256', this.#ofDigests).update(text).digest('base64')
  }

  #derive(salt: Uint8Array): Subkey {
    const bytes = Buffer.from(hkdfSync('sha256', this.#secret, salt, this.#start, 32 + CHECK_BYTES))
    const label = Buffer.concat([salt, bytes.subarray(32)]).toString('base64url')
    const subkey = { key: createSecretKey(bytes.subarray(0, 32)), label }
    if (this.#subkeys.size >= SUBKEYS_MAX) this.#subkeys.clear()
    this.#subkeys.set(label, subkey)
    return subkey
  }
}
