/** Encrypts texts that the application stores itself, with the keys and the format of its work. */
import { consoleLogWith, createLiteEnv, createSystemRandom } from '../../core/base/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { EncryptionError, isKeyId, keyIdIn } from '../wire/index.ts'
import type { DataKey } from './data-key.ts'
import { Keyring } from './keyring.ts'
import { type EncryptionOptions, ID_WANTED } from './options.ts'

/** Encrypts and decrypts texts in this process. It stores and sends nothing. */
export interface Cipher {
  /**
   * @param options.context Says whose value this is, such as `billing-key/acme`. Decryption needs
   * the same text, so a ciphertext that was copied to another row is refused.
   * @param options.keyId The default is the `current` key. `keyFor` is not asked.
   */
  encrypt(
    text: string,
    options: { readonly context: string; readonly keyId?: string | undefined },
  ): Promise<string>
  /** If the key is missing or the value was changed, `isEncryptionError` recognises the error. */
  decrypt(ciphertext: string, options: { readonly context: string }): Promise<string>
}

/**
 * Returns a cipher for secrets in your own tables. Give it your node's option `encryption`.
 * @throws {InvalidOptionError} If an option is invalid.
 * @example
 * const stored = await createCipher(encryption).encrypt(apiKey, { context: 'billing-key/acme' })
 */
export function createCipher(encryption: EncryptionOptions): Cipher {
  const env = { ...createLiteEnv({ log: consoleLogWith() }), random: createSystemRandom() }
  const keyring = new Keyring(env, encryption)

  async function withKey(id: string, use: (key: DataKey) => string): Promise<string> {
    await keyring.load(id)
    try {
      return use(keyring.get(id))
    } catch (error) {
      throw error instanceof EncryptionError ? error.inThisProcess() : error
    }
  }

  return {
    async encrypt(text, options) {
      const place = placeOf(options)
      if (typeof text !== 'string' || !text.isWellFormed())
        throw new InvalidOptionError('encrypt takes a string without lone surrogates')
      const id = options.keyId ?? keyring.current
      if (!isKeyId(id))
        throw new InvalidOptionError(`encrypt needs encryption.current, or a keyId of ${ID_WANTED}`)
      return withKey(id, (key) => key.encrypt(text, place))
    },
    async decrypt(ciphertext, options) {
      const place = placeOf(options)
      const id = typeof ciphertext === 'string' && keyIdIn(ciphertext)
      if (!isKeyId(id)) throw new InvalidOptionError('decrypt takes a string that encrypt returned')
      return withKey(id, (key) => key.decrypt(ciphertext, place))
    },
  }
}

/** The places in a queue begin with a digit, so no context can open the value of a job. */
function placeOf(options: { readonly context: string }): string {
  const context = options?.context
  if (typeof context === 'string' && context !== '') return JSON.stringify(context)
  throw new InvalidOptionError("a cipher needs a context, as in { context: 'billing-key/acme' }")
}
