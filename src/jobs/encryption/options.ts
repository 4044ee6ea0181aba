/** The option `encryption`, and its check. No message here shows a value, which may be a secret. */
import { InvalidOptionError } from '../../core/wire/index.ts'
import { isKeyId, type Tags } from '../wire/index.ts'

/** 32 random bytes, or their Base64 or hexadecimal text: `openssl rand -base64 32`. */
export type EncryptionKey = string | Uint8Array

type FoundKey = EncryptionKey | null | undefined

export interface EncryptionOptions {
  /**
   * The id of the key for new runs, jobs and messages. With null they are not encrypted, and the
   * keys only serve those that exist.
   */
  readonly current: string | null
  /**
   * The keys by their ids, or a function that finds one. The function returns undefined for a key
   * that does not exist, and is asked again within a minute.
   */
  readonly keys:
    | Readonly<Record<string, EncryptionKey | undefined>>
    | ((id: string) => FoundKey | PromiseLike<FoundKey>)
  /** Returns the id of a tenant's key, or undefined for the current key. */
  readonly keyFor?:
    | ((work: { readonly queue: string; readonly tags: Tags }) => string | undefined)
    | undefined
}

export const KEY_WANTED =
  '32 random bytes, or their Base64 or hexadecimal text; make one with: openssl rand -base64 32'
export const ID_WANTED = '1 to 100 letters, digits and the characters _ - . @ /'
const KEY_BYTES = 32

export function secretIn(given: unknown): Buffer | undefined {
  if (given instanceof Uint8Array)
    return given.length === KEY_BYTES ? Buffer.from(given) : undefined
  const text = typeof given === 'string' ? given.trim() : ''
  if (/^[\da-f]{64}$/i.test(text)) return Buffer.from(text, 'hex')
  return /^[\w+/-]{43}=?$/.test(text) ? Buffer.from(text, 'base64') : undefined
}

/** @throws {InvalidOptionError} */
export function checkEncryption(given: EncryptionOptions): void {
  const problem = problemOf(given)
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

function problemOf(given: EncryptionOptions): string | undefined {
  if (typeof given !== 'object' || given === null || given instanceof Uint8Array)
    return "encryption must be an object such as { current: 'k1', keys: { k1: secret } }"
  const { current, keyFor, keys, ...others } = given
  const [unknown] = Object.keys(others)
  if (unknown !== undefined)
    return `encryption has no option '${unknown}'; it takes current, keys and keyFor`
  if (current !== null && !isKeyId(current))
    return `encryption.current must be the id of a key, which has ${ID_WANTED}`
  if (keyFor !== undefined && typeof keyFor !== 'function')
    return 'encryption.keyFor must be a function that returns the id of a key'
  if (typeof keys === 'function') return undefined
  if (typeof keys !== 'object' || keys === null || Symbol.iterator in keys)
    return 'encryption.keys must be an object with a key for each id, or a function that finds one'
  for (const [id, key] of Object.entries(keys)) {
    if (!isKeyId(id)) return `each id in encryption.keys must have ${ID_WANTED}`
    if (!key) return `encryption.keys.${id} is empty; check that its variable is set`
    if (secretIn(key) === undefined) return `encryption.keys.${id} must be ${KEY_WANTED}`
  }
  return current === null || Object.hasOwn(keys, current)
    ? undefined
    : `encryption.current must be one of the ids in encryption.keys: ${Object.keys(keys).join(', ')}`
}
