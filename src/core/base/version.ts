/**
 * Parses and compares function versions and the version constraints of callers.
 *
 * A version has the form `[v]MAJOR[.MINOR[.PATCH]]`. The parts are numbers, missing parts are 0,
 * and there is no pre-release or build suffix. A constraint is a comma-separated list of bounds,
 * all of which must hold:
 *
 *     version >= 3.0, version < 4        3.0.0 and 3.9.9, not 4.0.0
 *     v1.2   =1.2   == 1.2.0             exactly 1.2.0
 *     ''   ()                            every version
 *
 * The language is deliberately smaller than npm's ranges (no `~`, `^`, `x` or `||`), because every
 * node of a cluster must interpret it in the same way.
 */

import { printable } from './text/printable.ts'

export interface Version {
  readonly major: number
  readonly minor: number
  readonly patch: number
}

/**
 * A set of bounds that must all hold. `exact` cannot be combined with `min` or `max`. A bound that
 * is `null` does not apply.
 */
export interface VersionConstraint {
  readonly min: Version | null
  readonly max: Version | null
  readonly exact: Version | null
  readonly includeMin: boolean
  readonly includeMax: boolean
}

/** The maximum number of characters of an invalid version that its error message quotes. */
const RAW_SHOWN_MAX = 100

/** Thrown when a string, or a part of a constraint, is not a valid version. */
export class InvalidVersionError extends Error {
  readonly code = 'invalid_version'
  override readonly name = 'InvalidVersionError'

  constructor(raw: string) {
    super(
      `Invalid semantic version: ${raw.length > RAW_SHOWN_MAX ? printable(raw, RAW_SHOWN_MAX) : raw}`,
    )
  }
}

/** Thrown when the parts of a constraint are valid versions but cannot be combined. */
export class VersionConflictError extends Error {
  readonly code = 'version_conflict'
  override readonly name = 'VersionConflictError'
}

/** Returns whether `version` satisfies `constraint`. It takes a few nanoseconds. */
export function satisfies(version: Version, constraint: VersionConstraint): boolean {
  const { exact, min, max } = constraint
  if (exact !== null) return compareVersions(version, exact) === 0
  if (min !== null) {
    const order = compareVersions(version, min)
    if (order < 0 || (order === 0 && !constraint.includeMin)) return false
  }
  if (max !== null) {
    const order = compareVersions(version, max)
    if (order > 0 || (order === 0 && !constraint.includeMax)) return false
  }
  return true
}

/**
 * Returns a negative number if `a` is older than `b`, a positive number if it is newer, and 0 if
 * they are equal.
 */
export function compareVersions(a: Version, b: Version): number {
  return a.major - b.major || a.minor - b.minor || a.patch - b.patch
}

const VERSION = /^v?([0-9]+)(?:\.([0-9]+)(?:\.([0-9]+))?)?$/

/**
 * Parses `[v]MAJOR[.MINOR[.PATCH]]`, ignoring surrounding whitespace and leading zeros.
 * @throws {InvalidVersionError} If the text is not a version, or has a number above 2^53 - 1, which
 *   could not be compared exactly.
 */
export function parseVersion(text: string): Version {
  const match = VERSION.exec(text.trim())
  if (match === null) throw new InvalidVersionError(text)
  const version = {
    major: Number(match[1]),
    minor: Number(match[2] ?? 0),
    patch: Number(match[3] ?? 0),
  }
  if (
    version.major > Number.MAX_SAFE_INTEGER ||
    version.minor > Number.MAX_SAFE_INTEGER ||
    version.patch > Number.MAX_SAFE_INTEGER
  ) {
    throw new InvalidVersionError(text)
  }
  return version
}

/** Formats a version in its canonical form, `MAJOR.MINOR.PATCH`. */
export function formatVersion(version: Version): string {
  return `${version.major}.${version.minor}.${version.patch}`
}

/**
 * Constraints come with every request but there are few distinct ones, so the most recently parsed
 * ones are cached. Long constraints are not cached, because only an attacker sends them.
 */
const CACHED_MAX = 1024
const CACHED_LENGTH_MAX = 128
const parsed = new Map<string, VersionConstraint>()

/**
 * Parses a constraint. Contradictory bounds such as `<1,>2` are legal and match nothing.
 * @throws {InvalidVersionError} If a part is not a version.
 * @throws {VersionConflictError} If a repeated bound has a less restrictive version than the
 *   earlier one, or an exact version is combined with another bound.
 */
export function parseConstraint(text: string): VersionConstraint {
  const known = parsed.get(text)
  if (known !== undefined) return known
  const constraint = parseParts(text)
  if (text.length <= CACHED_LENGTH_MAX) {
    if (parsed.size >= CACHED_MAX) parsed.delete(parsed.keys().next().value as string)
    parsed.set(text, constraint)
  }
  return constraint
}

/**
 * The maximum length of a constraint. Two bounds take about fifty characters, so a longer string is
 * not a real constraint.
 */
const CONSTRAINT_LENGTH_MAX = 4096

const PART = /^(>=|<=|==|=|<|>)?(.*)$/s

function parseParts(text: string): VersionConstraint {
  let constraint: VersionConstraint = ANY
  if (text.length > CONSTRAINT_LENGTH_MAX) throw new InvalidVersionError(text)
  const bare = withoutBrackets(text.trim()).replaceAll('version', '').trim()
  for (const piece of bare.split(',')) {
    const part = piece.trim()
    if (part === '') continue
    const [, operator, rest = ''] = PART.exec(part) ?? []
    constraint = tighten(constraint, operator, parseVersion(rest.trim()))
  }
  return Object.freeze(constraint)
}

function withoutBrackets(text: string): string {
  let start = 0
  let end = text.length
  while (start < end && isBracket(text[start])) start++
  while (end > start && isBracket(text[end - 1])) end--
  return text.slice(start, end)
}

function isBracket(character: string | undefined): boolean {
  return character === '(' || character === ')'
}

const ANY: VersionConstraint = Object.freeze({
  min: null,
  max: null,
  exact: null,
  includeMin: true,
  includeMax: true,
})

function tighten(
  so: VersionConstraint,
  operator: string | undefined,
  version: Version,
): VersionConstraint {
  if (operator === '>=' || operator === '>') {
    if (so.exact !== null)
      throw new VersionConflictError('Min version cannot be combined with exact version')
    if (so.min !== null && compareVersions(version, so.min) < 0)
      throw new VersionConflictError('Min version would be downgraded')
    return { ...so, min: version, includeMin: operator === '>=' }
  }
  if (operator === '<=' || operator === '<') {
    if (so.exact !== null)
      throw new VersionConflictError('Max version cannot be combined with exact version')
    if (so.max !== null && compareVersions(version, so.max) > 0)
      throw new VersionConflictError('Max version would be upgraded')
    return { ...so, max: version, includeMax: operator === '<=' }
  }
  if (so !== ANY) throw new VersionConflictError('Exact version cannot be combined with range')
  return { ...so, exact: version }
}
