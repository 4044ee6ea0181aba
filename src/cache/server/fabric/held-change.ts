/**
 * The packed in-memory layout of a change: its time, the text of its key, and one object shared by
 * all changes that the same node made in the same namespace.
 */
import { copiedText } from '../../../core/base/index.ts'
import type { CacheChange, CacheKey } from '../../wire/index.ts'
import { copiedKey, identifierIn } from '../copies/packed-copy.ts'
import type { Codec } from '../engine/packed-table.ts'

/** The fields that many changes have in common and therefore share. */
export interface ChangeOrigin {
  readonly writer: string
  readonly isDeleted: boolean
  /** The invalidation pattern, or an empty string if the change applies to a single entry. */
  readonly pattern: string
  /** The key. For a change of a single entry, the identifier is left empty. */
  readonly key: CacheKey
}

/** The maximum number of origins cached for reuse. */
const ORIGINS_MAX = 10_000

export function createChangeCodec(): Codec<CacheChange, ChangeOrigin> {
  let origins = new Map<string, ChangeOrigin>()
  /** The most recently used origin. Most changes have the same origin as the previous one. */
  let latest: ChangeOrigin | undefined

  function originOf(change: CacheChange): ChangeOrigin {
    if (latest === undefined || !isFrom(latest, change)) latest = find(change)
    return latest
  }

  function find(change: CacheChange): ChangeOrigin {
    const { deleted, invalidation_pattern: pattern, key, source_node: writer } = change
    if (pattern !== '' || key.tags.length > 0) return newOrigin(change)
    const name = `${deleted} ${writer} ${key.version} ${key.namespace}`
    const known = origins.get(name)
    if (known !== undefined) return known
    if (origins.size >= ORIGINS_MAX) origins = new Map()
    const origin = newOrigin(change)
    origins.set(name, origin)
    return origin
  }

  return {
    numbers: 1,
    encode(change, into) {
      into.numbers[0] = change.timestamp
      return originOf(change)
    },
    decode: ({ at, numbers }, text, { isDeleted, key, pattern, writer }) => ({
      key: pattern === '' ? { ...key, identifier: identifierIn(text, key) } : key,
      invalidation_pattern: pattern,
      deleted: isDeleted,
      timestamp: numbers[at] as number,
      source_node: writer,
    }),
  }
}

function isFrom(
  { isDeleted, key: known, pattern, writer }: ChangeOrigin,
  change: CacheChange,
): boolean {
  const { key } = change
  return (
    change.source_node === writer &&
    change.deleted === isDeleted &&
    key.namespace === known.namespace &&
    key.version === known.version &&
    key.tags.length === 0 &&
    known.tags.length === 0 &&
    change.invalidation_pattern === '' &&
    pattern === ''
  )
}

function newOrigin(change: CacheChange): ChangeOrigin {
  const { invalidation_pattern: pattern, key } = change
  return {
    writer: copiedText(change.source_node),
    isDeleted: change.deleted,
    pattern: copiedText(pattern),
    key: copiedKey(pattern === '' ? { ...key, identifier: '' } : key),
  }
}
