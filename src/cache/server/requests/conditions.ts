/**
 * Conditions that select events or entries, such as `{ 'new_value.bid': { $gte: 2 }, cache_level:
 * 'L1' }`.
 */
import { canonicalJson, compareCodePoints, errorLine, RawJson } from '../../../core/wire/index.ts'
import { CacheInputError } from '../errors.ts'

type Test = (value: unknown) => boolean

/**
 * Returns a function that tests whether all parts of a condition hold for a subject. A field that
 * the subject lacks is treated as null.
 * @param subjects A plural noun for the subjects, used in error messages.
 * @param members The fields that a path may begin with. A path may continue into any of them.
 * @throws {CacheInputError} If the condition is invalid.
 */
export function compileCondition(
  condition: object,
  subjects: string,
  members: readonly string[],
): (subject: object) => boolean {
  const parts = Object.entries(condition).flatMap(([path, wanted]) => {
    const steps = path.split('.')
    if (!members.includes(steps[0] as string)) {
      throw new CacheInputError(
        `${subjects} have no ${path}; conditions can name ${members.join(', ')}`,
      )
    }
    return testsOf(wanted).map((test) => ({ steps, test }))
  })
  return (subject) => parts.every(({ steps, test }) => test(valueAt(subject, steps)))
}

function valueAt(subject: object, steps: readonly string[]): unknown {
  let value: unknown = subject
  for (const step of steps) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, step)) return null
    value = (value as Readonly<Record<string, unknown>>)[step]
    if (value instanceof RawJson) value = value.parse()
  }
  return value ?? null
}

const OPERATORS: ReadonlyMap<string, (limit: unknown) => Test> = new Map([
  ['$eq', equals],
  ['$ne', not(equals)],
  ['$lt', ordered((order) => order < 0)],
  ['$lte', ordered((order) => order <= 0)],
  ['$gt', ordered((order) => order > 0)],
  ['$gte', ordered((order) => order >= 0)],
  ['$in', isAmong],
  ['$nin', not(isAmong)],
])

/**
 * Compiles one part of a condition. An object with operators requires all of them to hold. Anything
 * else is compared for equality.
 */
function testsOf(wanted: unknown): readonly Test[] {
  const members = typeof wanted === 'object' && wanted !== null ? Object.entries(wanted) : []
  if (!members.some(([name]) => name.startsWith('$'))) return [equals(wanted)]
  return members.map(([name, limit]) => {
    const operator = OPERATORS.get(name)
    if (operator === undefined)
      throw new CacheInputError(
        `conditions have no ${name}; they have ${[...OPERATORS.keys()].join(', ')}`,
      )
    return operator(limit)
  })
}

function not(operator: (limit: unknown) => Test): (limit: unknown) => Test {
  return (limit) => {
    const test = operator(limit)
    return (value) => !test(value)
  }
}

function equals(wanted: unknown): Test {
  const text = identityOf(wanted)
  return (value) => canonicalJson(value) === text
}

/** Implements `$in`. A value that is a list matches if any of its elements does. */
function isAmong(wanted: unknown): Test {
  if (!Array.isArray(wanted)) throw new CacheInputError('$in and $nin need a list')
  const texts = new Set(wanted.map(identityOf))
  return (value) =>
    (Array.isArray(value) ? value : [value]).some((element) => texts.has(canonicalJson(element)))
}

function identityOf(wanted: unknown): string {
  try {
    return canonicalJson(wanted)
  } catch (error) {
    throw new CacheInputError(`a condition compares with JSON values: ${errorLine(error)}`, {
      cause: error,
    })
  }
}

/**
 * Builds a comparison operator. Values of different types have no order, so comparing them is
 * always false.
 */
function ordered(holds: (order: number) => boolean): (limit: unknown) => Test {
  return (limit) => {
    if (typeof limit !== 'string' && !isNumber(limit))
      throw new CacheInputError('$lt, $lte, $gt and $gte need a number or a string')
    return (value) => {
      if (typeof value === 'string' && typeof limit === 'string')
        return holds(compareCodePoints(value, limit))
      return (
        isNumber(value) && isNumber(limit) && holds(Number(value > limit) - Number(value < limit))
      )
    }
  }
}

function isNumber(value: unknown): value is number | bigint {
  return typeof value === 'bigint' || (typeof value === 'number' && !Number.isNaN(value))
}
