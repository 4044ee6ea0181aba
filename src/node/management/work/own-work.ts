/**
 * What this node remembers of its measurements and changes, and its answers to other nodes about
 * them.
 *
 * A node without durable storage hands its history to another node when it stops. Otherwise a
 * rolling deploy would erase the very numbers that the new version has to be compared with.
 */

import { BoundedQueue, type Cancel, type Env } from '../../../core/base/index.ts'
import { erasedPacked, type StateStorage } from '../../../core/storage/index.ts'
import {
  type ErasedErrors,
  WORK_INTERVAL_SECONDS,
  type WorkTable,
} from '../../../core/telemetry/index.ts'
import type { Durations, WorkChange, WorkInterval, WorkRow } from '../../../core/wire/index.ts'
import { WAIT_FOR_TIMER } from '../../../core/wire/index.ts'
import { withoutPayloads } from '../../../observe/diagnosis/index.ts'
import { callersIn } from './caller-rows.ts'
import type { CaseQuery, CaseReport } from './case-reports.ts'
import { HistoryArchive } from './history-archive.ts'
import { type Encoding, unpackRows } from './packed-rows.ts'
import { CHANGES_KEPT_SECONDS, CHANGES_MAX, StoredHistory } from './stored-history.ts'
import { alignedRange, floorTo, type Period, WorkHistory } from './work-history.ts'
import { inBatches, type SeriesQuery, stepsOf, totalsOf, type WorkQuery } from './work-query.ts'
import { WorkTotals } from './work-totals.ts'

/** The histories of nodes that have stopped, the most recently stopped first. */
export interface HistoryHandover {
  readonly histories: readonly (readonly Period[])[]
  readonly changes: readonly WorkChange[]
}

export type WorkAnswers = OwnWork['answers']

/** The size of a handover, and of all that a node keeps for others. */
const INHERITED_CHARACTERS_MAX = 1_500_000
const INHERITED_HISTORIES_MAX = 100
export const HANDED_CHANGES_MAX = 200
/** Whether a case is slow is judged by this much time before it. */
const BASELINE_SECONDS = 3_600
/** These changes tell what operators did, which stays within the cluster like the audit log. */
const PRIVATE_CHANGES: ReadonlySet<string> = new Set(['action', 'setting'])
/** Even an idle node has rows of these kinds. */
const BACKGROUND_KINDS: ReadonlySet<string> = new Set(['storage', 'database', 'resource'])

export function isPrivateChange({ kind }: { readonly kind: string }): boolean {
  return PRIVATE_CHANGES.has(kind)
}

export class OwnWork {
  readonly totals = new WorkTotals()
  /** Only one of the replicas that share a database opens it. */
  readonly archive: HistoryArchive
  readonly #env: Env
  readonly #table: WorkTable
  readonly #clusterId: string
  readonly #startedAt: number
  readonly #history: WorkHistory
  readonly #idle = new WeakSet<Period>()
  #changes = new BoundedQueue<WorkChange>(CHANGES_MAX)
  #inherited: readonly WorkHistory[] = []
  #stored: StoredHistory | undefined
  #latest: WorkInterval | undefined
  #stops: readonly Cancel[] = []
  /** The start of this node, if it names its release. */
  #start: WorkChange | undefined

  /** The questions that nodes ask each other, by name. */
  readonly answers = {
    workTotals: async (query: WorkQuery) => ({
      knownSince: this.#knownSince(),
      service: this.service,
      rows: await totalsOf(this.#cover(query.since, query.until), query),
      ...(query.withServed === true && { served: this.#table.served() }),
    }),
    workSteps: async (query: SeriesQuery) => ({
      knownSince: this.#knownSince(),
      steps: await stepsOf(this.#cover(query.since, query.until, query.step), query),
    }),
    workIntervals: ({ since, until }: { since: number; until: number }) =>
      this.#cover(since, until, WORK_INTERVAL_SECONDS),
    workChanges: (
      range: { since: number; until: number; withStops?: boolean },
      askingCluster?: string,
    ) =>
      [...this.archive.changes, ...this.#changes]
        .filter(({ at }) => at >= range.since && at <= range.until)
        .filter(({ kind }) => kind !== 'stop' || range.withStops === true)
        .filter(({ at }) => at > this.#env.clock.wall() - CHANGES_KEPT_SECONDS)
        .filter((change) => askingCluster === this.#clusterId || !isPrivateChange(change)),
    workCases: async (query: CaseQuery, askingCluster?: string): Promise<CaseReport> => {
      const { service = this.service } = query
      if (service !== this.service) return { sentAt: this.#env.clock.wall(), samples: [] }
      const until = query.since - WORK_INTERVAL_SECONDS
      const durations = query.symptom !== 'failed' && {
        before: await this.#durationsOf({ ...query, since: until - BASELINE_SECONDS, until }),
        during: await this.#durationsOf(query),
      }
      const all = this.#table.cases.of(query, query.refusedWith)
      const samples = askingCluster === this.#clusterId ? all : withoutPayloads(all)
      return { sentAt: this.#env.clock.wall(), samples, ...durations }
    },
    workResources: () => this.#table.resources(),
    inheritWork: (handover: HistoryHandover, askingCluster?: string) =>
      askingCluster === this.#clusterId && this.#inherit(handover),
  }

  constructor(env: Env, table: WorkTable, clusterId: string, encoding?: Encoding) {
    this.#history = new WorkHistory((period) => this.#store(period), encoding)
    this.archive = new HistoryArchive(env)
    this.#env = env
    this.#table = table
    this.#clusterId = clusterId
    this.#startedAt = env.clock.wall()
  }

  get service(): string | undefined {
    return this.#table.service
  }

  get release(): string | undefined {
    return this.#start?.labels.release
  }

  /** The interval that ended last. */
  get latest(): WorkInterval | undefined {
    return this.#latest
  }

  /** Returns who called a function in the last hour. The latest minutes have the finest steps. */
  callersOf(fun: string): ReturnType<typeof callersIn> {
    const now = this.#env.clock.wall()
    const border = floorTo(now - 120, 60)
    const earlier = this.#cover(now - 3_600, border, 60)
    return callersIn([...earlier, ...this.#cover(border, now, WORK_INTERVAL_SECONDS)], fun)
  }

  /** Rejects with `StorageError` if the stored history cannot be read. */
  async start(
    storage: Pick<StateStorage, 'cluster' | 'isDurable' | 'keys'> | undefined,
  ): Promise<void> {
    // The history of a replica moves to the archive of its cluster when the replica has ended.
    if (storage?.isDurable === true || storage?.cluster !== undefined) {
      this.#stored = new StoredHistory(this.#env, storage.keys)
      const { changes, periods } = await this.#stored.read()
      for (const period of periods) this.#history.restore(period)
      for (const change of changes) this.#changes.push(change)
    }
    this.#stops = [
      this.#table.onInterval((interval) => {
        this.#latest = interval
        this.totals.add(interval.rows)
        this.#history.add({ ...interval, rows: interval.rows.map(withReadings) })
        if (interval.start % 3_600 === 0)
          for (const history of this.#inherited) history.forgetOld(interval.start)
      }),
      this.#table.onChange((change) => {
        if (isNodeStart(change) && change.labels.release !== undefined) this.#start = change
        this.#keep(change)
      }),
    ]
  }

  stop(): void {
    for (const stop of this.#stops) stop()
  }

  /**
   * Adds the running interval, so that a deploy leaves no dip in the charts. A node that has no
   * history yet keeps nothing, and so stops without delay. The stop itself is noted, so that
   * the check of a release does not take it for a crash.
   */
  finish(): void {
    if (this.#history.oldest !== undefined) this.#history.add(this.#table.takeUnfinished())
    if (this.#start === undefined) return
    const { at: startedAt, labels } = this.#start
    const summary = `${labels.node} shut down cleanly`
    this.#keep({ at: this.#env.clock.wall(), kind: 'stop', summary, labels, startedAt })
  }

  /** Returns the periods of all histories that this node has. */
  periods(): Period[] {
    return this.#histories().flatMap((history) => history.periods())
  }

  /** It changes only the memory. Each period is changed in place, whoever else holds it. */
  async eraseErrors(erased: ErasedErrors): Promise<void> {
    erased.eraseIn(this.#latest)
    const erase = (one: Period) => Object.assign(one, { packed: erasedPacked(one.packed, erased) })
    // A period that is rolled up meanwhile may have been made from some that were still whole.
    const done = new WeakSet<Period>()
    for (
      let left = this.periods();
      left.length > 0;
      left = this.periods().filter((one) => !done.has(one))
    )
      await inBatches(left, (batch) => batch.map((one) => done.add(erase(one))))
  }

  /** Forgets this node's measurements and changes, because the archive has them. */
  forgetOwn(): void {
    this.#history.clear()
    this.#changes = new BoundedQueue(CHANGES_MAX)
  }

  /** Returns what would be lost when this node stops, or undefined if nothing would. */
  handover(): HistoryHandover | undefined {
    const own = this.#stored === undefined ? [this.#history] : []
    const histories = fitting(
      [...own, ...this.#inherited].map((history) =>
        history.periods().filter((period) => !this.#idle.has(period)),
      ),
    )
    if (histories.length === 0) return undefined
    const changes = this.#stored === undefined ? [...this.#changes].slice(-HANDED_CHANGES_MAX) : []
    return { histories, changes }
  }

  #keep(change: WorkChange): void {
    this.#changes.push(change)
    this.#stored?.putChange(change)
  }

  #inherit({ changes, histories }: HistoryHandover): boolean {
    // A damaged period throws here, and not in each later query.
    for (const { packed } of histories.flat()) unpackRows(packed, 'call', '')
    const all = fitting([...histories, ...this.#inherited.map((history) => history.periods())])
    this.#inherited = all.map((periods) => {
      const history = new WorkHistory()
      for (const period of periods) history.restore(period)
      return history
    })
    for (const change of changes.slice(-HANDED_CHANGES_MAX)) this.#changes.push(change)
    return true
  }

  /**
   * A period in which the node only measured itself, and no work was held up, stays in memory.
   * Otherwise an idle node would never stop writing, and would always have something to hand over.
   */
  #store(period: Period): void {
    const isIdle = unpackRows(period.packed).every(({ cell, kind, labels }) =>
      cell.level === undefined
        ? BACKGROUND_KINDS.has(kind)
        : !cell.oldest_ms || labels.reason === WAIT_FOR_TIMER,
    )
    if (isIdle) this.#idle.add(period)
    else this.#stored?.putPeriod(period)
  }

  #histories(): WorkHistory[] {
    const { history = [], historyOfWorkers = [] } = this.archive
    return [this.#history, ...this.#inherited, history, historyOfWorkers].flat()
  }

  #cover(since: number, until: number, step?: number): Period[] {
    return this.#histories().flatMap((one) => one.cover(since, until, step))
  }

  async #durationsOf({ kind, name, ...range }: CaseQuery): Promise<Durations | undefined> {
    const { since, until } = alignedRange(range, this.#env.clock.wall())
    const query = { kind, name, since, until, all: true, routes: true, labels: [] }
    const rows = await totalsOf(this.#cover(since, until), query)
    return rows.find(({ labels: { operation = 'handle' } }) => operation === 'handle')?.cell.total
  }

  #knownSince(): number {
    const oldest = this.#histories().flatMap((history) => history.oldest ?? [])
    return Math.min(this.#startedAt, ...oldest)
  }
}

export function isNodeStart({ kind, labels: { program } }: WorkChange): boolean {
  return (kind === 'start' || kind === 'release') && program === undefined
}

/** Resources are shown as the average of a process, because a sum of heaps means nothing. */
function withReadings(row: WorkRow): WorkRow {
  const isAveraged = row.kind === 'resource' && row.cell.level !== undefined
  return isAveraged ? { ...row, cell: { ...row.cell, readings: 1 } } : row
}

/** Drops the periods that are oldest for their resolution until the histories fit their limits. */
function fitting(all: readonly (readonly Period[])[]): Period[][] {
  const histories = all.slice(0, INHERITED_HISTORIES_MAX)
  const periods = histories.flat()
  const latest = periods.reduce((max, { start }) => Math.max(max, start), 0)
  const age = ({ seconds, start }: Period): number => (latest - start) / seconds
  const kept = new Set<Period>()
  let room = INHERITED_CHARACTERS_MAX
  for (const period of periods.sort((a, b) => age(a) - age(b))) {
    room -= JSON.stringify(period).length
    if (room < 0) break
    kept.add(period)
  }
  return histories
    .map((history) => history.filter((period) => kept.has(period)))
    .filter((history) => history.length > 0)
}
