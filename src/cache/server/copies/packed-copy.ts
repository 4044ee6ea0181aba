/**
 * The packed in-memory layout of a copy. Its numbers, key and value are stored as bytes. The
 * remaining fields are in one object, shared by all copies that the same node wrote to the same
 * namespace with the same metadata.
 */
import { copiedText, type VectorClock } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import type { CacheKey, CacheMetadata } from '../../wire/index.ts'
import { type Codec, type Place, packedBytes } from '../engine/packed-table.ts'
import type { PlainWrite } from './copies.ts'
import { type Copy, type Dated, type DatedKey, NewCopy, type Stamp } from './copy.ts'

/** A copy with its local timestamps. This is a class for the same reason as {@link NewCopy}. */
export class HeldCopy {
  readonly copy: Copy
  /** When the copy arrived on this node, in monotonic time. */
  readonly receivedMs: number
  /** See {@link Copy.bornMs}. */
  readonly bornMs: number

  constructor(copy: Copy, receivedMs: number, bornMs: number) {
    this.copy = copy
    this.receivedMs = receivedMs
    this.bornMs = bornMs
  }
}

/** The fields that many copies have in common and therefore share. */
export interface Origin {
  readonly namespace: string
  readonly version: string
  readonly tags: readonly string[]
  readonly writer: string
  /** The vector clock, or undefined if it contains only the writer's counter. */
  readonly clock: VectorClock | undefined
  /** The template for building a vector clock that contains only the writer's counter. */
  readonly blankClock: VectorClock
  /** The metadata without the cost and the time to live, which differ between copies. */
  readonly metadata: CacheMetadata
}

// The positions of the numbers in a packed copy.
const WRITTEN_AT = 0
const RECEIVED_MS = 1
const COST_MS = 2
/** This number is NaN if the copy does not expire. */
const TTL_SECONDS = 3
/** The writer's counter, used if the vector clock has no other counters. */
const COUNTER = 4
const BORN_MS = 5
const NUMBERS = 6

/**
 * The maximum number of origins cached for reuse. There is one for each combination of writer and
 * namespace.
 */
const ORIGINS_MAX = 10_000

export function createCopyCodec(): Codec<HeldCopy, Origin> {
  /** The latest origin for each writer and namespace. */
  let origins = new Map<string, Map<string, Origin>>()
  let count = 0

  /** The most recently used origin. Most copies have the same origin as the previous one. */
  let latest: Origin | undefined

  function originOf(copy: Copy): Origin {
    if (latest === undefined || !isFrom(latest, copy)) latest = find(copy)
    return latest
  }

  function find(copy: Copy): Origin {
    const { key, writer } = copy
    const known = origins.get(writer)?.get(key.namespace)
    if (known !== undefined && isFrom(known, copy)) return known
    const origin = newOrigin(copy)
    // An origin with tags, a full vector clock or dependencies is not cached, because other entries
    // are unlikely to share it.
    if (
      origin.tags.length > 0 ||
      origin.clock !== undefined ||
      origin.metadata.dependencies.length > 0
    )
      return origin
    if (known === undefined && ++count > ORIGINS_MAX) {
      origins = new Map()
      count = 1
    }
    const ofWriter = origins.get(writer) ?? new Map<string, Origin>()
    origins.set(origin.writer, ofWriter.set(origin.namespace, origin))
    return origin
  }

  return {
    numbers: NUMBERS,

    encode({ bornMs, copy, receivedMs }, into) {
      const { clock, metadata, value, writer, writtenAt } = copy
      into.write(value?.text ?? '')
      const { numbers } = into
      numbers[WRITTEN_AT] = writtenAt
      numbers[RECEIVED_MS] = receivedMs
      numbers[BORN_MS] = bornMs
      numbers[COST_MS] = metadata.computation_cost_ms
      numbers[TTL_SECONDS] = metadata.ttl_seconds ?? Number.NaN
      numbers[COUNTER] = clock[writer] ?? 0
      return originOf(copy)
    },

    decode(place, text, origin) {
      const { metadata, writer } = origin
      const costMs = numberAt(place, COST_MS)
      const ttlSeconds = numberAt(place, TTL_SECONDS)
      const isPlain = costMs === 0 && Number.isNaN(ttlSeconds)
      const copy = new NewCopy(
        keyIn(text, origin),
        place.textStart === place.textEnd ? undefined : new RawJson(valueIn(place)),
        isPlain
          ? metadata
          : {
              ...metadata,
              computation_cost_ms: costMs,
              ttl_seconds: Number.isNaN(ttlSeconds) ? null : ttlSeconds,
            },
        numberAt(place, WRITTEN_AT),
        clockIn(place, origin),
        writer,
        numberAt(place, BORN_MS),
      )
      return new HeldCopy(copy, numberAt(place, RECEIVED_MS), copy.bornMs)
    },
  }
}

function numberAt({ at, numbers }: Place, number: number): number {
  return numbers[at + number] as number
}

function clockIn(place: Place, { blankClock, clock, writer }: Origin): VectorClock {
  if (clock !== undefined) return clock
  // Copying the template is several times faster than an object literal with a computed key.
  const own: Record<string, number> = { ...blankClock }
  own[writer] = numberAt(place, COUNTER)
  return own
}

export function receivedMsIn(place: Place): number {
  return numberAt(place, RECEIVED_MS)
}

/**
 * Updates the timestamps and the counter of a packed copy for an in-place write.
 * @param nowMs The current monotonic time.
 */
export function stampIn(
  { at, numbers }: Place,
  writtenAt: number,
  nowMs: number,
  counter: number,
): void {
  numbers[at + WRITTEN_AT] = writtenAt
  numbers[at + RECEIVED_MS] = nowMs
  numbers[at + BORN_MS] = nowMs
  numbers[at + COUNTER] = counter
}

/**
 * Returns whether a write can leave the packed copy's cost and time to live unchanged. This
 * requires that the costs are equal and that neither has a time to live.
 */
export function isAsCostly(
  place: Place,
  { computation_cost_ms: costMs, ttl_seconds: ttl }: CacheMetadata,
): boolean {
  return (
    ttl === null &&
    Number.isNaN(numberAt(place, TTL_SECONDS)) &&
    costMs === numberAt(place, COST_MS)
  )
}

/** Returns whether a write to an entry leaves all fields of the entry's shared origin unchanged. */
export function isSameOrigin(
  origin: Origin,
  { metadata, namespaceLength, writer }: PlainWrite,
): boolean {
  const { clock, namespace, tags } = origin
  return (
    origin.writer === writer &&
    namespace.length === namespaceLength &&
    clock === undefined &&
    tags.length === 0 &&
    metadata.dependencies.length === 0 &&
    isSameMetadata(origin.metadata, metadata)
  )
}

export function datedIn(place: Place): Dated {
  return { writtenAt: numberAt(place, WRITTEN_AT), bornMs: numberAt(place, BORN_MS) }
}

export function writtenAtIn(place: Place): number {
  return numberAt(place, WRITTEN_AT)
}

/** Returns the JSON text of the value, which is empty for a tombstone. */
function valueIn({ bytes, textEnd, textStart }: Place): string {
  return bytes.toString('utf8', textStart, textEnd)
}

function keyIn(text: string, origin: Origin): CacheKey {
  const { namespace, tags, version } = origin
  return { namespace, identifier: identifierIn(text, origin), version, tags }
}

/**
 * Extracts the identifier from a key.
 * @param text The full text of the key.
 */
export function identifierIn(
  text: string,
  { namespace, version }: Pick<CacheKey, 'namespace' | 'version'>,
): string {
  return text.slice(namespace.length + 1, text.length - version.length - 1)
}

export function heldStamp(place: Place, _text: string, origin: Origin): Stamp {
  return { writtenAt: numberAt(place, WRITTEN_AT), clock: clockIn(place, origin) }
}

/** A copy without its value. Decoding the value is most of the cost of reading a copy. */
export interface HeldKey extends DatedKey {
  /** When the copy arrived on this node, in monotonic time. */
  readonly receivedMs: number
  readonly dependencies: readonly CacheKey[]
}

export function heldKey(place: Place, text: string, origin: Origin): HeldKey {
  return {
    key: keyIn(text, origin),
    writtenAt: numberAt(place, WRITTEN_AT),
    bornMs: numberAt(place, BORN_MS),
    receivedMs: numberAt(place, RECEIVED_MS),
    dependencies: origin.metadata.dependencies,
  }
}

/**
 * The memory that an entry uses in its cache's arrays, which can be up to twice as long as
 * necessary.
 */
const ENTRY_BYTES = 200
/** The memory used by one tag, one region, or one vector clock counter of another node. */
const PART_BYTES = 200
const DEPENDENCY_BYTES = 1_000

/** The minimum memory used by an entry. */
export const HELD_BYTES_MIN = ENTRY_BYTES + packedBytes(NUMBERS * 8 + 1)

/**
 * Estimates the memory that a copy uses.
 * @param text The text of the copy's key.
 */
export function heldBytes(text: string, { clock, key, metadata, value, writer }: Copy): number {
  const parts =
    key.tags.length +
    metadata.geographic_hints.length +
    (isOfWriter(clock, writer) ? 0 : 1 + Object.keys(clock).length)
  const length =
    NUMBERS * 8 +
    Buffer.byteLength(text) +
    (value === undefined ? 0 : Buffer.byteLength(value.text))
  return (
    ENTRY_BYTES +
    packedBytes(length) +
    parts * PART_BYTES +
    metadata.dependencies.length * DEPENDENCY_BYTES
  )
}

function isOfWriter(clock: VectorClock, writer: string): boolean {
  for (const node in clock) if (node !== writer) return false
  return clock[writer] !== undefined
}

function isFrom(origin: Origin, { clock, key, metadata, writer }: Copy): boolean {
  return (
    origin.writer === writer &&
    key.namespace === origin.namespace &&
    origin.clock === undefined &&
    origin.tags.length === 0 &&
    key.tags.length === 0 &&
    key.version === origin.version &&
    metadata.dependencies.length === 0 &&
    isSameMetadata(origin.metadata, metadata) &&
    isOfWriter(clock, writer)
  )
}

function isSameMetadata(known: CacheMetadata, metadata: CacheMetadata): boolean {
  return (
    known.dependencies.length === 0 &&
    metadata.created_by === known.created_by &&
    metadata.replication_policy === known.replication_policy &&
    metadata.quality_score === known.quality_score &&
    metadata.size_estimate_bytes === known.size_estimate_bytes &&
    metadata.access_patterns.text === known.access_patterns.text &&
    areEqual(metadata.geographic_hints, known.geographic_hints)
  )
}

function areEqual(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((text, at) => text === b[at])
}

function newOrigin({ clock, key, metadata, writer }: Copy): Origin {
  const { access_patterns, created_by, dependencies, geographic_hints } = metadata
  const blankClock = { [copiedText(writer)]: 0 }
  return {
    namespace: copiedText(key.namespace),
    version: copiedText(key.version),
    tags: copiedTexts(key.tags),
    // Use the string that serves as the property name, because property access with it is fastest.
    writer: Object.keys(blankClock)[0] as string,
    clock: isOfWriter(clock, writer) ? undefined : clock,
    blankClock,
    metadata: {
      ...metadata,
      computation_cost_ms: 0,
      ttl_seconds: null,
      created_by: copiedText(created_by),
      access_patterns: new RawJson(copiedText(access_patterns.text)),
      geographic_hints: copiedTexts(geographic_hints),
      dependencies: dependencies.length === 0 ? NONE : dependencies.map(copiedKey),
    },
  }
}

const NONE: readonly never[] = []

function copiedTexts(texts: readonly string[]): readonly string[] {
  return texts.length === 0 ? NONE : texts.map((text) => copiedText(text))
}

export function copiedKey({ identifier, namespace, tags, version }: CacheKey): CacheKey {
  return {
    namespace: copiedText(namespace),
    identifier: copiedText(identifier),
    version: copiedText(version),
    tags: copiedTexts(tags),
  }
}
