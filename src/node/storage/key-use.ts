/**
 * Which encryption keys a storage needs. Every ciphertext names its key, so a search of the rows
 * finds them without any key, and without knowing which column or part holds which value.
 */
import { CIPHERTEXT_START } from '../../core/wire/index.ts'

/** The ciphertexts of one key in one queue. */
export interface KeyUse {
  readonly key: string
  /** It is null in SQLite, whose file belongs to one node. */
  readonly cluster: string | null
  readonly queue: string
  readonly values: number
  /** One job, message or schedule that has such a value. */
  readonly example: string
}

/** Its group is the id of the key. PostgreSQL and JavaScript read it in the same way. */
export const KEY_PATTERN = `${CIPHERTEXT_START}([A-Za-z0-9_.@/-]+):`
