/**
 * The stored form of evidence. It is a fixed number of buckets with a fixed size, which all
 * processes share, so the storage does not grow with their number. All entries of one group go
 * into the same bucket, where the largest group makes room.
 */
import { hash } from 'node:crypto'
import type { KeptSpan, LogLine, ManagementRole } from '../../../core/wire/index.ts'

/** One process of a node. Times are Unix seconds. */
export interface Source {
  readonly instance_id: string
  readonly node_id: string
  readonly name: string
  readonly since: number
  /** Absent on a node's own disk, which only that node reads. */
  readonly access?: Access | undefined
  /** Set if it stands for all instances of a worker that is no node, and not for one process. */
  readonly is_worker?: boolean | undefined
}

/** Who could read the evidence at the monitoring service of a process. */
export interface Access {
  /** Who could read its log without a token. */
  readonly open_to: 'anybody' | 'machine' | 'nobody'
  /** Whether callers on its host counted as operators. */
  readonly trusts_machine: boolean
  /** The roles of its tokens, by their digests. */
  readonly roles: Readonly<Record<string, ManagementRole>>
  /** The digests of the keys whose signed tokens it accepted. */
  readonly keys: readonly string[]
}

export interface Entry {
  /** It is unique within a process, so a write can be repeated. */
  readonly no: number
  /** A digest of what the entry is about, such as a function or a scope of the log. */
  readonly topic: string
  /** A digest that entries share if they repeat each other, such as one error of that function. */
  readonly group: string
  readonly at: number
  readonly expires: number
  readonly line?: LogLine
  readonly spans?: readonly KeptSpan[]
  /** The process has stored everything before it ended. */
  readonly has_stopped?: true
}

export interface Section {
  readonly source: Source
  /** The process had stored all earlier evidence when it wrote this section. */
  readonly saved_until: number
  /** The time of the latest entry for which there was no room. */
  readonly dropped_until?: number | undefined
  readonly entries: readonly Entry[]
}

export interface Bucket {
  readonly sections: readonly Section[]
  /** The latest `dropped_until` of the sections that have lost all their entries. */
  readonly dropped_until?: number | undefined
}

export interface BucketWrite {
  readonly shelf: Shelf
  readonly key: string
  readonly bucket: Bucket
}

const KIB = 1_024
/** The entries of one shelf never displace those of another. */
export const SHELVES = {
  failures: { buckets: 64, bucketBytes: 32 * KIB },
  samples: { buckets: 16, bucketBytes: 64 * KIB },
  problems: { buckets: 32, bucketBytes: 64 * KIB },
  lines: { buckets: 32, bucketBytes: 64 * KIB },
  processes: { buckets: 4, bucketBytes: 32 * KIB },
} as const
export type Shelf = keyof typeof SHELVES

export const ENTRY_BYTES_MAX = 16 * KIB
/** With the pause between two sweeps, the id of an erased job stays for less than seven days. */
export const KEPT_SECONDS = 6 * 86_400
export const EMPTY_BUCKET: Bucket = { sections: [] }
/** This covers the members of a bucket or a section, other than its source and its entries. */
const FRAME_BYTES = 100

const sizes = new WeakMap<object, number>()

/** Adds one bucket to another, and drops what has expired or does not fit. */
export function mergedBucket(shelf: Shelf, older: Bucket, newer: Bucket, now: number): Bucket {
  const all = [...older.sections, ...newer.sections]
  const sections = [...Map.groupBy(all, ({ source }) => source.instance_id).values()].map(
    (same) => {
      const entries = new Map(same.flatMap((one) => one.entries).map((one) => [one.no, one]))
      return {
        source: (same[0] as Section).source,
        saved_until: Math.max(...same.map((one) => one.saved_until)),
        dropped_until: latest(same.map((one) => one.dropped_until)),
        entries: [...entries.values()].filter(({ expires }) => expires > now),
      }
    },
  )
  const dropped = surplus(sections, SHELVES[shelf].bucketBytes)
  const fitted = sections.map(({ dropped_until, entries, ...section }) => ({
    ...section,
    dropped_until: latest([dropped_until, ...entries.filter((one) => dropped.has(one)).map(atOf)]),
    entries: entries.filter((one) => !dropped.has(one)),
  }))
  const emptied = fitted.filter(({ entries }) => entries.length === 0)
  return {
    sections: fitted.filter(({ entries }) => entries.length > 0),
    dropped_until: latest([older, newer, ...emptied].map((one) => one.dropped_until)),
  }
}

/** Returns the change that adds a write to the stored text of its bucket. */
export function adding({ bucket, shelf }: BucketWrite, now: number) {
  return (text: string | undefined): string =>
    JSON.stringify(mergedBucket(shelf, bucketIn(text), bucket, now))
}

/** A damaged bucket counts as empty, and the next write replaces it. */
export function bucketIn(text: string | undefined): Bucket {
  try {
    const bucket: Bucket = text === undefined ? EMPTY_BUCKET : JSON.parse(text)
    const isIntact = ({ entries, source }: Section): boolean =>
      typeof source.instance_id === 'string' && entries.every(({ at }) => Number.isFinite(at))
    return bucket.sections.every(isIntact) ? bucket : EMPTY_BUCKET
  } catch {
    return EMPTY_BUCKET
  }
}

export function namespaceOf(shelf: Shelf): string {
  return `evidence.${shelf}`
}

export function bucketKey(shelf: Shelf, text: string): string {
  return String(Number.parseInt(shortDigest(text), 16) % SHELVES[shelf].buckets)
}

export function shortDigest(text: string): string {
  return hash('sha256', text).slice(0, 8)
}

/** The value must not change afterwards. */
export function jsonBytes(value: object): number {
  const bytes = sizes.get(value) ?? Buffer.byteLength(JSON.stringify(value)) + 1
  sizes.set(value, bytes)
  return bytes
}

export function latest(times: readonly (number | undefined)[]): number | undefined {
  return times.reduce((a = 0, b = 0) => Math.max(a, b), 0) || undefined
}

/** Chooses entries of the largest groups, then of the largest topics, and then the oldest. */
function surplus(sections: readonly Section[], bytesMax: number): Set<Entry> {
  const owners = new Map(sections.flatMap((one) => one.entries.map((entry) => [entry, one.source])))
  const left = [...owners.keys()].sort((a, b) => a.at - b.at || a.no - b.no)
  const counts = new Map<string | Source, number>()
  const countOf = (key: string | Source): number => counts.get(key) ?? 0
  let bytes = FRAME_BYTES
  function count(entry: Entry, step: 1 | -1): void {
    const source = owners.get(entry) as Source
    const isAlone = countOf(source) === (step === 1 ? 0 : 1)
    bytes += step * (jsonBytes(entry) + (isAlone ? FRAME_BYTES + jsonBytes(source) : 0))
    for (const key of [source, entry.topic, entry.group]) counts.set(key, countOf(key) + step)
  }
  for (const entry of left) count(entry, 1)
  const dropped = new Set<Entry>()
  while (bytes > bytesMax) {
    const entry = left.reduce((a, b) =>
      (countOf(b.group) - countOf(a.group) || countOf(b.topic) - countOf(a.topic)) > 0 ? b : a,
    )
    left.splice(left.indexOf(entry), 1)
    count(entry, -1)
    dropped.add(entry)
  }
  return dropped
}

function atOf({ at }: Entry): number {
  return at
}
