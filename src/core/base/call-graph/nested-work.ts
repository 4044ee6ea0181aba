/** The calls and sends that one run of a function or handler has made, and the time they took. */
import type { Attempts } from './attempts.ts'

/** One nested call or send, as its caller saw it. It travels and is served in this form. */
export interface NestedStep {
  /** The id of the request or message. It is empty if that is not known. */
  id: string
  name: string
  /** The time from the start of the enclosing run. */
  readonly offset_ms: number
  /** Null until it has ended. */
  ms: number | null
  error: string
  /** What a request to a dependency has asked for, such as `SELECT orders`. It has no values. */
  summary?: string
  /** The kind of that request's answer, such as `no row` or `HTTP 200`. */
  answer?: string
  /** The line of the application that made a slow or failed request. Only operators get it. */
  line?: string
  /** The text of a query without its literals, if a setting asks for it. Only operators get it. */
  statement?: string
  /** It is set if the request has waited for a new connection. */
  connection?: ConnectionPhases
  /** It is set for a span of the application's own code, which is no wait for other work. */
  readonly is_part?: true
  /** The last step of a full list counts the requests that came after it. */
  unlisted?: UnlistedRequests[]
}

/** A phase that was not needed or not reached is absent, and one that has not ended is null. */
export interface ConnectionPhases {
  lookup_ms?: number | null
  connect_ms?: number | null
  tls_ms?: number | null
}

/** The phases in their order. */
export const CONNECTION_PHASES = ['lookup_ms', 'connect_ms', 'tls_ms'] as const

/** Equal requests for which the list of steps had no room. A text that is unknown is empty. */
export interface UnlistedRequests {
  readonly name: string
  readonly summary: string
  readonly answer: string
  readonly error: string
  count: number
  /** The first start and the last end, from the start of the enclosing run. */
  offset_ms: number
  end_ms: number
  total_ms: number
  longest_ms: number
  /** Those of the longest request that has them. Only operators get them. */
  line?: string
  statement?: string
}

/** The name of a wait for a pool is that of its server, followed by this. */
export const POOL_STEP = ' (pool)'
export const STATEMENT_CHARACTERS_MAX = 2_000
/** Further steps count for the nested time, but are not listed. */
export const STEPS_MAX = 50
/** The last of this many groups of unlisted requests takes all further kinds. */
export const UNLISTED_MAX = 20
/** If work has more parts than this, the failed ones and the slowest ones are kept. */
const PARTS_MAX = 10

export class NestedWork {
  readonly steps: NestedStep[] = []
  /** The records of the steps that have failed. They learn if the run succeeds all the same. */
  failures: { tolerated(): void }[] | undefined
  /** Whatever records the run's requests creates it, so that browsers need not load its code. */
  attempts: Attempts | undefined
  #parts: NestedStep[] | undefined
  #openCount = 0
  #openSinceMs = 0
  #endedMs = 0

  begin(name: string, id: string, offsetMs: number): NestedStep {
    if (this.#openCount++ === 0) this.#openSinceMs = offsetMs
    const step = { id, name, offset_ms: offsetMs, ms: null, error: '' }
    if (this.steps.length < STEPS_MAX) this.steps.push(step)
    return step
  }

  end(step: NestedStep, offsetMs: number): void {
    step.ms = offsetMs - step.offset_ms
    if (--this.#openCount === 0) this.#endedMs += offsetMs - this.#openSinceMs
  }

  /** Notes a part of the run's own code that has ended. */
  addPart(part: NestedStep): void {
    this.#parts ??= []
    if (this.#parts.push(part) <= PARTS_MAX) return
    this.#parts
      .sort((a, b) => Number(!a.error) - Number(!b.error) || (b.ms ?? 0) - (a.ms ?? 0))
      .pop()
  }

  /** Returns the steps for a trace, with as many parts among them as the list has room for. */
  listed(): NestedStep[] {
    const parts = this.#parts?.slice(0, STEPS_MAX - this.steps.length) ?? []
    if (parts.length === 0) return this.steps
    return [...parts, ...this.steps].sort((a, b) => a.offset_ms - b.offset_ms)
  }

  /** Returns the time during which at least one step was open, up to the given offset. */
  unionMs(offsetMs: number): number {
    const openMs = this.#openCount === 0 ? 0 : Math.max(0, offsetMs - this.#openSinceMs)
    return Math.min(offsetMs, this.#endedMs + openMs)
  }
}
