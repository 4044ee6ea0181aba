/**
 * Remembers where the live messages of each queue are, so that statements do not walk over the
 * index entries of messages that were handled long ago. While a report or `pg_dump` holds a
 * snapshot, vacuum removes none of those. See "Postgres Job Queues & Failure By MVCC",
 * https://brandur.org/postgres-queues.
 *
 * A gap must stay free of ready messages until the next survey. A message can become ready in three
 * ways, and a survey allows for each of them:
 *
 * - Its delivery ends. Messages in flight count as live.
 * - Its delay ends. Messages that are due within {@link AHEAD_SECONDS} count as live, and the
 *   cursors are dropped before they are that old.
 * - Its transaction commits late. Gaps end at the last id that was drawn before all transactions
 *   that are still writing began.
 *
 * Each survey also audits a slice of all ids, which finds rows that were changed by hand. The
 * cursors belong to one node, so they ask nothing of other nodes.
 */

import type { Cancel } from '../../../core/base/index.ts'
import type { PollWatches } from '../../../core/storage/postgres/poll-watches.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { gapsOf, type IdRange, NO_END, type Span, type Survey, spansAround } from './gaps.ts'
import {
  type Bounds,
  isProbeOutdated,
  type Probe,
  probeWriters,
  type Surveyed,
  surveyQueues,
} from './statements/spans.ts'

export interface CursorLimits {
  /** The narrowest gap that is worth skipping. */
  readonly gapIds: number
  /** The number of ready messages that a survey reads from each span. */
  readonly perSpan: number
  readonly auditIdsMin: number
  /** The interval between surveys while few messages are added. */
  readonly quietMs: number
}

const LIMITS: CursorLimits = { gapIds: 256, perSpan: 1_000, auditIdsMin: 1_000, quietMs: 2_000 }
const AHEAD_SECONDS = 30
const AGE_MS_MAX = 20_000
/** A deadline counts from the start of its transaction, which may idle for 5 s before it writes. */
const SLACK_SECONDS = 6
/** While the poll shows that little has changed, probes are this far apart. */
const IDLE_PROBE_SECONDS = 8
/** The audit covers all ids in at most this many quiet intervals. */
const AUDIT_SLICES = 200
const EVERYWHERE = '[{}]'

interface Known extends Bounds {
  readonly wakeFloor: number | null
  readonly gaps: ReadonlyMap<number, readonly IdRange[]>
  readonly spansOfQueue: ReadonlyMap<number, string>
  /** When the survey began, by `performance.now()` and by `Date.now()`. */
  readonly sinceMs: number
  readonly sinceWallMs: number
}

const NOTHING: Known = {
  spans: '{}',
  dueFloor: null,
  wakeFloor: null,
  gaps: new Map(),
  spansOfQueue: new Map(),
  sinceMs: Number.NEGATIVE_INFINITY,
  sinceWallMs: Number.NEGATIVE_INFINITY,
}

export class Cursors {
  readonly #query: Query
  readonly #cluster: string
  readonly #limits: CursorLimits
  #known = NOTHING
  #latest: Probe | undefined
  /** The oldest probe of which some writers may still be open. */
  #pending: Probe | undefined
  /** The newest probe of which all writers have ended. */
  #settled: Probe | undefined
  #auditId = 0
  /** The time by which idleness has put off the next survey. The audit makes up for it. */
  #putOffMs = 0
  #quietUntilMs = Number.NEGATIVE_INFINITY
  /** Counts the calls of {@link forget}, so that a survey which began before one is discarded. */
  #generation = 0

  constructor(query: Query, cluster: string, limits = LIMITS) {
    this.#query = query
    this.#cluster = cluster
    this.#limits = limits
  }

  get bounds(): Pick<Known, 'dueFloor' | 'spans' | 'wakeFloor'> {
    const { dueFloor, spans, wakeFloor } = this.#current
    return { dueFloor, spans, wakeFloor }
  }

  /** Returns the spans of one queue as JSON text. */
  spansOf(queue: number): string {
    return this.#current.spansOfQueue.get(queue) ?? EVERYWHERE
  }

  /** Makes statements read everything again, because the database may have gone back in time. */
  forget(): void {
    this.#generation++
    this.#known = NOTHING
    this.#latest = this.#pending = this.#settled = undefined
    this.#quietUntilMs = Number.NEGATIVE_INFINITY
  }

  /** Prolongs each quiet interval for as long as the poll shows that a survey would gain little. */
  slowDownWhileIdle(watches: PollWatches, isBusy: () => boolean): Cancel {
    const { gapIds: ids, quietMs } = this.#limits
    const ask = (query: Query) =>
      isProbeOutdated(query, { ...this.#latest, ids, seconds: IDLE_PROBE_SECONDS })
    return watches.add(quietMs, { kind: 'flag', ask }, (isDue) => {
      const nowMs = performance.now()
      if (isDue || isBusy() || nowMs >= this.#quietUntilMs) return
      this.#putOffMs += nowMs + quietMs - this.#quietUntilMs
      this.#quietUntilMs = nowMs + quietMs
    })
  }

  /** Moves the cursors past the messages that have left. Calls must not overlap. */
  async advance(): Promise<void> {
    if (performance.now() < this.#quietUntilMs) return
    try {
      await this.#probe()
      if (this.#settled !== undefined) await this.#survey(this.#settled)
    } catch (error) {
      this.forget()
      throw error
    }
  }

  /** The monotonic clock stops while the machine is suspended, so both clocks are checked. */
  get #current(): Known {
    const { sinceMs, sinceWallMs } = this.#known
    const ageMs = Math.max(performance.now() - sinceMs, Date.now() - sinceWallMs)
    return ageMs < AGE_MS_MAX ? this.#known : NOTHING
  }

  async #probe(): Promise<void> {
    const { gapIds, quietMs } = this.#limits
    const [probe] = (await probeWriters(this.#query, { idsMin: gapIds })) as [Probe]
    const latest = this.#latest ?? probe
    const wentBack = probe.lastId < latest.lastId || probe.now < latest.now
    // If the server's clock jumps ahead, delays end that no survey has seen coming.
    const wentAhead = probe.now - latest.now >= AGE_MS_MAX / 1000
    if (wentBack || wentAhead || probe.epoch !== latest.epoch) this.forget()
    this.#latest = probe
    if (probe.lastId - latest.lastId < gapIds) this.#quietUntilMs = performance.now() + quietMs
    if (probe.lastId < gapIds) return
    if (probe.writers === '') this.#settled = probe
    else if (this.#pending !== undefined && mayBeOpen(this.#pending, probe)) return
    else this.#settled = this.#pending ?? this.#settled
    this.#pending = probe
  }

  async #survey(settled: Probe): Promise<void> {
    const { auditIdsMin, gapIds, perSpan } = this.#limits
    const [generation, sinceMs, sinceWallMs] = [this.#generation, performance.now(), Date.now()]
    const before = this.#current
    const auditFromId = this.#auditId > settled.lastId ? 0 : this.#auditId
    const slices = 1 + Math.ceil(Math.min(AGE_MS_MAX, this.#putOffMs) / LIMITS.quietMs)
    this.#putOffMs = 0
    this.#auditId =
      auditFromId + slices * Math.max(auditIdsMin, Math.ceil(settled.lastId / AUDIT_SLICES))
    const found = await surveyQueues(this.#query, {
      cluster: this.#cluster,
      spans: before.spans,
      dueFloor: before.dueFloor,
      wakeFloor: auditFromId === 0 ? null : before.wakeFloor,
      blockIds: gapIds,
      perSpan,
      aheadSeconds: AHEAD_SECONDS,
      auditFromId,
      auditToId: this.#auditId,
    })
    // The survey has searched within the earlier cursors, which may have expired while it waited.
    if (generation !== this.#generation || this.#current !== before) return
    const gaps = new Map(
      found.map((one) => {
        const survey = surveyIn(one, gapIds, settled.lastId + 1)
        return [one.queue, gapsOf(survey, before.gaps.get(one.queue) ?? [], gapIds)]
      }),
    )
    const spans = [...gaps].map(([queue, ofQueue]) => [queue, spansAround(ofQueue)] as const)
    const floor = (times: readonly (number | null)[]): number =>
      times.reduce<number>((a, b) => Math.min(a, b ?? a), settled.now) - SLACK_SECONDS
    this.#known = {
      spans: JSON.stringify(Object.fromEntries(spans)),
      dueFloor: found.length === 0 ? null : floor(found.map(({ firstDue }) => firstDue)),
      wakeFloor: found.length === 0 ? null : floor(found.map(({ firstWake }) => firstWake)),
      gaps,
      spansOfQueue: new Map(spans.map(([queue, ofQueue]) => [queue, JSON.stringify(ofQueue)])),
      sinceMs,
      sinceWallMs,
    }
    // A backlog may be draining although nothing is added.
    const hasMoved = ([queue, ofQueue]: [number, IdRange[]]): boolean =>
      idsIn(ofQueue) - idsIn(before.gaps.get(queue) ?? []) > gapIds
    if ([...gaps].some(hasMoved)) this.#quietUntilMs = Number.NEGATIVE_INFINITY
  }
}

/** Tells whether a transaction that was writing at the earlier probe may still be open. */
function mayBeOpen(earlier: Probe, later: Probe): boolean {
  if (earlier.writers === '') return false
  const open = new Set(later.writers.split(' '))
  return open.has('prepared') || earlier.writers.split(' ').some((writer) => open.has(writer))
}

function idsIn(ranges: readonly IdRange[]): number {
  return ranges.reduce((sum, { fromId, toId }) => sum + toId - fromId, 0)
}

function surveyIn({ blocks, stops }: Surveyed, blockIds: number, unsettledId: number): Survey {
  const occupied = (JSON.parse(blocks) as [number, number][]).map(([rank, block]) => ({
    rank,
    fromId: block * blockIds,
    toId: (block + 1) * blockIds,
  }))
  const unread: Survey['unread'][number][] = []
  for (const [span, rank, id] of JSON.parse(stops) as [Span, number, number][]) {
    occupied.push({ rank, fromId: id, toId: span.rank === undefined ? NO_END : span.toId })
    if (span.rank === undefined) unread.push({ ...span, below: rank })
  }
  return { occupied, unread, unsettledId }
}
