/**
 * Cache keys. The namespace, identifier and version identify an entry. Tags are not part of its
 * identity; they let entries be removed as a group.
 */
import { createHash } from 'node:crypto'
import { printable } from '../../core/base/index.ts'
import { canonicalJson } from '../../core/wire/index.ts'
import { CACHE_KEY_VERSION_DEFAULT, type CacheKey, cacheKeyParts } from '../wire/index.ts'
import { CacheInputError } from './errors.ts'

/**
 * A cache key, given as a string such as `'quotes:eurusd'` (or `'quotes:eurusd:v2'` with a
 * version), or as an object with its parts.
 */
export type CacheKeyInit = string | CacheKeyMembers

interface CacheKeyMembers {
  readonly namespace: string
  readonly identifier: string
  /** The version of the entry. Defaults to `v1.0.0`. */
  readonly version?: string | undefined
  readonly tags?: readonly string[] | undefined
}

/** Returns the text of a key, which is how logs and patterns refer to an entry. */
export function keyText(key: Omit<CacheKey, 'tags'>): string {
  if (key === latestKey) return latestText
  latestKey = key
  latestText = `${key.namespace}:${key.identifier}:${key.version}`
  return latestText
}

/**
 * The most recent key and its text. Every component that handles a change asks for the key's text
 * and uses it for a lookup, and reusing one string means that its hash is computed only once.
 */
let latestKey: Omit<CacheKey, 'tags'> | undefined
let latestText = ''

/**
 * Validates a key and fills in its defaults.
 * @throws {CacheInputError} If a part of the key is missing or invalid.
 */
export function cacheKeyOf(init: CacheKeyInit | undefined): CacheKey {
  const given: Partial<CacheKeyMembers> =
    typeof init === 'string' ? cacheKeyParts(init) : (init ?? {})
  const { identifier = '', namespace = '', tags = NO_TAGS } = given
  const { version = CACHE_KEY_VERSION_DEFAULT } = given
  if (!(isName(namespace) && isName(identifier) && isName(version)))
    throw incomplete({ namespace, identifier, version })
  if (!Array.isArray(tags) || tags.some((tag) => typeof tag !== 'string')) {
    throw new CacheInputError(
      `the tags of a cache key must be a list of strings, not ${shown(tags)}`,
    )
  }
  return new NewKey(namespace, identifier, version, tags)
}

/** This is a class for the same reason as `NewCopy` in copy.ts: every write allocates one. */
class NewKey implements CacheKey {
  readonly namespace: string
  readonly identifier: string
  readonly version: string
  readonly tags: readonly string[]

  constructor(namespace: string, identifier: string, version: string, tags: readonly string[]) {
    this.namespace = namespace
    this.identifier = identifier
    this.version = version
    this.tags = tags
  }
}

const NO_TAGS: readonly string[] = []

function isName(value: unknown): boolean {
  return typeof value === 'string' && value !== ''
}

function incomplete(parts: Readonly<Record<string, unknown>>): CacheInputError {
  const [part, value] = Object.entries(parts).find(([, given]) => !isName(given)) ?? []
  return new CacheInputError(
    `the ${part} of a cache key must be a non-empty string, as in quotes:eurusd, not ${shown(value)}`,
  )
}

function shown(value: unknown): string {
  return printable(JSON.stringify(value) ?? String(value), SHOWN_MAX)
}
const SHOWN_MAX = 100

/**
 * Derives a key for a value that is computed from `data`. The key is the same in every language.
 * @throws {EncodingError} If `data` cannot be represented as JSON.
 */
export function keyFromData(namespace: string, data: unknown): CacheKey {
  return cacheKeyOf({
    namespace,
    identifier: sha256(canonicalJson(data)).slice(0, IDENTIFIER_DIGITS),
  })
}
const IDENTIFIER_DIGITS = 32

/** Returns the hash of a value's JSON text. */
export function valueHash(text: string): string {
  return sha256(text).slice(0, HASH_DIGITS)
}
const HASH_DIGITS = 16

export function sha256(data: string | Uint8Array): string {
  return createHash('sha256').update(data).digest('hex')
}
