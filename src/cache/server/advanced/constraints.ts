/** The conditions that a client sets on an entry before the change, and on its new value. */
import { isObject } from '../../../core/base/index.ts'
import { parseJson, type RawJson } from '../../../core/wire/index.ts'
import { CacheInputError } from '../errors.ts'
import { compilePattern } from './pattern.ts'

export interface Conditions {
  /** The entry must not exist. */
  readonly isCreateOnly: boolean
  /** Returns the constraint violations of a new value, or an empty list if it is valid. */
  violations(value: RawJson): readonly string[]
}

interface Constraint {
  readonly constraint_type: string
  readonly value: unknown
  readonly error_message?: string | null
}

/** Returns the reason why a value is invalid, or undefined if it is valid. */
type Check = (value: unknown) => string | undefined

/**
 * Parses the conditions of an operation. Constraints are given either in a `constraints` list,
 * where each may have its own error message, or by name, as in `{"max_value":3}`.
 * @throws {CacheInputError} If a constraint is unknown or malformed.
 */
export function conditionsIn({ text }: RawJson): Conditions {
  const {
    constraints = [],
    if_not_exists: isCreateOnly = false,
    ...named
  } = parseJson(text) as Readonly<Record<string, unknown>>
  if (!Array.isArray(constraints)) throw new CacheInputError('constraints must be a list')
  const all: readonly Constraint[] = [
    ...constraints,
    ...Object.entries(named).map(([constraint_type, value]) => ({ constraint_type, value })),
  ]
  const checks = all.map(({ constraint_type: type, error_message: message, value: limit }) => ({
    check: checkOf(type, limit),
    message,
  }))
  return {
    isCreateOnly: isCreateOnly === true,
    violations(value) {
      if (checks.length === 0) return []
      const parsed = value.parse()
      return checks.flatMap(({ check, message }) => {
        const problem = check(parsed)
        return problem === undefined ? [] : [message ?? problem]
      })
    },
  }
}

/**
 * Creates the check for a constraint from the constraint's limit.
 * @throws {CacheInputError} If the limit is invalid.
 */
type CheckMaker = (limit: unknown, type: string) => Check

const CHECKS: ReadonlyMap<string, CheckMaker> = new Map([
  ['min_value', numeric((value, min) => value < min, 'is below minimum')],
  ['max_value', numeric((value, max) => value > max, 'exceeds maximum')],
  ['min_length', sized((length, min) => length < min, 'is below minimum')],
  ['max_length', sized((length, max) => length > max, 'exceeds maximum')],
  ['type_check', ofType],
  ['regex_pattern', matching],
])
export const CONSTRAINTS: readonly string[] = [...CHECKS.keys()]

function checkOf(type: string, limit: unknown): Check {
  const check = CHECKS.get(type)
  if (check !== undefined) return check(limit, type)
  throw new CacheInputError(`there is no constraint ${type}; there are ${CONSTRAINTS.join(', ')}`)
}

function limitOf(type: string, limit: unknown): number {
  if (typeof limit === 'number') return limit
  throw new CacheInputError(`${type} needs a number`)
}

function numeric(
  isWrong: (value: number | bigint, limit: number) => boolean,
  problem: string,
): CheckMaker {
  return (given, type) => {
    const limit = limitOf(type, given)
    return (value) => {
      if (typeof value !== 'number' && typeof value !== 'bigint') return 'Value is not numeric'
      return isWrong(value, limit) ? `Value ${value} ${problem} ${limit}` : undefined
    }
  }
}

function sized(isWrong: (length: number, limit: number) => boolean, problem: string): CheckMaker {
  return (given, type) => {
    const limit = limitOf(type, given)
    return (value) => {
      const members = isObject(value) ? Object.keys(value) : value
      if (typeof members !== 'string' && !Array.isArray(members)) return 'Value has no length'
      const { length } = members
      return isWrong(length, limit) ? `Length ${length} ${problem} ${limit}` : undefined
    }
  }
}

function ofType(limit: unknown): Check {
  const wanted = typeof limit === 'string' ? TYPES.get(limit) : undefined
  if (wanted === undefined)
    throw new CacheInputError(`type_check needs one of ${[...TYPES.keys()].join(', ')}`)
  return (value) => (wanted(value) ? undefined : `Value is not of type ${limit}`)
}

function matching(limit: unknown): Check {
  if (typeof limit !== 'string')
    throw new CacheInputError('regex_pattern needs a regular expression')
  const matches = compilePattern(limit)
  return (value) =>
    typeof value === 'string' && matches(value) ? undefined : `Value does not match ${limit}`
}

const isText = (value: unknown): boolean => typeof value === 'string'
const isNumber = (value: unknown): boolean => typeof value === 'number' || typeof value === 'bigint'
const isInteger = (value: unknown): boolean => typeof value === 'bigint' || Number.isInteger(value)
const isBoolean = (value: unknown): boolean => typeof value === 'boolean'

/** The checks for `type_check`, by type name. Both the JSON and the Python names are accepted. */
const TYPES: ReadonlyMap<string, (value: unknown) => boolean> = new Map([
  ['string', isText],
  ['number', isNumber],
  ['integer', isInteger],
  ['boolean', isBoolean],
  ['array', Array.isArray],
  ['object', isObject],
  ['str', isText],
  ['float', isNumber],
  ['int', isInteger],
  ['bool', isBoolean],
  ['list', Array.isArray],
  ['dict', isObject],
])
