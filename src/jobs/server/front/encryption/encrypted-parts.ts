/**
 * The encrypted forms of a job's steps, signals and other parts. A function that decrypts returns
 * what it cannot read as it is stored, so the job can still be listed, cancelled and erased. A
 * function that encrypts throws `EncryptionError` without the key.
 */
import { memberStarts, type StoredError, valueText } from '../../../../core/wire/index.ts'
import { JOB_PARTS, type JobPart, type NewJobSignal } from '../../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  type CancelRequest,
  ENCRYPTED_JSON,
  ENCRYPTED_PART,
  type JobHistoryPage,
  LENDERS_SIGNAL,
  type SignalRecord,
  type StepRecord,
} from '../../../wire/index.ts'
import type { AttemptError } from '../jobs/job-parts.ts'
import type { QueueCipher } from './queue-cipher.ts'
import { isReadablePart, readableMembers } from './readable.ts'

const LIST_MEMBER = ',"encrypted":'
const VALUE_MEMBER = ',"value":'
const HIDDEN = '(encrypted)'

type Encrypting = Pick<QueueCipher, 'encrypt' | 'encryptError'>

/** Encrypts the values of one job. */
export class JobEncrypter {
  readonly #cipher: Encrypting
  readonly #keyId: string
  readonly #id: string

  constructor(cipher: Encrypting, keyId: string, id: string) {
    this.#cipher = cipher
    this.#keyId = keyId
    this.#id = id
  }

  text(place: string, text: string): string {
    return this.#cipher.encrypt(this.#keyId, this.#id, place, text)
  }

  json(place: string, text: string): string {
    return `\t"${this.text(place, text)}"`
  }

  error(text: string, thrown?: StoredError): string {
    return this.#cipher.encryptError(this.#keyId, this.#id, text, thrown)
  }

  thrown(error: StoredError): StoredError & { readonly encrypted: string } {
    return { ...hiddenError(error), encrypted: this.text(JOB_PARTS.error, JSON.stringify(error)) }
  }

  part<T extends JobPart>(part: T): T {
    const { name, value } = part
    if (name.startsWith(JOB_PARTS.step)) return { ...part, value: this.list(name, value) }
    if (name.startsWith(JOB_PARTS.signal)) return { ...part, value: this.signalRecord(value) }
    if (name === JOB_PARTS.error) {
      const attempt = JSON.parse(value) as AttemptError
      if ('encrypted' in attempt.error) return part
      return { ...part, value: JSON.stringify({ ...attempt, error: this.thrown(attempt.error) }) }
    }
    return isReadablePart(name) ? part : { ...part, value: `!${this.text(name, value)}` }
  }

  /** The records stay readable without their values. The last one carries the whole list. */
  list(name: string, text: string): string {
    const records = JSON.parse(text) as StepRecord[]
    if (records.length === 0) return text
    const outline = JSON.stringify(records.map(withoutValues))
    return `${outline.slice(0, -2)}${LIST_MEMBER}${this.json(name, text)}}]`
  }

  /** Signals are numbered again when a run starts over, so each is bound to its name instead. */
  signal<T extends Omit<NewJobSignal, 'key'>>(signal: T): T {
    const { name, start, value } = signal
    if (name === LENDERS_SIGNAL) return signal
    if (name === CANCEL_SIGNAL) {
      const request = JSON.parse(value) as CancelRequest
      return {
        ...signal,
        value: JSON.stringify({ ...request, reason: this.error(request.reason) }),
      }
    }
    const members = start === undefined ? value : `${value},"start":${start}`
    return { ...signal, value: this.json(`signal ${name}`, members), start: start && '{}' }
  }

  signalRecord(text: string): string {
    if (isEncryptedSignal(text)) return text
    const { at, name } = JSON.parse(text) as SignalRecord
    const starts = memberStarts(text, 0)
    const [given = 'null', input] = [starts.get('value'), starts.get('start')].map((offset) =>
      offset === undefined ? undefined : valueText(text, offset),
    )
    const { start, value } = this.signal({ name, value: given, start: input })
    const head = JSON.stringify({ name, at }).slice(0, -1)
    return `${head}${VALUE_MEMBER}${value}${start === undefined ? '' : `,"start":${start}`}}`
  }
}

export function decryptPart(cipher: QueueCipher, id: string, name: string, value: string): string {
  if (value.startsWith(ENCRYPTED_PART)) return cipher.decrypt(id, name, value.slice(1)) ?? value
  if (name.startsWith(JOB_PARTS.signal)) return decryptSignal(cipher, id, value)
  if (name === JOB_PARTS.error) return decryptThrown(cipher, id, value)
  if (!name.startsWith(JOB_PARTS.step) || !isEncryptedList(value)) return value
  return cipher.decrypt(id, name, ciphertextInJson(value)) ?? value
}

/** Returns a ciphertext of a history that could not be decrypted, if there is one. */
export function unreadIn({
  signals,
  steps,
}: Pick<JobHistoryPage, 'signals' | 'steps'>): string | undefined {
  const text = steps.find(isEncryptedList) ?? signals.find(isEncryptedSignal)
  return text && ciphertextInJson(text)
}

export function ciphertextInJson(text: string): string {
  const start = text.indexOf(ENCRYPTED_JSON) + 2
  return text.slice(start, text.indexOf('"', start))
}

/** The node itself sends these two. A cancellation must work without a key. */
export function needsNoKey({ name }: { readonly name: string }): boolean {
  return name === CANCEL_SIGNAL || name === LENDERS_SIGNAL
}

export function isEncryptedList(text: string): boolean {
  return text.endsWith('"}]') && text.includes(LIST_MEMBER + ENCRYPTED_JSON)
}

export function isEncryptedSignal(text: string): boolean {
  return text.startsWith(ENCRYPTED_JSON, text.indexOf(VALUE_MEMBER) + VALUE_MEMBER.length)
}

function decryptSignal(cipher: QueueCipher, id: string, text: string): string {
  if (text.startsWith(`{"name":"${CANCEL_SIGNAL}"`) && !isEncryptedSignal(text)) {
    const record = JSON.parse(text) as SignalRecord & { readonly value: CancelRequest }
    const reason = cipher.decryptText(id, 'error', record.value.reason)
    return JSON.stringify({ ...record, value: { ...record.value, reason } })
  }
  if (!isEncryptedSignal(text)) return text
  const head = text.slice(0, text.indexOf(VALUE_MEMBER))
  const { name } = JSON.parse(`${head}}`) as SignalRecord
  const members = cipher.decrypt(id, `signal ${name}`, ciphertextInJson(text))
  return members === undefined ? text : `${head}${VALUE_MEMBER}${members}}`
}

function decryptThrown(cipher: QueueCipher, id: string, text: string): string {
  const part = JSON.parse(text) as AttemptError & { error: { readonly encrypted?: string } }
  const { encrypted } = part.error
  const error = encrypted && cipher.decrypt(id, JOB_PARTS.error, encrypted)
  return error ? JSON.stringify({ ...part, error: JSON.parse(error) }) : text
}

function hiddenError({ name }: StoredError): StoredError {
  return { name, message: HIDDEN }
}

function withoutValues(record: StepRecord): object {
  const { error, note, origin, result } = record
  return {
    ...readableMembers('record', record),
    error: error && hiddenError(error),
    origin: origin && readableMembers('origin', origin),
    result: result === undefined || note !== undefined ? undefined : HIDDEN,
  }
}
