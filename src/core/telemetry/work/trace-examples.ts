/**
 * Keeps the spans from which the whole trace of a request can be put together, without any tracing
 * being configured.
 *
 * A span lists its nested steps by id, so a trace is found from the top down and calls carry no
 * trace id. All nodes keep their latest spans for a short while. When a request turns out to be the
 * slowest of its name, or fails, its spans are kept for longer, here and on the nodes it went to.
 *
 * The list of refused, failed and slow calls refers to the same spans.
 */
import {
  BoundedQueue,
  type Clock,
  copiedText,
  type ErrorForms,
  RecentSet,
  STEPS_MAX,
  TokenBucket,
  UNLISTED_MAX,
} from '../../base/index.ts'
import type { CallOutcomeKind, WorkSpan } from '../../wire/index.ts'
import { keptError, REDACTED } from '../errors/error-forms.ts'
import { NAME_CHARACTERS_MAX } from './names.ts'
import type { WorkMeter } from './work-meter.ts'

export interface ListedCall {
  readonly span: WorkSpan
  readonly caller: string
  readonly outcome: CallOutcomeKind
}

/** A call that takes this long is listed as slow, unless its function waits by design. */
export const SLOW_CALL_MS = 1_000
const LISTED_MAX = 1_000
const SLOW_COMMANDS_MAX = 100
const RECENT_MAX = 2_000
const KEPT_MAX = 2_000
const REFUSED_MAX = 500
/** A span takes as much memory as this many steps. A ring holds fewer spans if they have many. */
const STEPS_PER_SPAN = 4
/** Faster work is never an example of slowness. */
export const EXAMPLE_MS_MIN = 10
/** The next example of a name must be this much slower, or come later. */
const SLOWER_FACTOR = 1.25
const HALF_LIFE_MS = 60_000
const NAMES_MAX = 2_000
const KEEPING_RATE = { ratePerSecond: 2, burst: 20 }
const AWAITED_MS = 3_600_000
const ORDINARY_PER_SECOND_MAX = 500
const TRACE_SPANS_MAX = 200
const ERROR_CHARACTERS_MAX = 300

export class TraceExamples {
  /** Asks another node to keep a trace. It is set once the node has joined the fabric. */
  keepElsewhere: ((nodeId: string, ids: readonly string[]) => void) | undefined
  readonly #clock: Clock
  readonly #errors: ErrorForms
  readonly #recent = new SpanRing(RECENT_MAX)
  readonly #kept = new SpanRing(KEPT_MAX)
  readonly #refused = new SpanRing(REFUSED_MAX)
  readonly #listed = new BoundedQueue<ListedCall>(LISTED_MAX)
  readonly #slowCommands = new BoundedQueue<WorkSpan>(SLOW_COMMANDS_MAX)
  readonly #everKept = new WeakSet<WorkSpan>()
  /** The steps of kept traces that have no span yet, such as jobs that still wait. */
  readonly #awaited: RecentSet
  readonly #slowest = new Map<string, { readonly ms: number; readonly atMs: number }>()
  readonly #failures: TokenBucket
  readonly #slow: TokenBucket
  #secondEndsMs = Number.NEGATIVE_INFINITY
  #ordinaryCount = 0

  constructor(clock: Clock, errors = REDACTED) {
    this.#clock = clock
    this.#errors = errors
    this.#awaited = new RecentSet(clock, { keysMax: KEPT_MAX, windowMs: AWAITED_MS })
    this.#failures = new TokenBucket(clock, KEEPING_RATE)
    this.#slow = new TokenBucket(clock, KEEPING_RATE)
  }

  /**
   * Returns whether to add the span of work that was fast and succeeded. A busy node leaves most of
   * them out. A trace then still lists such a call, but not the calls that it made in turn.
   */
  takesOrdinary(nowMs: number): boolean {
    if (nowMs >= this.#secondEndsMs) {
      this.#secondEndsMs = nowMs + 1_000
      this.#ordinaryCount = 0
    }
    return ++this.#ordinaryCount <= ORDINARY_PER_SECOND_MAX
  }

  /** Returns whether the span's trace is kept as an example. */
  add(span: WorkSpan): boolean {
    this.#recent.push(span)
    const isAwaited = this.#awaited.has(span.id)
    // A failed part of this span has already used the budget for it.
    const isExample = (isAwaited && span.error !== '') || this.#isExample(span)
    if (isExample || isAwaited) this.keep([span.id])
    return isExample
  }

  /**
   * Like {@link add}, for work that has no span of its own, such as a request to a dependency. Its
   * example is the trace of the call or message that it belongs to, which may not have ended yet.
   */
  addPart(meter: WorkMeter, id: string, ms: number, error = ''): void {
    if (!this.#isExample({ name: meter.name, ms, error })) return
    const kept = copiedText(id, NAME_CHARACTERS_MAX)
    this.#awaited.add(kept)
    this.keep([kept])
    meter.example({ id: kept, ms, error })
  }

  /** Any stranger can cause refusals, so they cannot displace the traces of failures. */
  keepRefused(span: WorkSpan): void {
    this.#refused.push(span)
  }

  /** Returns the spans with these ids and all the spans below them that this node has. */
  find(ids: readonly string[]): WorkSpan[] {
    return this.#below(ids, [this.#kept, this.#recent, this.#refused]).map((span) =>
      shown(span, this.#errors),
    )
  }

  list(call: ListedCall): void {
    this.#listed.push(call)
  }

  /** Returns the latest calls that were refused, failed or were slow, newest first. */
  listed(): ListedCall[] {
    return [...this.#listed]
      .reverse()
      .map((call) => ({ ...call, span: shown(call.span, this.#errors) }))
  }

  /** Keeps the span of a slow command that ran here for another node, which lists the call. */
  keepSlowCommand(span: WorkSpan): void {
    this.#slowCommands.push(span)
  }

  /** Returns the spans of the calls that may have blocked this node, the latest start first. */
  notable(): WorkSpan[] {
    const listed = [...this.#listed].map(({ span }) => span)
    return [...listed, ...this.#slowCommands]
      .sort((a, b) => b.at - a.at)
      .map((span) => shown(span, this.#errors))
  }

  /** Keeps the spans with these ids and all the spans below them. */
  keep(ids: readonly string[]): void {
    const spans = this.#below(ids, [this.#recent]).filter((span) => !this.#everKept.has(span))
    for (const span of spans) {
      this.#everKept.add(span)
      this.#kept.push(span)
      for (const { id } of span.steps) if (id !== '') this.#awaited.add(id)
    }
    const hops = spans.flatMap(({ forwarded }) => forwarded ?? [])
    for (const [nodeId, calls] of Map.groupBy(hops, ({ node_id }) => node_id))
      this.keepElsewhere?.(
        nodeId,
        calls.map(({ id }) => id),
      )
  }

  #below(ids: readonly string[], rings: readonly SpanRing[]): WorkSpan[] {
    const found = new Set<WorkSpan>()
    for (let wanted = new Set(ids); wanted.size > 0 && found.size < TRACE_SPANS_MAX; ) {
      const spans = rings.flatMap((ring) => ring.withIds(wanted)).filter((span) => !found.has(span))
      for (const span of spans) found.add(span)
      wanted = new Set(spans.flatMap(idsBelow))
    }
    return [...found].slice(0, TRACE_SPANS_MAX)
  }

  #isExample({ error, ms, name }: Pick<WorkSpan, 'error' | 'ms' | 'name'>): boolean {
    if (error !== '') return this.#failures.tryTake()
    if (ms < EXAMPLE_MS_MIN) return false
    const nowMs = this.#clock.monotonic()
    const known = this.#slowest.get(name)
    const limitMs =
      known === undefined
        ? 0
        : SLOWER_FACTOR * known.ms * 0.5 ** ((nowMs - known.atMs) / HALF_LIFE_MS)
    if (ms <= limitMs || !this.#slow.tryTake()) return false
    if (this.#slowest.size >= NAMES_MAX) this.#slowest.clear()
    this.#slowest.set(name, { ms, atMs: nowMs })
    return true
  }
}

/** A step may fail after its span was added, so errors lose their values when the span is read. */
function shown(span: WorkSpan, errors: ErrorForms): WorkSpan {
  const measured = <Part extends { readonly error: string }>(part: Part): Part =>
    part.error ? { ...part, error: keptError(errors, part.error, ERROR_CHARACTERS_MAX) } : part
  const steps = span.steps.map((step) =>
    measured(step.unlisted ? { ...step, unlisted: step.unlisted.map(measured) } : step),
  )
  return { ...measured(span), steps }
}

/** Returns the ids under which the spans directly below a span are found. */
export function idsBelow({ forwarded, steps }: WorkSpan): string[] {
  return [...steps, ...(forwarded ? [forwarded] : [])].map(({ id }) => id).filter((id) => id !== '')
}

/** The latest spans. It has no index, because it is written far more often than it is searched. */
class SpanRing {
  readonly #spans: BoundedQueue<WorkSpan>
  readonly #weightMax: number
  #weight = 0

  constructor(spansMax: number) {
    this.#spans = new BoundedQueue(spansMax + 1)
    this.#weightMax = spansMax * STEPS_PER_SPAN
  }

  push(span: WorkSpan): void {
    this.#spans.push(span)
    this.#weight += weightOf(span)
    while (this.#weight > this.#weightMax) this.#weight -= weightOf(this.#spans.shift() as WorkSpan)
  }

  withIds(ids: ReadonlySet<string>): WorkSpan[] {
    return [...this.#spans].filter(({ id }) => ids.has(id))
  }
}

/** A full list of steps may also have groups of unlisted requests. */
function weightOf({ steps }: WorkSpan): number {
  return STEPS_PER_SPAN + steps.length + (steps.length < STEPS_MAX ? 0 : UNLISTED_MAX)
}
