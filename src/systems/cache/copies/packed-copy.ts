/**
 * A copy as it lies in memory: its numbers, key and value as bytes, and one object for all that was
 * written to the same namespace by the same node in the same way.
 */
import { copiedText, type VectorClock } from '../../../base/index.ts'
import { type CacheKey, type CacheMetadata, RawJson } from '../../../wire/index.ts'
import { type Codec, type Place, packedBytes } from '../engine/packed-table.ts'
import type { PlainWrite } from './copies.ts'
import { type Copy, type Dated, type DatedKey, NewCopy, type Stamp } from './copy.ts'

/** A class for the same reason as {@link NewCopy}. */
export class HeldCopy {
  readonly copy: Copy
  /** When it came here, monotonic. */
  readonly receivedMs: number
  /** See {@link Copy.bornMs}. */
  readonly bornMs: number

  constructor(copy: Copy, receivedMs: number, bornMs: number) {
    this.copy = copy
    this.receivedMs = receivedMs
    this.bornMs = bornMs
  }
}

/** What copies have in common. */
export interface Origin {
  readonly namespace: string
  readonly version: string
  readonly tags: readonly string[]
  readonly writer: string
  /** Undefined: of the writer alone. */
  readonly clock: VectorClock | undefined
  /** For clocks of the writer alone. */
  readonly blankClock: VectorClock
  /** Without cost and time to live, which differ. */
  readonly metadata: CacheMetadata
}

// Places of the numbers.
const WRITTEN_AT = 0
const RECEIVED_MS = 1
const COST_MS = 2
/** No number: it does not expire. */
const TTL_SECONDS = 3
/** The writer's count, where its clock has no other. */
const COUNTER = 4
const BORN_MS = 5
const NUMBERS = 6

/** Origins that are found again: writers, times namespaces. */
const ORIGINS_MAX = 10_000

export function createCopyCodec(): Codec<HeldCopy, Origin> {
  /** The latest by writer and namespace. */
  let origins = new Map<string, Map<string, Origin>>()
  let count = 0

  /** Most copies are like the one before. */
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
    // Others would not find one that hardly any other entry shares.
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
  // Several times as fast as a literal with a computed key.
  const own: Record<string, number> = { ...blankClock }
  own[writer] = numberAt(place, COUNTER)
  return own
}

export function receivedMsIn(place: Place): number {
  return numberAt(place, RECEIVED_MS)
}

/**
 * Of the next write, where nothing else changes.
 * @param nowMs monotonic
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

/** Whether a write that follows a copy can leave its cost and its time to live as they are. */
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

/** Whether a write to an entry leaves all as it is that copies have in common. */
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

/** The text of the value; empty: it was deleted. */
function valueIn({ bytes, textEnd, textStart }: Place): string {
  return bytes.toString('utf8', textStart, textEnd)
}

function keyIn(text: string, origin: Origin): CacheKey {
  const { namespace, tags, version } = origin
  return { namespace, identifier: identifierIn(text, origin), version, tags }
}

/** @param text of the whole key */
export function identifierIn(
  text: string,
  { namespace, version }: Pick<CacheKey, 'namespace' | 'version'>,
): string {
  return text.slice(namespace.length + 1, text.length - version.length - 1)
}

export function heldStamp(place: Place, _text: string, origin: Origin): Stamp {
  return { writtenAt: numberAt(place, WRITTEN_AT), clock: clockIn(place, origin) }
}

/** A copy without its value, which is most of the work of reading one. */
export interface HeldKey extends DatedKey {
  /** Monotonic. */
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
 * What an entry takes in the arrays of its cache, which are up to twice as long as they have to be.
 */
const ENTRY_BYTES = 200
/** A tag, a region, a count of another node. */
const PART_BYTES = 200
const DEPENDENCY_BYTES = 1_000

/** No entry takes less. */
export const HELD_BYTES_MIN = ENTRY_BYTES + packedBytes(NUMBERS * 8 + 1)

/**
 * What it takes in memory.
 * @param text of its key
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
    // The name of the member: access by it is fastest.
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
