/** Answers the questions about the spans of this node, in the form that each reader may see. */
import type { Env } from '../../../core/base/index.ts'
import {
  hasDetails,
  isNamed,
  matchesFilter,
  type TraceExamples,
  withoutDetails,
} from '../../../core/telemetry/index.ts'
import type { KeptSpan, TapCursor, TracedWork, TraceFilter } from '../../../core/wire/index.ts'
import {
  hasTraceId,
  linkAbove,
  linksBelow,
  type NodeSpan,
  type SpanPlace,
  tracedWorkOf,
} from './node-span.ts'

/** A span is wanted if any of these lists selects it. */
export interface SpansQuestion {
  /** The ids of requests, messages and runs. */
  readonly ids: readonly string[]
  /** Trace ids, or their first digits. */
  readonly traceIds: readonly string[]
  /** The links of work whose parent is wanted. */
  readonly above: readonly string[]
  /** The links of work that is itself wanted. */
  readonly below: readonly string[]
}

interface NodeAnswer {
  /** The node may lack the failures up to this time, in Unix seconds. */
  readonly droppedUntil?: number | undefined
  /** Set if the answer lacks something that the node shows only to its operators. */
  readonly isWithheld: boolean
}

export interface SpansAnswer extends NodeAnswer {
  readonly spans: readonly NodeSpan[]
}

export interface ListAnswer extends NodeAnswer {
  /** `ran_as` is the id under which the node that ran a forwarded call lists it too. */
  readonly rows: readonly (TracedWork & { readonly ran_as?: string | undefined })[]
  readonly omitted: number
}

export interface TapAnswer extends NodeAnswer {
  readonly rows: readonly TracedWork[]
  readonly cursor: TapCursor
  readonly lost: number
}

type Spans = Pick<TraceExamples, 'all' | 'droppedUntil' | 'shown' | 'tap'>

/** An endless chain of messages is one trace, of which the latest part is shown. */
const TRACE_SPANS_MAX = 200
/** The slowest work that may lack a span. That is a message, whose handler reports nothing. */
const ORDINARY_MS_MAX = 1_000

export class OwnTraces {
  readonly #examples: Spans
  readonly #random: Env['random']
  readonly #place: () => SpanPlace
  /** It is drawn on first use, so that a simulation without watchers draws nothing. */
  #process: string | undefined

  constructor(examples: Spans, random: Env['random'], place: () => SpanPlace) {
    this.#examples = examples
    this.#random = random
    this.#place = place
  }

  /** Answers the same questions about the stored spans of an earlier process. */
  over(spans: readonly KeptSpan[], place: Omit<SpanPlace, 'cluster_id'>): OwnTraces {
    const { tap } = this.#examples
    const stored: Spans = { all: () => [...spans], shown: (span) => span, droppedUntil: 0, tap }
    return new OwnTraces(stored, this.#random, () => ({ ...this.#place(), ...place }))
  }

  spans(question: SpansQuestion, showsDetails: boolean): SpansAnswer {
    const [ids, above, below] = [
      new Set(question.ids),
      new Set(question.above),
      new Set(question.below),
    ]
    const isAsked = (span: KeptSpan): boolean =>
      ids.has(span.id) ||
      (below.size > 0 && below.has(linkAbove(span) ?? '')) ||
      (above.size > 0 && linksBelow(span).some((link) => above.has(link)))
    const isOfTrace = (span: KeptSpan): boolean => hasTraceId(span, question.traceIds)
    const all = this.#examples.all().sort((a, b) => b.at - a.at)
    const found = [...new Set([...all.filter(isAsked), ...all.filter(isOfTrace)])]
    const spans = found.slice(0, TRACE_SPANS_MAX)
    const firstLeftOut = found[TRACE_SPANS_MAX]
    return {
      spans: spans.map((span) => this.#shown(span, showsDetails)),
      droppedUntil: Math.max(this.#examples.droppedUntil ?? 0, firstLeftOut?.at ?? 0) || undefined,
      isWithheld: !showsDetails && spans.some(hasDetails),
    }
  }

  list(filter: TraceFilter, limit: number, showsDetails: boolean): ListAnswer {
    const matches = this.#matching(this.#examples.all(), filter, showsDetails)
    const rows = matches
      .sort((a, b) => b.at - a.at)
      .slice(0, limit)
      .map((span) => ({ ...tracedWorkOf(span), ran_as: span.forwarded?.id }))
    return {
      rows,
      omitted: matches.slice(limit).filter(({ route }) => !route?.is_answered).length,
      droppedUntil: this.#examples.droppedUntil,
      isWithheld: !showsDetails && filter.attributes.length > 0,
    }
  }

  tap(filter: TraceFilter, after: TapCursor | undefined, showsDetails: boolean): TapAnswer {
    const { tap } = this.#examples
    const { error, names, outcomes, slowerThanMs = 0 } = filter
    const isOkWanted = error === undefined && (outcomes.length === 0 || outcomes.includes('ok'))
    // Other work has a span anyway.
    const wantsOrdinary = isOkWanted && slowerThanMs < ORDINARY_MS_MAX
    this.#process ??= this.#random.ulid()
    const { lost, skipped, spans } = tap.after(after?.process === this.#process ? after : undefined)
    tap.watch({ names, wantsOrdinary })
    const own = spans.filter(({ route }) => !route?.is_answered)
    return {
      rows: this.#matching(own, filter, showsDetails).map(tracedWorkOf),
      cursor: { process: this.#process, ...tap.cursor },
      lost: lost + (wantsOrdinary ? skipped : 0),
      isWithheld: !showsDetails && filter.attributes.length > 0,
    }
  }

  #matching(spans: readonly KeptSpan[], filter: TraceFilter, showsDetails: boolean): NodeSpan[] {
    return spans
      .filter((span) => isNamed(span, filter.names))
      .map((span) => this.#shown({ ...span, steps: [] }, showsDetails))
      .filter((span) => matchesFilter(span, filter))
  }

  #shown(span: KeptSpan, showsDetails: boolean): NodeSpan {
    const shown = this.#examples.shown(span)
    return { ...(showsDetails ? shown : withoutDetails(shown)), ...this.#place() }
  }
}
