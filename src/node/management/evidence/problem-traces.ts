/**
 * Keeps one bad and one good trace for each problem about some work. A node offers traces for a
 * finding, which carries their ids to all nodes. Each node then keeps its own spans of the traces
 * that its problems name, so this needs no requests of its own.
 */
import { type Clock, POOL_STEP, traceIdOf } from '../../../core/base/index.ts'
import {
  type Finding,
  isSlow,
  shownSubject,
  type TraceExamples,
} from '../../../core/telemetry/index.ts'
import type { KeptSpan, Problem, WorkSubject } from '../../../core/wire/index.ts'
import { PROBLEMS_KEPT_SECONDS } from '../../../observe/diagnosis/index.ts'
import type { EvidenceKeeper } from './evidence-keeper.ts'

export interface ProblemTracesDeps {
  readonly clock: Clock
  readonly examples: Pick<TraceExamples, 'all' | 'pinned' | 'usual'>
  readonly keeper: Pick<EvidenceKeeper, 'keepProblemTrace'>
}

interface BadWork extends WorkSubject {
  readonly symptom?: string | undefined
  /** When the work became bad, in Unix seconds. */
  readonly since: number
}

const NAMED_MAX = 200
const OFFERED_MAX = 40
const TRACE_SPANS_MAX = 20
/** Work that a detector calls slower may be far from the limit of a slow trace. */
const SLOWER_FACTOR = 1.5
/** A lasting problem has its traces stored again after this long. */
const RENEW_SECONDS = 86_400

export class ProblemTraces {
  readonly #deps: ProblemTracesDeps
  /** When each named trace was last stored. The trace that was named longest ago comes first. */
  readonly #named = new Map<string, number>()
  readonly #offered = new Set<string>()

  constructor(deps: ProblemTracesDeps) {
    this.#deps = deps
  }

  /** Chooses among this node's traces, and holds them for a while, until a problem names them. */
  offer({ kind, name, since, symptom }: BadWork, known: Finding['traces'] = {}): Finding['traces'] {
    const { examples } = this.#deps
    const all = examples.all().sort((a, b) => b.at - a.at)
    const isWanted = (one: WorkSubject): boolean => one.kind === kind && one.name === name
    const own = all.filter(
      ({ is_refused, subject }) =>
        !is_refused && (isWanted(subject) || isWanted(shownSubject(subject))),
    )
    const usualOf = ({ subject }: KeptSpan) => examples.usual.of(subject)
    const isSlower = (span: KeptSpan): boolean =>
      isSlow(span.ms, usualOf(span)) ||
      span.ms >= SLOWER_FACTOR * (usualOf(span) ?? Number.POSITIVE_INFINITY)
    const recent = own.filter(({ at, ms }) => at + ms / 1000 >= since)
    const [bad] =
      symptom === 'slow'
        ? recent
            .filter((one) => one.error === '' && isSlower(one))
            .sort((a, b) => weightOf(b) - weightOf(a))
        : recent.filter(({ error }) => error !== '')
    const failed = new Set(all.filter(({ error }) => error !== '').map(({ trace }) => trace))
    const good = own.find(
      (one) =>
        !failed.has(one.trace) &&
        one.trace !== bad?.trace &&
        !(symptom === 'slow' ? isSlower(one) : isSlow(one.ms, usualOf(one))),
    )
    const found = {
      ...(bad && !known.bad && { bad: this.#hold(bad, all) }),
      ...(good && !known.good && { good: this.#hold(good, all) }),
      ...known,
    }
    return (found.bad ?? found.good) === undefined ? undefined : found
  }

  /** Call it whenever a problem begins, changes or ends. */
  keep({ traces }: Problem): void {
    const { clock, examples, keeper } = this.#deps
    const now = clock.wall()
    for (const id of [traces?.bad, traces?.good].filter((one) => one !== undefined)) {
      const storedAt = this.#named.get(id)
      const isDue = storedAt === undefined || now - storedAt >= RENEW_SECONDS
      this.#named.delete(id)
      this.#named.set(id, isDue ? now : storedAt)
      this.#offered.delete(id)
      const spans = storedAt === undefined ? this.#pin(id, examples.all()) : examples.pinned.get(id)
      if (isDue && spans?.length)
        keeper.keepProblemTrace(id, spans, now + PROBLEMS_KEPT_SECONDS + RENEW_SECONDS)
    }
    this.#trim(this.#named, NAMED_MAX)
  }

  #hold({ trace }: KeptSpan, all: readonly KeptSpan[]): string {
    const id = traceIdOf(trace)
    if (this.#named.has(id)) return id
    this.#pin(id, all)
    this.#offered.add(id)
    this.#trim(this.#offered, OFFERED_MAX)
    return id
  }

  /** A large trace keeps only its failures and its longest spans. */
  #pin(id: string, all: readonly KeptSpan[]): KeptSpan[] {
    const spans = all
      .filter(({ trace }) => traceIdOf(trace) === id)
      .sort((a, b) => Number(!a.error) - Number(!b.error) || b.ms - a.ms)
      .slice(0, TRACE_SPANS_MAX)
    this.#deps.examples.pinned.set(id, spans)
    return spans
  }

  #trim(ids: Map<string, number> | Set<string>, max: number): void {
    for (const id of [...ids.keys()].slice(0, -max)) {
      ids.delete(id)
      this.#deps.examples.pinned.delete(id)
    }
  }
}

/**
 * Work that is stuck in a request explains more than the work that has queued up behind it. So the
 * time of the longest request counts twice, unless that was only a wait for a pool.
 */
function weightOf({ ms, steps }: KeptSpan): number {
  const requests = steps.filter(({ name }) => !name.endsWith(POOL_STEP))
  return ms + Math.max(0, ...requests.map((step) => step.ms ?? ms - step.offset_ms))
}
