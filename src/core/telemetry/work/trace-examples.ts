/**
 * Keeps the spans from which the whole trace of a request can be put together, without any tracing
 * being configured. The examples of measurements, the sampled cases, the list of calls and the tap
 * all refer to these spans.
 *
 * Whether a span is kept is decided when its work ends. Each node holds its latest spans for a
 * short while, and keeps those of failures, of slow work and of sampled cases for longer. For a
 * limited number of them it also keeps the spans below, here and on the nodes that the work went
 * to.
 */

import {
  type Cancel,
  type Clock,
  copiedText,
  type ErrorForms,
  portableTraceKey,
  RecentSet,
  TokenBucket,
  type WorkScope,
} from '../../base/index.ts'
import {
  attributesFrom,
  type CallOutcomeKind,
  type CaseAttribute,
  type KeptSpan,
  type WorkKind,
  type WorkSpan,
} from '../../wire/index.ts'
import type { ErasedErrors } from '../errors/erased-errors.ts'
import { REDACTED } from '../errors/error-forms.ts'
import { CollectionPauses } from './collection-pauses.ts'
import { errorFingerprint, NAME_CHARACTERS_MAX } from './names.ts'
import { EXAMPLE_MS_MIN, isSlow } from './span-filter.ts'
import { plainSpan, withErrorsInForm } from './span-forms.ts'
import { FairSpans, SizedList, SpanIndex, SpanRing } from './span-stores.ts'
import { SpanTap } from './span-tap.ts'
import { UsualTimes } from './usual-times.ts'
import type { WorkMeter } from './work-meter.ts'

/** A system of an application may pass a plain span, which counts as a call. */
type GivenSpan = WorkSpan & Partial<KeptSpan>

export interface ListedCall<Span = WorkSpan> {
  readonly span: Span
  readonly caller: string
  readonly outcome: CallOutcomeKind
  readonly traceKey?: string
}

/** Successful work has an empty `errorKind`. A span comes again when its whole trace is kept. */
type SpanObserver = (span: KeptSpan, errorKind: string, isWhole: boolean) => void

const LISTED_MAX = 1_000
const LISTED_BYTES_MAX = 4_000_000
const SLOW_COMMANDS_MAX = 100
const SLOW_COMMANDS_BYTES_MAX = 1_000_000
const RECENT_MAX = 2_000
const FAILED_MAX = 2_000
const KEPT_MAX = 2_000
const REFUSED_MAX = 500
/** The next example of a name must be this much slower, or come later. */
const SLOWER_FACTOR = 1.25
const HALF_LIFE_MS = 60_000
const NAMES_MAX = 2_000
/** Further errors of one name in a minute share a group, so that they cannot displace others. */
const ERRORS_PER_NAME_MAX = 20
const KEEPING_RATE = { ratePerSecond: 2, burst: 20 }
const AWAITED_MS = 3_600_000
const ORDINARY_PER_SECOND_MAX = 500
const TRACE_SPANS_MAX = 200

export class TraceExamples {
  /** Asks another node to keep a trace. It is set once the node has joined the fabric. */
  keepElsewhere: ((nodeId: string, ids: readonly string[]) => void) | undefined
  /** Returns the ids of the nodes that may have served the HTTP requests to a host. */
  serversOf: (host: string) => readonly string[] = () => []
  readonly tap: SpanTap
  readonly usual = new UsualTimes()
  readonly pauses = new CollectionPauses()
  /** The spans of problems, by trace id. `ProblemTraces` limits their number and their size. */
  readonly pinned = new Map<string, readonly KeptSpan[]>()
  readonly #clock: Clock
  readonly #errors: ErrorForms
  readonly #recentById = new SpanIndex()
  readonly #recent = new SpanRing(RECENT_MAX, this.#recentById)
  readonly #failed = new FairSpans(FAILED_MAX)
  /** Any stranger can cause refusals, so they cannot displace the traces of failures. */
  readonly #refused = new FairSpans(REFUSED_MAX)
  /** Has the work that succeeded: slow work, sampled cases, and the parts of other traces. */
  readonly #kept = new FairSpans(KEPT_MAX)
  readonly #listed: SizedList<ListedCall<KeptSpan>>
  readonly #slowCommands = new SizedList<KeptSpan>(SLOW_COMMANDS_MAX, SLOW_COMMANDS_BYTES_MAX)
  readonly #stored = new WeakSet<KeptSpan>()
  /** The spans that are kept with all that is below them. */
  readonly #whole = new WeakSet<KeptSpan>()
  /** The steps of kept traces that have no span yet, such as jobs that still wait. */
  readonly #awaited: RecentSet
  readonly #slowest = new Map<string, { readonly ms: number; readonly atMs: number }>()
  /** The errors of each name in this minute. An empty text stands for its success. */
  readonly #seen = new Map<string, Set<string>>()
  readonly #failures: TokenBucket
  readonly #rare: TokenBucket
  readonly #slow: TokenBucket
  readonly #good: TokenBucket
  #observer: SpanObserver | undefined
  #minuteEndsMs = Number.NEGATIVE_INFINITY
  #secondEndsMs = Number.NEGATIVE_INFINITY
  #ordinaryCount = 0

  constructor(clock: Clock, errors = REDACTED) {
    this.#listed = new SizedList(LISTED_MAX, LISTED_BYTES_MAX)
    this.#clock = clock
    this.#errors = errors
    this.tap = new SpanTap(clock)
    this.#awaited = new RecentSet(clock, { keysMax: KEPT_MAX, windowMs: AWAITED_MS })
    this.#failures = new TokenBucket(clock, KEEPING_RATE)
    this.#rare = new TokenBucket(clock, KEEPING_RATE)
    this.#slow = new TokenBucket(clock, KEEPING_RATE)
    this.#good = new TokenBucket(clock, KEEPING_RATE)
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

  /**
   * Like {@link takesOrdinary}, but only for work that a trace or a tap may need.
   * @param name It is undefined for work that a tap does not show.
   * @param isPart Whether the work may belong to a trace with other work.
   */
  needsOrdinary(kind: WorkKind, name: string | undefined, isPart: boolean, nowMs: number): boolean {
    const isWatched =
      nowMs < this.tap.untilMs && name !== undefined && this.tap.wantsOrdinary({ kind, name })
    if (!isPart && !isWatched) return false
    const isTaken = this.takesOrdinary(nowMs)
    if (isWatched && !isTaken) this.tap.skip()
    return isTaken
  }

  /**
   * Returns whether the span is an example for its row of measurements.
   * @param isCase Whether the work was drawn for the sample of cases.
   */
  add(given: GivenSpan, isCase = false): boolean {
    const span = completed(given)
    if (span.is_refused) {
      this.addRequest(span)
      return false
    }
    this.tap.add(span)
    this.#recent.push(span)
    const { error, id, ms, step_id, steps, subject } = span
    const isAwaited = this.#awaited.has(id) || (step_id !== undefined && this.#awaited.has(step_id))
    // A failed part of this span has already used the budget for it.
    const isExample = (isAwaited && error !== '') || this.#isExample(span)
    const isNotable =
      isCase ||
      span.is_abandoned ||
      error !== '' ||
      steps.some((step) => step.error !== '') ||
      (ms >= EXAMPLE_MS_MIN && isSlow(ms, this.usual.of(subject)))
    const isFirst = isNotable && this.#store(span)
    const isRare = isFirst && !isExample && (error === '' ? this.#good : this.#rare).tryTake()
    if (isExample || isAwaited || isRare) this.keep([id])
    return isExample || (isRare && error !== '')
  }

  /**
   * Like {@link add}, for work that has no span of its own, such as a request to a dependency. Its
   * example is the trace of the call or message that it belongs to, which may not have ended yet.
   * @param twin Another row that counts the same work.
   */
  addPart(meter: WorkMeter, id: string, ms: number, error = '', twin?: WorkMeter): void {
    if (!this.#isExample({ name: meter.name, ms, error })) return
    const kept = copiedText(id, NAME_CHARACTERS_MAX)
    this.#awaited.add(kept)
    this.keep([kept])
    for (const one of [meter, twin]) one?.example({ id: kept, ms, error })
  }

  /** Keeps the span of a request that has no row of its own, such as a refused one. */
  addRequest(span: KeptSpan): void {
    this.tap.add(span)
    this.#store(span)
  }

  /** Adds the attempt of a step, which has the id of its run and so is no example of its own. */
  addStep(span: KeptSpan, isCase: boolean): void {
    this.tap.add(span)
    this.#recent.push(span)
    const isNotable = isCase || span.error !== '' || isSlow(span.ms, this.usual.of(span.subject))
    if (isNotable || this.#awaited.has(span.id)) this.#store(span)
  }

  /** Returns the spans with these ids and all below them, in the form that any reader may see. */
  find(ids: readonly string[]): WorkSpan[] {
    const spans = new SpanIndex()
    for (const span of this.all()) if (span.subject.kind !== 'step') spans.add(span)
    return spansBelow(ids, spans).map((span) => plainSpan(this.shown(span)))
  }

  /** Returns every span that this node has. Pass each through {@link shown} before it leaves. */
  all(): KeptSpan[] {
    const stores = [this.#failed, this.#kept, this.#recent, this.#refused]
    const listed = Array.from(this.#listed, ({ span }) => span)
    const pinned = [...this.pinned.values()].flat()
    return [...new Set([...stores.flatMap((store) => store.all()), ...listed, ...pinned])]
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.all(), [...this.#slowCommands]])
    this.tap.eraseErrors(erased)
  }

  /** Passes each span that is kept for longer to the observer, which replaces any earlier one. */
  observe(observer: SpanObserver): Cancel {
    this.#observer = observer
    return () => {
      this.#observer = undefined
    }
  }

  /** Removes the application's values from the errors of a span, and adds its usual duration. */
  shown(span: KeptSpan): KeptSpan {
    const added = { usual_ms: this.usual.of(span.subject), pauses: this.pauses.ofSpan(span) }
    return { ...withErrorsInForm(span, this.#errors), ...added }
  }

  /** The node has every failure and refusal that has ended after this time, in Unix seconds. */
  get droppedUntil(): number | undefined {
    return Math.max(this.#failed.droppedUntil ?? 0, this.#refused.droppedUntil ?? 0) || undefined
  }

  list(call: ListedCall<GivenSpan>): void {
    this.#listed.push({ ...call, span: completed(call.span) })
  }

  /**
   * Returns the latest calls that were refused, failed or were slow, newest first.
   * @param outcome Selects some of them before their errors are put into form, which is slow.
   */
  listed(outcome?: CallOutcomeKind): ListedCall[] {
    const calls = [...this.#listed].filter((call) => (outcome ?? call.outcome) === call.outcome)
    return calls.reverse().map((call) => ({
      ...call,
      span: plainSpan(this.shown(call.span)),
      traceKey: call.span.trace,
    }))
  }

  /** Keeps the span of a slow command that ran here for another node, which lists the call. */
  keepSlowCommand(span: GivenSpan): void {
    this.#slowCommands.push(completed(span))
  }

  /** Returns the spans of the calls that may have blocked this node, the latest start first. */
  notable(): WorkSpan[] {
    const listed = [...this.#listed].map(({ span }) => span)
    return [...listed, ...this.#slowCommands]
      .sort((a, b) => b.at - a.at)
      .map((span) => plainSpan(this.shown(span)))
  }

  /** Keeps the spans with these ids and all the spans below them. */
  keep(ids: readonly string[]): void {
    const spans = spansBelow(ids, this.#recentById).filter((span) => !this.#whole.has(span))
    for (const span of spans) {
      this.#whole.add(span)
      this.#store(span)
      if (span.error === '') this.#observer?.(span, '', true)
      for (const { id } of span.steps) if (id !== '') this.#awaited.add(id)
    }
    const served = spans
      .flatMap(({ steps }) => steps.filter(({ id, summary }) => id !== '' && summary !== undefined))
      .flatMap(({ id, name }) => this.serversOf(name).map((node_id) => ({ node_id, id })))
    const hops = [...spans.flatMap(({ forwarded }) => forwarded ?? []), ...served]
    for (const [nodeId, calls] of Map.groupBy(hops, ({ node_id }) => node_id))
      this.keepElsewhere?.(
        nodeId,
        calls.map(({ id }) => id),
      )
  }

  /** Returns whether the span is the first in this minute with its name and its error. */
  #store(span: KeptSpan): boolean {
    if (this.#stored.has(span)) return false
    this.#stored.add(span)
    const { error, is_refused, ms, name, subject } = span
    const seen = this.#seenOf(name)
    const own = error && errorFingerprint(error)
    const kind = seen.has(own) || seen.size < ERRORS_PER_NAME_MAX ? own : 'other errors'
    const isFirst = seen.size < seen.add(kind).size
    if (error !== '') (is_refused ? this.#refused : this.#failed).push(`${name}\n${kind}`, span)
    else if (span.is_abandoned) this.#kept.push(`${name}\nabandoned`, span)
    else this.#kept.push(isSlow(ms, this.usual.of(subject)) ? `${name}\nslow` : name, span)
    this.#observer?.(span, kind, false)
    return isFirst
  }

  #seenOf(name: string): Set<string> {
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#minuteEndsMs || this.#seen.size >= NAMES_MAX) {
      this.#minuteEndsMs = nowMs + 60_000
      this.#seen.clear()
    }
    const seen = this.#seen.get(name) ?? new Set<string>()
    this.#seen.set(name, seen)
    return seen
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

/** Returns the key of a trace in the form that a span keeps, which holds on to no frame. */
export function keptTraceKey(key: string): string {
  return copiedText(portableTraceKey(key))
}

/** Returns the attributes of a scope in the form that a span keeps. */
export function keptAttributes({
  attributes,
}: Pick<WorkScope, 'attributes'>): KeptSpan['attributes'] {
  return attributes && attributeValues(attributesFrom('application', attributes))
}

export function attributeValues(all: readonly CaseAttribute[] = []): KeptSpan['attributes'] {
  const own = all.filter(({ source }) => source === 'application')
  return own.length === 0 ? undefined : Object.fromEntries(own.map((one) => [one.name, one.value]))
}

/** Returns the ids under which the spans directly below a span are found. */
export function idsBelow({ forwarded, steps }: WorkSpan): string[] {
  return [...steps, ...(forwarded ? [forwarded] : [])].map(({ id }) => id).filter((id) => id !== '')
}

/** Returns those of the spans that have one of the ids, or that are below one that has. */
function spansBelow(ids: readonly string[], all: SpanIndex): KeptSpan[] {
  const found = new Set<KeptSpan>()
  for (let wanted = new Set(ids); wanted.size > 0 && found.size < TRACE_SPANS_MAX;) {
    const spans = [...wanted].flatMap((id) => all.named(id)).filter((span) => !found.has(span))
    for (const span of spans) found.add(span)
    wanted = new Set(spans.flatMap(idsBelow))
  }
  return [...found].slice(0, TRACE_SPANS_MAX)
}

function completed(span: GivenSpan): KeptSpan {
  const { id, name, subject, trace } = span
  if (subject !== undefined && trace !== undefined) return span as KeptSpan
  return { ...span, subject: subject ?? { kind: 'call', name }, trace: trace ?? id }
}
