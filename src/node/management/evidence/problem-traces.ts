/**
 * Keeps one bad and one good trace for each problem about some work. A node offers traces for a
 * finding, which carries their ids to all nodes. Each node then keeps its own spans of the traces
 * that its problems name, so this needs no requests of its own.
 */
import { type Clock, heldBytes, traceIdOf } from '../../../core/base/index.ts'
import type { Finding, TraceExamples } from '../../../core/telemetry/index.ts'
import type { KeptSpan, Problem } from '../../../core/wire/index.ts'
import { PROBLEMS_KEPT_SECONDS } from '../../../observe/diagnosis/index.ts'
import { type BadWork, chooseTraces } from './choose-traces.ts'
import type { EvidenceKeeper } from './evidence-keeper.ts'

export interface ProblemTracesDeps {
  readonly clock: Clock
  readonly examples: Pick<TraceExamples, 'all' | 'pinned' | 'usual'>
  readonly service?: string | undefined
  readonly keeper: Pick<EvidenceKeeper, 'keepProblemTrace'>
}

const NAMED_MAX = 200
const OFFERED_MAX = 40
const TRACE_SPANS_MAX = 20
/** Each list has its own size, so that ended problems leave room for the traces of a new one. */
const NAMED_BYTES_MAX = 6_000_000
const OFFERED_BYTES_MAX = 2_000_000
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
  offer(work: BadWork, known: Finding['traces'] = {}): Finding['traces'] {
    const { examples, service } = this.#deps
    const all = (work.service ?? service) === service ? examples.all() : []
    const { bad, good, slowPart } = chooseTraces(work, all, examples.usual)
    const found = {
      ...(bad && !known.bad && { bad: this.#hold(bad, all) }),
      ...(good && !known.good && { good: this.#hold(good, all) }),
      ...(slowPart && { slowPart }),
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
    this.#trim(this.#named, NAMED_MAX, NAMED_BYTES_MAX)
  }

  #hold({ trace }: KeptSpan, all: readonly KeptSpan[]): string {
    const id = traceIdOf(trace)
    if (this.#named.has(id)) return id
    this.#pin(id, all)
    this.#offered.delete(id)
    this.#offered.add(id)
    this.#trim(this.#offered, OFFERED_MAX, OFFERED_BYTES_MAX)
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

  /** Drops the oldest traces. */
  #trim(ids: Map<string, number> | Set<string>, max: number, bytesMax: number): void {
    const { pinned } = this.#deps.examples
    for (const id of [...ids.keys()].slice(0, -max)) {
      ids.delete(id)
      pinned.delete(id)
    }
    let bytes = 0
    for (const id of [...ids.keys()].reverse()) {
      bytes += heldBytes(pinned.get(id))
      if (bytes > bytesMax) pinned.delete(id)
    }
  }
}
