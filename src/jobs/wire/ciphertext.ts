/**
 * How encrypted values are recognised in the storage. A ciphertext is
 * `mpreg-encrypted:1:KEY:SALT:DATA`, which needs no escapes in JSON or SQL. Each of its forms here
 * is one that no encoder produces from a user's value, so a text that resembles it stays a text.
 */
import { CIPHERTEXT_START, MpregError } from '../../core/wire/index.ts'

/** Marks a message whose payload is a ciphertext in a JSON string. Its value is the key's id. */
export const ENCRYPTED_HEADER = 'x-mpreg-encrypted'

/** The id for which a message was encrypted, if the queue has since had to give it another. */
export const FIRST_ID_HEADER = 'x-mpreg-first-id'

/** Marks work that was sent while its queue required encryption. It is inside the ciphertext. */
export const ENCRYPTED_ONLY_HEADER = 'x-mpreg-encrypted-only'

/** Stands for the key in an error that concerns none. No key can have this id. */
export const NO_KEY_ID = '(none)'

/** Begins a JSON value that is a ciphertext. A parser ignores the tab. */
export const ENCRYPTED_JSON = `\t"${CIPHERTEXT_START}`

/** Begins a part that is a ciphertext. It is not JSON, so it cannot be taken for a value. */
export const ENCRYPTED_PART = `!${CIPHERTEXT_START}`

export type EncryptionFault =
  'key_missing' | 'key_unavailable' | 'key_wrong' | 'value_changed' | 'key_required' | 'value_plain'

export const ENCRYPTION_REMEDIES: Readonly<Record<EncryptionFault, string>> = {
  key_missing:
    'Add that key to encryption.keys. If it was destroyed on purpose, erase the data that needs it',
  key_unavailable: 'Fix the function in the option encryption, or the service that it asks',
  key_wrong:
    'The sender has encrypted it with another secret of the same id. Correct the process whose secret has changed, and give a new secret a new id',
  value_changed: 'Find out who has written to the storage, and restore or erase that data',
  key_required:
    'Give that process the option encryption, with a current key. To accept unencrypted work, declare the queue with requireEncryption: false',
  value_plain:
    'Find out who has written to the storage, and restore or erase that data. To accept it, set requireEncryption to false',
}

/** Returns words that fit after the name of a process. */
export function encryptionFaultText(fault: EncryptionFault, keyId: string): string {
  switch (fault) {
    case 'key_missing':
      return `lacks the encryption key '${keyId}'`
    case 'key_unavailable':
      return `could not get the encryption key '${keyId}'`
    case 'key_wrong':
      return `has the wrong secret for the encryption key '${keyId}'`
    case 'key_required':
      return 'has no current encryption key, and the queue requires encryption'
    case 'value_plain':
      return 'refuses an unencrypted value in a job that requires encryption'
    case 'value_changed':
      return `refuses a value that was changed or moved after it was encrypted with '${keyId}'`
  }
}

/** A value cannot be encrypted or decrypted. Nothing has been changed. */
export class EncryptionError extends MpregError {
  override readonly name = 'EncryptionError'
  readonly code = 'encryption_failed'
  readonly fault: EncryptionFault
  readonly keyId: string
  readonly #why: string | undefined

  constructor(
    fault: EncryptionFault,
    keyId: string,
    why?: string,
    subject = 'the process that has the queue',
  ) {
    const text = encryptionFaultText(fault, keyId) + (why === undefined ? '' : ` (${why})`)
    super(`${subject} ${text}. ${ENCRYPTION_REMEDIES[fault]}`)
    this.fault = fault
    this.keyId = keyId
    this.#why = why
  }

  /** Returns the same error for a value that belongs to no queue. */
  inThisProcess(): EncryptionError {
    return new EncryptionError(this.fault, this.keyId, this.#why, 'this process')
  }
}

/** An {@link EncryptionError} of which a job's report has only the name and the message. */
export class ReportedEncryptionError extends MpregError {
  override readonly name = 'EncryptionError'
  readonly code = 'encryption_failed'

  constructor(line: string) {
    super(line.replace(/^EncryptionError: /, ''))
  }
}

export function keyIdIn(ciphertext: string): string {
  if (!ciphertext.startsWith(CIPHERTEXT_START)) return ''
  const start = CIPHERTEXT_START.length
  return ciphertext.slice(start, ciphertext.indexOf(':', start))
}

export function isKeyId(given: unknown): given is string {
  return typeof given === 'string' && /^[\w.@/-]{1,100}$/.test(given)
}

/**
 * A job's store returns a part that it cannot decrypt as it is stored. Code that needs the value
 * passes it through this function.
 * @throws {EncryptionError} If the part is still encrypted.
 */
export function readablePart(value: string): string {
  if (!value.startsWith(ENCRYPTED_PART)) return value
  const keyId = keyIdIn(value.slice(1))
  if (keyId === NO_KEY_ID) throw new EncryptionError('value_plain', keyId)
  const why = 'or has the wrong secret for it, or the stored value was changed'
  throw new EncryptionError('key_missing', keyId, why)
}
