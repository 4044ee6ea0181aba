/** Puts together what each process has stored, and says what that lacks. */
import type { KeptSpan, LogLine, MissingEvidence } from '../../../core/wire/index.ts'
import { type Bucket, KEPT_SECONDS, latest, type Shelf, type Source } from './buckets.ts'
import { isOfJob, maskedId } from './stored-forms.ts'

export type EvidenceKind = 'traces' | 'lines'

/** A process whose evidence comes from the storage. */
export interface EarlierProcess extends Pick<Source, 'instance_id' | 'name' | 'node_id'> {
  readonly missing: readonly MissingEvidence[]
}

export interface ProcessContents {
  readonly source: Source
  readonly process: EarlierProcess
  readonly spans: readonly KeptSpan[]
  /** The oldest comes first. */
  readonly lines: readonly LogLine[]
}

/** The first shelf of each kind should be complete, and the others have only samples. */
export const SHELVES_OF: Readonly<Record<EvidenceKind, readonly Shelf[]>> = {
  traces: ['failures', 'samples', 'problems', 'processes'],
  lines: ['lines', 'processes'],
}

/**
 * @param shelves The buckets of {@link SHELVES_OF}, in that order.
 * @param endOf Returns the latest time at which a process may have run.
 */
export function contentsOf(
  what: EvidenceKind,
  shelves: readonly (readonly Bucket[])[],
  now: number,
  endOf: (source: Source) => number,
): ProcessContents[] {
  const [main = []] = shelves
  const counted = new Set(main.flatMap(({ sections }) => sections))
  const all = shelves.flat().flatMap(({ sections }) => sections)
  const unownedUntil = latest(main.map((one) => one.dropped_until)) ?? 0
  return [...Map.groupBy(all, ({ source }) => source.instance_id).values()].flatMap((sections) => {
    const entries = sections.flatMap((one) => one.entries).filter(({ expires }) => expires > now)
    const source = sections[0]?.source
    if (source === undefined || entries.length === 0) return []
    const { instance_id, name, node_id, since } = source
    const savedUntil = Math.max(since, ...sections.map((one) => one.saved_until))
    // The note of a stop expires before the traces of problems do. By then, all else is dropped.
    const hasStopped =
      source.is_worker || entries.some((one) => one.has_stopped) || savedUntil < now - KEPT_SECONDS
    const end = hasStopped ? savedUntil : Math.max(savedUntil, endOf(source))
    const own = sections.map((one) => (counted.has(one) ? one.dropped_until : undefined))
    const droppedUntil = Math.min(end, latest([...own, unownedUntil, now - KEPT_SECONDS]) ?? 0)
    const lack = { node_id, node: name, what }
    const missing = [
      ...(droppedUntil >= since ? [{ ...lack, reason: 'dropped', until: droppedUntil }] : []),
      ...(hasStopped ? [] : [{ ...lack, reason: 'unsaved', since: savedUntil, until: end }]),
    ]
    return {
      source,
      process: { instance_id, node_id, name, missing },
      spans: withoutCopies(entries.flatMap(({ spans }) => spans ?? [])),
      lines: entries.toSorted((a, b) => a.no - b.no).flatMap(({ line }) => line ?? []),
    }
  })
}

/** Whether a lack concerns this time, in Unix seconds. */
export function isMissingIn(
  { since = 0, until = Number.POSITIVE_INFINITY }: MissingEvidence,
  range: { readonly since: number; readonly until: number },
): boolean {
  return until >= range.since && since <= range.until
}

/** A trace that a problem names may be on two shelves. The first has the ids of its jobs. */
function withoutCopies(spans: readonly KeptSpan[]): KeptSpan[] {
  const keyOf = ({ at, ms, name }: KeptSpan, id: string): string => [id, name, at, ms].join()
  const known = new Set<string>()
  return spans.filter((span) => {
    if (known.has(keyOf(span, span.id))) return false
    known.add(keyOf(span, span.id))
    if (isOfJob(span)) known.add(keyOf(span, maskedId(span.id)))
    return true
  })
}
