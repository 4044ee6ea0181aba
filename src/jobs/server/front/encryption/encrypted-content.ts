/**
 * The encrypted form of a message: one ciphertext has its payload and the application's headers.
 */

import { RawJson } from '../../../../core/wire/index.ts'
import {
  DEATH_HEADER,
  ENCRYPTED_HEADER,
  FIRST_ID_HEADER,
  JOB_HEADER,
  type QueueMessage,
  type QueueSendOptions,
  RESERVED_HEADER_PREFIX,
} from '../../../wire/index.ts'
import { QueueOptionError } from '../errors.ts'
import type { QueueCipher } from './queue-cipher.ts'

/** A message, a blocked job or a schedule. */
export interface Content {
  /** JSON text. */
  readonly payload: RawJson | string
  readonly options: QueueSendOptions
}

/** A decrypted job keeps its key among its headers, under a name that no sender can set. */
const KEY_HEADER = Symbol('key')
const READABLE_HEADERS: readonly string[] = ['due_at', 'schedule', 'traceparent']

export function isEncrypted({ options }: Pick<Content, 'options'>): boolean {
  return options.headers?.[ENCRYPTED_HEADER] !== undefined
}

/** Returns the key of a stored job, whether it has been decrypted or not. */
export function keyIdOf({ options }: Pick<Content, 'options'>): string | undefined {
  const headers: Partial<Record<string | symbol, string>> = options.headers ?? {}
  return headers[ENCRYPTED_HEADER] ?? headers[KEY_HEADER]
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
    hasValue(...header) ? 'hidden' : 'shown',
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
  return replaced(content, text.slice(end + 1), {
    ...shown,
    ...Object.fromEntries(JSON.parse(text.slice(0, end))),
    ...(keepsKey && { [KEY_HEADER]: keyId }),
  })
}

/** Gives a message another id. An encrypted one stays readable, although this needs no key. */
export function withId(message: QueueMessage, id: string): QueueMessage {
  const { message_id: firstId, options } = message
  if (id === firstId) return message
  if (!isEncrypted(message)) return { ...message, message_id: id }
  const headers = { [FIRST_ID_HEADER]: firstId, ...options.headers }
  return { ...message, message_id: id, options: { ...options, headers } }
}

/** Two of the queue's own headers hold values: the results of dependencies, and a moved error. */
function hasValue(name: string, value: string): boolean {
  if (name === JOB_HEADER) return value !== '[]'
  return name.startsWith(RESERVED_HEADER_PREFIX)
    ? name === DEATH_HEADER
    : !READABLE_HEADERS.includes(name)
}

function textOf(payload: Content['payload']): string {
  return typeof payload === 'string' ? payload : payload.text
}

function replaced<T extends Content>(content: T, text: string, headers: Record<string, string>): T {
  const payload = typeof content.payload === 'string' ? text : new RawJson(text)
  return { ...content, payload, options: { ...content.options, headers } }
}
