/**
 * The encrypted form of a message: one ciphertext has its payload and the application's headers.
 */

import { hash } from 'node:crypto'
import { RawJson } from '../../../../core/wire/index.ts'
import {
  ENCRYPTED_HEADER,
  ENCRYPTED_ONLY_HEADER,
  FIRST_ID_HEADER,
  JOB_HEADER,
  type QueueMessage,
  type QueueSendOptions,
  RESERVED_HEADER_PREFIX,
} from '../../../wire/index.ts'
import { QueueOptionError } from '../errors.ts'
import type { QueueCipher } from './queue-cipher.ts'
import { isReadableHeader } from './readable.ts'

/** A message, a blocked job or a schedule. */
export interface Content {
  /** JSON text. */
  readonly payload: RawJson | string
  readonly options: QueueSendOptions
}

/** A decrypted job keeps its key among its headers, under a name that no sender can set. */
const KEY_HEADER = Symbol('key')
/** A derived id is as long as a ULID. This many of its characters are not derived. */
const ID_STEM = 16

export function isEncrypted({ options }: Pick<Content, 'options'>): boolean {
  return options.headers?.[ENCRYPTED_HEADER] !== undefined
}

/** Returns the key of a stored job, whether it has been decrypted or not. */
export function keyIdOf({ options }: Pick<Content, 'options'>): string | undefined {
  const headers: Partial<Record<string | symbol, string>> = options.headers ?? {}
  return headers[ENCRYPTED_HEADER] ?? headers[KEY_HEADER]
}

/** Marks new work, if its queue requires encryption. plain-records.ts says what follows. */
export function asNewWork<T extends Content>(cipher: QueueCipher, content: T): T {
  if (!cipher.isRequired) return content
  const headers = { ...content.options.headers, [ENCRYPTED_ONLY_HEADER]: 'true' }
  return { ...content, options: { ...content.options, headers } }
}

/** Returns whether a stored message has the mark of {@link asNewWork}. It needs the key. */
export function isEncryptedOnly(cipher: QueueCipher, id: string, stored: Content): boolean {
  const { headers } = decryptContent(cipher, id, stored, { keepsKey: true }).options
  return isEncrypted(stored) && headers?.[ENCRYPTED_ONLY_HEADER] !== undefined
}

/** @throws {QueueOptionError} If a sender has marked a new job as encrypted. */
export function refuseEncryptedHeader(queue: string, job: Pick<Content, 'options'>): void {
  if (isEncrypted(job))
    throw new QueueOptionError(
      `message for queue ${queue}: the header ${ENCRYPTED_HEADER} is reserved; rename it`,
    )
}

export function ciphertextOf({ payload }: Content): string {
  return textOf(payload).slice(1, -1)
}

/** @throws {EncryptionError} */
export function encryptContent<T extends Content>(
  cipher: QueueCipher,
  keyId: string | undefined,
  id: string,
  content: T,
): T {
  if (keyId === undefined) return content
  const { [FIRST_ID_HEADER]: _, ...given } = content.options.headers ?? {}
  const { hidden = [], shown = [] } = Object.groupBy(Object.entries(given), (header) =>
    isReadableHeader(...header) ? 'shown' : 'hidden',
  )
  const text = `${JSON.stringify(hidden)}\n${textOf(content.payload)}`
  return replaced(content, `"${cipher.encrypt(keyId, id, 'message', text)}"`, {
    ...Object.fromEntries(shown),
    ...(JOB_HEADER in given && { [JOB_HEADER]: '[]' }),
    [ENCRYPTED_HEADER]: keyId,
  })
}

/** Returns the content itself if it is not encrypted, or cannot be decrypted. */
export function decryptContent<T extends Content>(
  cipher: QueueCipher,
  id: string,
  content: T,
  { keepsKey = false } = {},
): T {
  if (!isEncrypted(content)) return content
  const {
    [ENCRYPTED_HEADER]: keyId = '',
    [FIRST_ID_HEADER]: firstId = id,
    ...shown
  } = content.options.headers ?? {}
  const text = cipher.decrypt(firstId, 'message', ciphertextOf(content))
  if (text === undefined) return content
  const end = text.indexOf('\n')
  const all: Record<string, string> = {
    ...shown,
    ...Object.fromEntries(JSON.parse(text.slice(0, end))),
  }
  const { [ENCRYPTED_ONLY_HEADER]: mark, ...headers } = all
  if (mark !== undefined && cipher.isRequired) {
    const isMoved = firstId !== id && id !== derivedId(id.slice(0, ID_STEM), firstId)
    if (isMoved || Object.entries(shown).some(isPlainValue)) return content
  }
  return replaced(
    content,
    text.slice(end + 1),
    keepsKey ? { ...all, [KEY_HEADER]: keyId } : headers,
  )
}

/**
 * Gives a message another id. An encrypted one stays readable, although this needs no key. Its new
 * id is derived from its first, so that the header cannot put it in the place of another job.
 * @param id The present id, or a new ULID.
 */
export function withId(message: QueueMessage, id: string): QueueMessage {
  const { message_id: present, options } = message
  if (id === present) return message
  if (!isEncrypted(message)) return { ...message, message_id: id }
  const firstId = options.headers[FIRST_ID_HEADER] ?? present
  const headers = { ...options.headers, [FIRST_ID_HEADER]: firstId }
  // The stem has the time of the ULID, and the end in which those of one millisecond differ.
  const stem = id.slice(0, 10) + id.slice(10 - ID_STEM)
  return { ...message, message_id: derivedId(stem, firstId), options: { ...options, headers } }
}

function derivedId(stem: string, firstId: string): string {
  return (
    stem +
    hash('sha256', stem + firstId)
      .slice(0, 10)
      .toUpperCase()
  )
}

/** Another release may leave other reserved headers readable than this one does. */
function isPlainValue([name, value]: [string, string]): boolean {
  const isOfApplication = name === JOB_HEADER || !name.startsWith(RESERVED_HEADER_PREFIX)
  return isOfApplication && !isReadableHeader(name, value)
}

function textOf(payload: Content['payload']): string {
  return typeof payload === 'string' ? payload : payload.text
}

function replaced<T extends Content>(content: T, text: string, headers: Record<string, string>): T {
  const payload = typeof content.payload === 'string' ? text : new RawJson(text)
  return { ...content, payload, options: { ...content.options, headers } }
}
