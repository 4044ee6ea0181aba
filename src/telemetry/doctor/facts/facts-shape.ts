/**
 * Checks that facts have the shape that the rules of the doctor rely on. A node with other facts,
 * of another version or faulty, then counts as one with a bad answer, and does not end the walk.
 * The types of the facts follow from the checks.
 *
 * Unknown fields are ignored. Where facts use a fixed set of words, any text is accepted: rules
 * ignore words that they do not know.
 */
import { isObject, parseConstraint, parseVersion } from '../../../base/index.ts'

/**
 * Returns the path of the wrong value: '' for the value itself; undefined if it is right.
 * @template T what a right value is
 */
export type FactsCheck<T = unknown> = ((value: unknown) => string | undefined) & {
  /** Never there: it carries the type. */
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

/** Of any names, each with the same kind of value. */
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
 * With a type that stands elsewhere, every field of it has to have a check: one that is added there
 * and forgotten here does not compile.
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

/** The last second a date can name. */
const TIME_MAX = 8_640_000_000_000

const text = when<string>((value) => typeof value === 'string')

/** One of these words, or one of another version. */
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

/** Checks of which those of a node and of its systems are made. */
export const factsOf = {
  constraint: when<string>(
    (value) => typeof value === 'string' && isParsed(() => parseConstraint(value)),
  ),
  /** Numbers by what they count. Rules do not rely on them. */
  counts: when<Readonly<Record<string, number>>>(isObject),
  flag: when<boolean>((value) => typeof value === 'boolean'),
  listOf,
  mapOf,
  number: when<number>(Number.isFinite),
  optional,
  orNull,
  record,
  text,
  /** Unix seconds. */
  time: when<number>((value) => typeof value === 'number' && Math.abs(value) <= TIME_MAX),
  version: when<string>(
    (value) => typeof value === 'string' && isParsed(() => parseVersion(value)),
  ),
  word,
}
