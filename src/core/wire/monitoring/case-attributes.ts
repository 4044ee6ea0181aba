/** Builds and checks the attributes of cases. Both nodes and workers do that. */
import {
  ATTRIBUTES_MAX,
  type AttributeValue,
  boundedAttribute,
  isAttributeValue,
  type WorkScope,
} from '../../base/index.ts'
import { encodeJson } from '../codec/json.ts'
import { type StoredError, storedError } from '../systems/stored-error.ts'
import type { AttributeSource } from './attribute-sources.ts'

export interface CaseAttribute {
  readonly source: AttributeSource
  readonly name: string
  readonly value: AttributeValue
}

/** The release on which a run began. */
export const FIRST_RELEASE = 'first_release'

const FRAME_CHARACTERS_MAX = 100
const FOREIGN_FRAME = /[\\/]node_modules[\\/]|[( ]node:/
const EMPTY_RESULTS: readonly unknown[] = ['null', '""', '[]', '{}']

/** Returns the first {@link ATTRIBUTES_MAX} entries that have a name and a valid value. */
export function attributesFrom(
  source: AttributeSource,
  entries: Iterable<readonly [name: unknown, value: unknown]> = [],
): CaseAttribute[] {
  const valid = new Map<string, AttributeValue>()
  for (const [name, value] of entries) {
    if (valid.size === ATTRIBUTES_MAX) break
    if (typeof name === 'string' && isAttributeValue(value))
      valid.set(boundedAttribute(name), boundedAttribute(value))
  }
  return [...valid].map(([name, value]) => ({ source, name, value }))
}

/** Returns how often each name occurs. */
export function countAttributes(names: readonly string[]): CaseAttribute[] {
  const groups = [...Map.groupBy(names, (name) => name)]
  const counts = groups.map(([name, { length }]) => [name, length] as const)
  return attributesFrom(
    'count',
    counts.sort((a, b) => b[1] - a[1]),
  )
}

/**
 * Returns the characters of a parsed result as JSON, or 0 if it is empty. It returns NaN, which is
 * no valid attribute, if the workflow has changed the result into something that cannot be encoded.
 */
export function sizeOfResult(result: unknown): number {
  try {
    const text = encodeJson(result)
    return EMPTY_RESULTS.includes(text) ? 0 : text.length
  } catch {
    return Number.NaN
  }
}

/**
 * Returns the top frame outside Node.js and installed packages, of the innermost error with one.
 */
export function frameOf(error: StoredError | undefined): string | undefined {
  if (error === undefined) return undefined
  return frameOf(error.cause) ?? ownFrames(error.stack?.split('\n') ?? [])[0]
}

/** Returns the end of each frame of the application, which has the file and the line. */
export function ownFrames(lines: readonly string[]): string[] {
  return lines
    .filter((line) => /:\d+:\d+\)?$/.test(line) && !FOREIGN_FRAME.test(line))
    .map((line) => line.replace(/^\s*at /, '').slice(-FRAME_CHARACTERS_MAX))
}

export function frameAttributes(frame: string | undefined): CaseAttribute[] {
  return attributesFrom('code', [['frame', frame]])
}

/** Returns the valid ones among the attributes that a worker has sent. */
export function checkedAttributes(given: readonly unknown[]): CaseAttribute[] {
  const listed = given.map((one) => (one ?? {}) as Partial<CaseAttribute>)
  const from = (source: AttributeSource, ...names: unknown[]) =>
    attributesFrom(
      source,
      listed
        .filter((one) => one.source === source && (names.length === 0 || names.includes(one.name)))
        .map(({ name, value }) => [name, value]),
    )
  return [
    ...from('work', FIRST_RELEASE, 'key'),
    ...[...from('count'), ...from('size')].filter(({ value }) => typeof value === 'number'),
    ...from('code', 'frame'),
    ...from('application'),
  ]
}

/** Returns the attributes of a route, function or handler that has run in this scope. */
export function attributesOfScope(
  { attributes, nested }: Pick<WorkScope, 'attributes' | 'nested'>,
  error: unknown,
): CaseAttribute[] {
  return [
    ...countAttributes(nested?.steps.map(({ name }) => name) ?? []),
    ...(error === undefined ? [] : frameAttributes(frameOf(storedError(error)))),
    ...attributesFrom('application', attributes),
  ]
}
