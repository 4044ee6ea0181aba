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
  readonly keeper: Pick<EvidenceKeeper, 'keepProblemTrace'>
  readonly boundsMemory?: boolean
}

const NAMED_MAX = 200
const OFFERED_MAX = 40
const TRACE_SPANS_MAX = 20
/** Beyond this size, offered traces are dropped, and then those that were named longest ago. */
const PINNED_BYTES_MAX = 8_000_000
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
    const { examples } = this.#deps
    const all = examples.all()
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
    this.#trim(this.#named, NAMED_MAX)
    this.#limitBytes()
  }

  #hold({ trace }: KeptSpan, all: readonly KeptSpan[]): string {
    const id = traceIdOf(trace)
    if (this.#named.has(id)) return id
    this.#pin(id, all)
    this.#offered.add(id)
    this.#trim(this.#offered, OFFERED_MAX)
    this.#limitBytes()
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

  #limitBytes(): void {
    if (!this.#deps.boundsMemory) return
    const { pinned } = this.#deps.examples
    let bytes = 0
    for (const id of [...this.#offered, ...this.#named.keys()].reverse()) {
      bytes += heldBytes(pinned.get(id))
      if (bytes > PINNED_BYTES_MAX) pinned.delete(id)
    }
  }

  #trim(ids: Map<string, number> | Set<string>, max: number): void {
    for (const id of [...ids.keys()].slice(0, -max)) {
      ids.delete(id)
      this.#deps.examples.pinned.delete(id)
    }
  }
}
