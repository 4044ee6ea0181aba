/**
 * Decides which spans and log lines of this process are stored, and collects them in small batches.
 * Work only adds a reference to a list here, and never waits for the storage.
 */
import { type Cancel, type Env, TokenBucket } from '../../../core/base/index.ts'
import { errorFingerprint, isSlow, type TraceExamples } from '../../../core/telemetry/index.ts'
import type { KeptSpan, LogLine } from '../../../core/wire/index.ts'
import type { BucketWriter } from './bucket-writer.ts'
import {
  bucketKey,
  type Entry,
  KEPT_SECONDS,
  type Shelf,
  type Source,
  shortDigest,
} from './buckets.ts'
import { isStoredLine, storedLine, storedSpans, withoutJobIds } from './stored-forms.ts'

export interface EvidenceRecorderDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly source: Source
  readonly examples: Pick<TraceExamples, 'shown' | 'usual'>
  readonly writer: Pick<BucketWriter, 'add'>
  /** These two are for a source with many recorders. It gets no entry on the shelf of processes. */
  readonly budgets?: Map<string, TokenBucket> | undefined
  readonly firstNo?: number | undefined
}

interface Item extends Pick<Entry, 'at' | 'group' | 'topic'> {
  readonly shelf: Shelf
  /** Items with the same text here share a bucket. The default is that of the process. */
  readonly home?: string | undefined
  content(): Partial<Entry>
}

const BATCH_MS = 100
const LOSS_MS = 1_000
const BATCH_ITEMS_MAX = 500
const GROUPS_MAX = 2_000
/** Each group has its own budget, so a flood costs little and leaves room for the others. */
const RATES = {
  failure: { ratePerSecond: 1, burst: 20 },
  line: { ratePerSecond: 2, burst: 50 },
  part: { ratePerSecond: 1 / 60, burst: 10 },
  good: { ratePerSecond: 1 / 300, burst: 1 },
}
const BARE_STATUS = /^HTTP \d+$/
const PATTERN_CHARACTERS = 80

export class EvidenceRecorder {
  readonly #deps: EvidenceRecorderDeps
  readonly #budgets: Map<string, TokenBucket>
  /** The group of the latest stored failure of each trace, in whose bucket its parts belong. */
  readonly #failedTraces = new Map<string, string>()
  readonly #taken = new WeakSet<KeptSpan>()
  /** The time of the latest refused item of each shelf, until a batch has recorded it. */
  readonly #refusedUntil = new Map<Shelf, number>()
  #batch: Item[] = []
  #cancelBatch: Cancel | undefined
  #batchDueMs = 0
  #count: number

  constructor(deps: EvidenceRecorderDeps) {
    this.#deps = deps
    this.#budgets = deps.budgets ?? new Map()
    this.#count = deps.firstNo ?? 0
  }

  /**
   * @param errorKind What the span's error has in common with its repetitions.
   * @param isWhole Whether the span belongs to a trace that is kept with all its parts.
   */
  addSpan(span: KeptSpan, errorKind: string, isWhole: boolean): void {
    const { error, is_refused, ms, name, subject, trace } = span
    // Any stranger can cause a refusal, which matters only if the application has thrown.
    const isMereRefusal = is_refused && (subject.kind !== 'route' || BARE_STATUS.test(error))
    if (isMereRefusal || this.#taken.has(span)) return
    const { examples } = this.#deps
    const content = () => ({ spans: storedSpans([examples.shown(span)]) })
    const item = { topic: name, at: span.at + ms / 1000, content }
    const home = error === '' ? this.#failedTraces.get(trace) : `${name}\n${errorKind}`
    const isTelling = isWhole || span.is_abandoned || isSlow(ms, examples.usual.of(subject))
    const isTaken =
      home === undefined
        ? this.#offer({ ...item, shelf: 'samples', group: name }, isTelling ? 'part' : 'good')
        : this.#offer({ ...item, shelf: 'failures', home, group: `${home}\n${name}` }, 'failure')
    if (!isTaken) return
    this.#taken.add(span)
    if (home === undefined || error === '') return
    if (this.#failedTraces.size >= GROUPS_MAX) this.#failedTraces.clear()
    this.#failedTraces.set(trace, home)
  }

  addLine(line: LogLine): void {
    if (!isStoredLine(line)) return
    const { error = '', level, message, scope, timestamp: at } = line
    const topic = `${level} ${scope}`
    const patterns = [message, error].map((text) =>
      errorFingerprint(text.slice(0, PATTERN_CHARACTERS)),
    )
    const content = () => ({ line: storedLine(line) })
    this.#offer({ shelf: 'lines', topic, group: [topic, ...patterns].join(), at, content }, 'line')
  }

  /** Stores this node's part of a trace that a problem names. */
  addProblemTrace(traceId: string, spans: readonly KeptSpan[], expires: number): void {
    const { env, examples } = this.#deps
    const shown = spans.map((span) => withoutJobIds(examples.shown(span)))
    // A negative number that depends on the trace lets a renewal replace the earlier entry.
    const no = -Number.parseInt(shortDigest(traceId), 16)
    const content = () => ({ no, expires, spans: storedSpans(shown) })
    const names = { home: traceId, topic: '', group: traceId }
    this.#push({ shelf: 'problems', ...names, at: env.clock.wall(), content })
  }

  /** Notes that the process has stored everything, unless it has never stored anything. */
  addStop(): void {
    if (this.#count > 0) this.#push(this.#lifeItem({ has_stopped: true }))
  }

  /** Hands the present batch to the writer. */
  flush(): void {
    const { source, writer } = this.#deps
    this.#cancelBatch?.()
    this.#cancelBatch = undefined
    const items = this.#batch
    this.#batch = []
    // Lines and spans are read apart, and the reader of each must learn of the process.
    if (items.length > 0 && this.#count === 0) items.push(this.#lifeItem({}))
    const writes = items.map((item) => {
      const { home = source.instance_id, shelf } = item
      const dropped_until = this.#refusedUntil.get(shelf)
      this.#refusedUntil.delete(shelf)
      const section = { source, saved_until: 0, dropped_until, entries: [this.#entryOf(item)] }
      return { shelf, key: bucketKey(shelf, home), bucket: { sections: [section] } }
    })
    const byBucket = Map.groupBy(writes, ({ key, shelf }) => `${shelf} ${key}`)
    writer.add(
      Array.from(byBucket.values(), (some) => ({
        ...(some[0] as (typeof writes)[0]),
        bucket: { sections: some.flatMap(({ bucket }) => bucket.sections) },
      })),
    )
  }

  /** Returns whether the budget of the item's group has admitted it. */
  #offer(item: Item, rate: keyof typeof RATES): boolean {
    const { group, shelf } = item
    const key = `${rate} ${group}`
    if (this.#budgets.size >= GROUPS_MAX && !this.#budgets.has(key)) this.#budgets.clear()
    const budget = this.#budgets.get(key) ?? new TokenBucket(this.#deps.env.clock, RATES[rate])
    this.#budgets.set(key, budget)
    const isAdmitted = this.#batch.length < BATCH_ITEMS_MAX && budget.tryTake()
    if (isAdmitted) this.#push(item)
    else if (shelf !== 'samples') this.#refuse(item)
    return isAdmitted
  }

  /** An empty entry makes sure that a batch carries the note of the loss to the storage. */
  #refuse({ at, home, shelf }: Item): void {
    if (!this.#refusedUntil.has(shelf))
      this.#push({ shelf, home, topic: '', group: 'loss', at, content: () => ({ no: 0 }) }, LOSS_MS)
    this.#refusedUntil.set(shelf, at)
  }

  #push(item: Item, delayMs = BATCH_MS): void {
    this.#batch.push(item)
    const { clock, timers } = this.#deps.env
    const dueMs = clock.monotonic() + delayMs
    if (this.#cancelBatch !== undefined && this.#batchDueMs <= dueMs) return
    this.#cancelBatch?.()
    this.#batchDueMs = dueMs
    this.#cancelBatch = timers.after(delayMs, () => this.flush())
  }

  #lifeItem(content: Partial<Entry>): Item {
    const { env, source } = this.#deps
    const names = { topic: '', group: source.name }
    return { shelf: 'processes', ...names, at: env.clock.wall(), content: () => content }
  }

  #entryOf({ at, content, group, topic }: Item): Entry {
    const digests = { topic: shortDigest(topic), group: shortDigest(`${topic}\n${group}`) }
    return { no: ++this.#count, ...digests, at, expires: at + KEPT_SECONDS, ...content() }
  }
}
