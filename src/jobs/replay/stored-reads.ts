/**
 * Watches what a function reads from stored values, to tell whether one of them has made it throw.
 * The watched values are proxies, which some code refuses. So only a second rehearsal uses them,
 * and it counts only if it throws the same error.
 */
import { describeThrown } from '../../core/base/index.ts'
import type { StepRecord } from '../wire/index.ts'
import { captureStack, lineIn } from './code-lines.ts'

interface Read {
  /** The step whose result is read. It is undefined for the input. */
  readonly step: string | undefined
  readonly path: string
  readonly key: string
  readonly owner: object
}

/** The runtime asks for these of any value. */
const IMPLICIT = new Set(['then', 'toJSON', 'constructor'])
const FIELDS_LISTED = 8

export class StoredReads {
  #latest: Read | undefined
  /** The latest read of a missing member in each line. An error may pass a cleanup on its way. */
  readonly #missing = new Map<string | undefined, Read>()
  /** The last read of each reaction, by the number of records that the function had seen. */
  readonly #lastAfter = new Map<number, Read>()
  /** The last read before each error of a branch, by the error's message. */
  readonly #lastBefore = new Map<string, Read | undefined>()
  readonly #proxies = new WeakMap<object, object>()

  /** The function is about to get another outcome. */
  endReaction(seen: number): void {
    if (this.#latest !== undefined) this.#lastAfter.set(seen, this.#latest)
    this.forget()
  }

  noteBranchError(error: unknown): void {
    this.#lastBefore.set(describeThrown(error).message, this.#latest)
  }

  /** The function has used something else, which may be the cause from now on. */
  forget(): void {
    this.#latest = undefined
  }

  watch(value: unknown, step: string | undefined, path = ''): unknown {
    if (!isPlain(value)) return value
    const known = this.#proxies.get(value)
    if (known !== undefined) return known
    const proxy = new Proxy(value, {
      get: (owner, key) => {
        const member: unknown = Reflect.get(owner, key)
        if (typeof key === 'symbol' || IMPLICIT.has(key) || typeof member === 'function')
          return member
        const read = { step, path: path === '' ? key : `${path}.${key}`, key, owner }
        this.#latest = read
        if (!(key in owner)) this.#missing.set(lineIn(captureStack().stack), read)
        return Object.isFrozen(owner) ? member : this.watch(member, step, read.path)
      },
    })
    this.#proxies.set(value, proxy)
    return proxy
  }

  /** Returns a read of a member that the result of one of these steps lacks. */
  missingIn(steps: ReadonlySet<string>) {
    for (const [line, read] of this.#missing) {
      const { owner, step } = read
      if (step !== undefined && steps.has(step) && !Array.isArray(owner))
        return { line, step, sentence: sentenceOf(read, '') }
    }
    return undefined
  }

  /**
   * Returns a sentence if a read explains the error. That is the last one before it, one in the
   * same line, or the last one before the function has left out a stored step.
   */
  explain(error: unknown, leftOut: StepRecord | undefined): string | undefined {
    const { message } = describeThrown(error)
    const line = lineIn(Object(error).stack)
    const ofLine = line === undefined ? undefined : this.#missing.get(line)
    const beforeGap = leftOut && this.#lastAfter.get(leftOut.after)
    return [this.#lastBefore.get(message), this.#latest, ofLine, beforeGap]
      .map((read) => read && sentenceOf(read, message))
      .find(Boolean)
  }
}

function sentenceOf({ key, owner, path, step }: Read, message: string): string | undefined {
  const source = step === undefined ? 'its input' : `the stored result of step '${step}'`
  if (key in owner) {
    const isNamed = message.split(/[^\p{L}\p{N}_$]+/u).includes(key)
    const value: unknown = Reflect.get(owner, key)
    const isEmpty = value === null && message.includes('null')
    const isOfType = /is not (?:a function|iterable)/.test(message) && isNamed
    return isOfType || isEmpty ? `In ${source}, '${path}' is ${kindOf(value)}.` : undefined
  }
  const fields = Object.keys(owner)
  const listed = fields.slice(0, FIELDS_LISTED).join(', ')
  const has = Array.isArray(owner)
    ? `is a list of ${owner.length} there`
    : `has only [${listed}${fields.length > FIELDS_LISTED ? ', …' : ''}] there`
  return `The code has just looked for '${path}' in ${source}, which ${has}.`
}

function isPlain(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
}

function kindOf(value: unknown): string {
  if (value === null || value === undefined) return `${value}`
  if (Array.isArray(value)) return 'a list'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}
