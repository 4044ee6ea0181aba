/**
 * Warns about values that change when they travel as JSON. A call on a single node passes such a
 * value unchanged, so the mistake would otherwise show only when a second node runs the function.
 */
import { isThenable, type LogScope } from '../base/index.ts'

/** The kind of operation, as it appears in the warning before the name. */
export type ValueSite =
  | 'an argument of'
  | 'the result of'
  | 'an event on'
  | 'a message for queue'
  | 'a job result of queue'

/**
 * Inspecting every value would slow a busy application. So the first values are all inspected,
 * which covers development and tests, and later ones are sampled. The interval is a prime, so that
 * it does not fall into step with a repeating sequence of operations.
 */
const INSPECTED_FIRST = 1_000
const SAMPLE_INTERVAL = 101
/** An inspection ends after this many values, which also ends a cycle. */
const VALUES_INSPECTED_MAX = 1_000

/** The built-in functions, whose arguments the client library writes itself. */
const BUILT_IN = /^(?:queue|cache|lock|workflow)_/

/** An internal option by which the links of a cluster client share its warnings. */
export const SHARED_WARNINGS = Symbol('shared warnings')

export class ValueWarnings {
  readonly #log: LogScope
  readonly #isCovered: (site: ValueSite, name: string) => boolean
  #count = 0
  #hasWarned = false

  /** @param isCovered Returns whether the contract takes care of the values of that name. */
  constructor(log: LogScope, isCovered: (site: ValueSite, name: string) => boolean) {
    this.#log = log
    this.#isCovered = isCovered
  }

  /** Counts an operation, and returns whether its value should be inspected. */
  #isDue(): boolean {
    if (this.#hasWarned) return false
    return ++this.#count <= INSPECTED_FIRST || this.#count % SAMPLE_INTERVAL === 0
  }

  /** Inspects the value if it is due. */
  sample(site: ValueSite, name: string, value: unknown): void {
    if (this.#isDue()) this.#inspect(site, name, value)
  }

  /** Inspects the arguments of a call if they are due. */
  sampleCall(fun: string, args: readonly unknown[], kwargs: object | undefined): void {
    if (!this.#isDue() || BUILT_IN.test(fun)) return
    // An argument that is undefined counts as omitted.
    for (const one of [...args, kwargs]) this.#inspect('an argument of', fun, one)
  }

  /** Inspects what a function or handler returns, once it is known, if it is due. */
  sampleResult(site: ValueSite, name: string, result: unknown): void {
    if (!this.#isDue()) return
    // Only native promises are followed. Calling `then` on a query builder would run its query.
    if (result instanceof Promise)
      result.then((value) => this.#inspect(site, name, value)).catch(() => {})
    else if (!isThenable(result)) this.#inspect(site, name, result)
  }

  #inspect(site: ValueSite, name: string, value: unknown): void {
    const change = this.#hasWarned ? undefined : firstChangeIn(value)
    if (change === undefined || this.#isCovered(site, name)) return
    this.#hasWarned = true
    this.#log.warn(
      `${site} ${name} contains ${change} when it travels as JSON. Convert the value yourself, or declare ${name} in a contract with richValues: true. Further such values are not reported`,
    )
  }
}

function firstChangeIn(root: unknown): string | undefined {
  const values = [root]
  for (const value of values) {
    const change = changeOf(value)
    if (change !== undefined) return change
    if (typeof value !== 'object' || value === null || 'toJSON' in value) continue
    if (ArrayBuffer.isView(value)) continue
    const room = VALUES_INSPECTED_MAX - values.length
    const members = (Array.isArray(value) ? value : ownValues(value)).slice(0, room)
    if (Array.isArray(value) && members.includes(undefined))
      return 'undefined in an array, which becomes null'
    values.push(...members)
  }
  return undefined
}

/** Getters are skipped, because a call on the same node does not run them otherwise. */
function ownValues(value: object): unknown[] {
  return Object.keys(value).map((key) => Object.getOwnPropertyDescriptor(value, key)?.value)
}

function changeOf(value: unknown): string | undefined {
  if (typeof value === 'bigint')
    return Number.isSafeInteger(Number(value)) ? 'a bigint, which becomes a number' : undefined
  if (typeof value === 'number')
    return Number.isFinite(value) ? undefined : `${value}, which becomes null`
  if (value instanceof Date) return 'a Date, which becomes a string'
  if (value instanceof Map) return 'a Map, which becomes an object'
  if (value instanceof Set) return 'a Set, which becomes an array'
  if (!(value instanceof Uint8Array)) return undefined
  return 'toJSON' in value ? 'a Buffer, which becomes an object' : 'bytes, which are refused'
}
