/**
 * Validates that facts have the shape that the doctor's rules rely on. A faulty node, or one of
 * another version, whose facts do not match is reported as a bad answer and does not abort the
 * survey of the fabric. The types of the facts are derived from the checks.
 *
 * Unknown fields are ignored. Enumerated fields accept any string, because rules ignore values that
 * they do not know.
 */
import { isObject, parseConstraint, parseVersion } from '../../../base/index.ts'

/**
 * Returns the path of the invalid value ('' for the value itself), or undefined if the value is
 * valid.
 * @template T The type of a valid value.
 */
export type FactsCheck<T = unknown> = ((value: unknown) => string | undefined) & {
  /** A phantom property that only carries the type. It is never set. */
  readonly checked?: readonly [T]
}

export type FactsOf<Check> = Check extends { readonly checked?: readonly [infer T] } ? T : never

type Checks = Readonly<Record<string, FactsCheck>>
type RecordOf<C extends Checks> = {
  readonly [K in keyof C as undefined extends FactsOf<C[K]> ? never : K]: FactsOf<C[K]>
} & {
  readonly [K in keyof C as undefined extends FactsOf<C[K]> ? K : never]?: Exclude<
    FactsOf<C[K]>,
    undefined
  >
}

function when<T>(isRight: (value: unknown) => boolean): FactsCheck<T> {
  return (value) => (isRight(value) ? undefined : '')
}

function orNull<T>(check: FactsCheck<T>): FactsCheck<T | null> {
  return (value) => (value === null ? undefined : check(value))
}

function optional<T>(check: FactsCheck<T>): FactsCheck<T | undefined> {
  return (value) => (value === undefined ? undefined : check(value))
}

function listOf<T>(check: FactsCheck<T>): FactsCheck<readonly T[]> {
  return (value) => {
    if (!Array.isArray(value)) return ''
    for (const [index, item] of value.entries()) {
      const wrong = check(item)
      if (wrong !== undefined) return `[${index}]${wrong}`
    }
    return undefined
  }
}

/** Checks an object with arbitrary keys whose values all have the same type. */
function mapOf<T>(check: FactsCheck<T>): FactsCheck<Readonly<Record<string, T>>> {
  return (value) => {
    if (!isObject(value)) return ''
    for (const [name, item] of Object.entries(value)) {
      const wrong = check(item)
      if (wrong !== undefined) return `.${name}${wrong}`
    }
    return undefined
  }
}

/**
 * Checks an object field by field. If the type is declared elsewhere, every field must have a
 * check, so a field that is added there without one causes a compile error.
 */
function record<C extends Checks>(checks: C): FactsCheck<RecordOf<C>>
function record<T>(checks: { readonly [K in keyof Required<T>]: FactsCheck }): FactsCheck<T>
function record(checks: Checks): FactsCheck {
  const fields = Object.entries(checks)
  return (value) => {
    if (!isObject(value)) return ''
    for (const [name, check] of fields) {
      const wrong = check(value[name])
      if (wrong !== undefined) return `.${name}${wrong}`
    }
    return undefined
  }
}

/** The latest time that a `Date` can represent, in Unix seconds. */
const TIME_MAX = 8_640_000_000_000

const text = when<string>((value) => typeof value === 'string')

/** Checks an enumerated value. Any string passes, because other versions may use other values. */
function word<Word extends string>(): FactsCheck<Word> {
  return text as FactsCheck<Word>
}

function isParsed(parse: () => unknown): boolean {
  try {
    parse()
    return true
  } catch {
    return false
  }
}

/** The building blocks for validating the facts of a node and its systems. */
export const factsOf = {
  constraint: when<string>(
    (value) => typeof value === 'string' && isParsed(() => parseConstraint(value)),
  ),
  /** Counters by name. The values are not validated, because rules do not rely on them. */
  counts: when<Readonly<Record<string, number>>>(isObject),
  flag: when<boolean>((value) => typeof value === 'boolean'),
  listOf,
  mapOf,
  number: when<number>(Number.isFinite),
  optional,
  orNull,
  record,
  text,
  /** A time in Unix seconds. */
  time: when<number>((value) => typeof value === 'number' && Math.abs(value) <= TIME_MAX),
  version: when<string>(
    (value) => typeof value === 'string' && isParsed(() => parseVersion(value)),
  ),
  word,
}
