/**
 * Reads the JSON of servers of others: what is not as their documentation has it is an error that
 * names the place.
 */
import { memberAt } from '../../base/index.ts'
import { SourceError } from './source.ts'

/**
 * @param url of the answer, for the error.
 * @throws SourceError
 */
export function jsonOf(text: string, url: string): unknown {
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw new SourceError(`${url} answered with something that is not JSON`, { cause })
  }
}

/** @throws SourceError unless there is a list at the path */
export function listIn(
  answer: unknown,
  url: string,
  ...path: readonly string[]
): readonly unknown[] {
  const found = memberAt(answer, ...path)
  if (Array.isArray(found)) return found
  throw new SourceError(
    `${url} answered without a list${path.length === 0 ? '' : ` "${path.join('.')}"`}`,
  )
}

export function textIn(value: unknown, ...path: readonly string[]): string | undefined {
  const found = memberAt(value, ...path)
  return typeof found === 'string' ? found : undefined
}

/** A port that can be dialled. */
export function portIn(value: unknown, ...path: readonly string[]): number | undefined {
  const found = memberAt(value, ...path)
  return typeof found === 'number' && Number.isInteger(found) && found > 0 && found < 65_536
    ? found
    : undefined
}
