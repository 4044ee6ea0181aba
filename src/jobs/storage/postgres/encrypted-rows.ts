/** SQL that finds out whether a message is encrypted. Only a header in its body says so. */
import { ENCRYPTED_HEADER } from '../../wire/index.ts'

export const isEncrypted = (body: string): string =>
  `strpos(split_part(${body}, chr(10), 1), '"${ENCRYPTED_HEADER}":"') > 0`

/** The id of the key in that header, or an empty text. */
export const keyIdIn = (body: string): string =>
  `split_part(split_part(split_part(${body}, chr(10), 1), '"${ENCRYPTED_HEADER}":"', 2), '"', 1)`
