/** What nodes send to the judges of their work. The messages are checked when they arrive. */
import { factsOf } from '../../../core/telemetry/index.ts'
import {
  WORK_KINDS,
  type WorkChange,
  type WorkKind,
  type WorkRow,
} from '../../../core/wire/index.ts'
import type { SavedLedger, SavedWatch } from '../../../observe/diagnosis/index.ts'
import { type Entry, NOTHING, SERVED } from '../../../observe/diagnosis/index.ts'

/** One node's rows of one interval, for the subjects that the receiver owns. */
export interface RowBatch {
  readonly node_name: string
  readonly node_id: string
  /** The sender's clock, in Unix seconds. */
  readonly sent_at: number
  /** The digest of the judges that the sender has chosen. */
  readonly judges: number
  /** Empty if the sender's work has ended. It then sends nothing until there is more. */
  readonly rows: readonly WorkRow[]
  /** What the children of those subjects have done there. Absent if there are none. */
  readonly children?: readonly Entry[]
  readonly changes: readonly WorkChange[]
  /** Set if the sender's event loop was delayed, which slows all that it measures. */
  readonly is_busy?: boolean
  /**
   * The kinds of the servers in these rows, such as `Redis`, by address. The judge may use none.
   */
  readonly products?: Readonly<Record<string, string>>
}

/** Baselines for the next owner of their subjects. */
export interface BaselineHandover {
  /** The sender's clock, in Unix seconds. */
  readonly sent_at: number
  readonly watched_since: number
  readonly watches: readonly SavedWatch[]
  readonly changes: readonly WorkChange[]
}

/** A node sends each other cluster the callee's end of this many edges in an interval. */
export const FAR_ENDS_MAX = 1_000

const { flag, listOf, mapOf, number, optional, record, text, time } = factsOf
const wrongUnless = (isRight: boolean): string | undefined => (isRight ? undefined : '')
const amount = (value: unknown) => wrongUnless(Number.isFinite(value) && (value as number) >= 0)
const kind = (value: unknown) => wrongUnless(WORK_KINDS.includes(value as WorkKind))
/** A bucket's index determines the size of an array, so it is bounded. */
const BUCKET_MAX = 200
const bucket = (value: unknown) =>
  wrongUnless(
    Array.isArray(value) &&
      Number.isInteger(value[0]) &&
      value[0] >= 0 &&
      value[0] <= BUCKET_MAX &&
      amount(value[1]) === undefined,
  )
const durations = optional(record({ sum_ms: amount, buckets: listOf(bucket) }))
const labels = mapOf(text)
const ANSWER_KIND = /^[ -~]{1,100}$/
const ANSWER_KINDS_MAX = 100
const answerCounts = mapOf(record({ count: amount, tolerated: optional(amount) }))
/** The kind of an answer is quoted in findings. */
const answers = optional((value: unknown) => {
  const kinds = Object.keys(Object(value))
  const areBounded = kinds.length <= ANSWER_KINDS_MAX && kinds.every((one) => ANSWER_KIND.test(one))
  return answerCounts(value) ?? wrongUnless(areBounded)
})
/** So is the kind of a server. */
const product = (value: unknown) =>
  wrongUnless(typeof value === 'string' && /^\w{1,32}$/.test(value))
const cell = record({
  count: amount,
  failures: optional(amount),
  tolerated: optional(amount),
  repeats: optional(amount),
  errors: optional(mapOf(record({ count: amount, example: text }))),
  exceptions: optional(mapOf(record({ count: amount, example: text }))),
  answers,
  shapes: answers,
  wait: durations,
  in_threads: optional(amount),
  total: durations,
  own: durations,
  bytes: optional(amount),
  losses: optional(mapOf(amount)),
  ...Object.fromEntries(
    [
      'loads',
      'failed_seconds',
      'level',
      'limit',
      'oldest_ms',
      'amount',
      'megabytes',
      'age_ms',
      'turnover_ms',
      'fullness',
      'earlier_level',
      'key_level',
    ].map((field) => [field, optional(amount)]),
  ),
})
const change = record({
  at: time,
  kind: text,
  summary: text,
  subjects: optional(listOf(record({ kind: text, name: text }))),
  labels,
  section: optional(text),
  comparison: optional(text),
})
const intervals = listOf(record({ at: time, rows: listOf(record({ labels, cell })) }))
const flood = record({ label: text, value: text, count: amount })
const baselines = mapOf(listOf(amount))

// A child may be of a kind that only a later release knows.
const line = record({
  kind: text,
  name: text,
  operation: optional(text),
  part: optional(text),
  service: optional(text),
  via: optional(text),
})
const sums = record({
  ...Object.fromEntries(Object.keys(NOTHING).map((field) => [field, amount])),
  waitMs: optional(amount),
  repeats: optional(amount),
  abandoned: optional(amount),
  answers,
  shapes: answers,
})
const sheet = record({ seconds: amount, lines: listOf(record({ line, sums })) })
const ledger = record<SavedLedger>({
  intervals: amount,
  usual: sheet,
  latest: listOf(record({ at: time, sheet })),
  onsets: listOf(record({ since: time, before: sheet, lately: sheet })),
})

const entries = listOf(record({ of: text, line, sums, node: optional(text) }))

const batch = record<RowBatch>({
  node_name: text,
  node_id: text,
  sent_at: time,
  judges: number,
  rows: listOf(record({ kind, name: text, labels, cell })),
  children: optional(entries),
  is_busy: optional(flag),
  products: optional(mapOf(product)),
  changes: listOf(change),
})

const handover = record<BaselineHandover>({
  sent_at: time,
  watched_since: time,
  watches: listOf(
    record<SavedWatch>({
      series: record({
        kind,
        name: text,
        service: optional(text),
        operation: optional(text),
        reason: optional(text),
      }),
      intervals: amount,
      whole: baselines,
      values: listOf(record({ label: text, value: text, baselines: optional(baselines) })),
      episodes: listOf(
        record({
          symptom: text,
          since: time,
          foundAt: optional(time),
          earlyAt: optional(time),
          until: optional(time),
          change: optional(change),
          harmless: optional(listOf(text)),
          flood: optional(flood),
        }),
      ),
      accepted: listOf(text),
      recent: intervals,
      workers: optional(intervals),
      ledger: optional(ledger),
    }),
  ),
  changes: listOf(change),
})

export function isRowBatch(value: unknown): value is RowBatch {
  return batch(value) === undefined
}

/** Another cluster may add only the callee's end of edges to an account. */
export function areFarEnds(value: unknown): value is readonly Entry[] {
  if (!Array.isArray(value) || value.length > FAR_ENDS_MAX) return false
  return entries(value) === undefined && value.every(isFarEnd)
}

export function isFarEnd({ line, node }: Entry): boolean {
  return typeof node === 'string' || (line.operation === SERVED && !line.isChild)
}

export function isHandover(value: unknown): value is BaselineHandover {
  return handover(value) === undefined
}

/** Converts the times of changes from the sender's clock to the receiver's. */
export function changesAt(
  now: number,
  { changes, sent_at }: BaselineHandover | RowBatch,
): WorkChange[] {
  return changes.map((one) => ({ ...one, at: one.at + now - sent_at }))
}
