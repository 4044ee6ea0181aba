/**
 * Helpers for reading JSON responses from third-party servers. A response that does not match the
 * server's documentation causes an error that says where the mismatch is.
 */
import { memberAt } from '../../core/base/index.ts'
import { SourceError } from './source.ts'

/**
 * Parses a response body as JSON.
 * @param url The response's URL, for the error message.
 * @throws {SourceError} If the body is not JSON.
 */
export function jsonOf(text: string, url: string): unknown {
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw new SourceError(`${url} answered with something that is not JSON`, { cause })
  }
}

/**
 * Returns the array at a path in a response.
 * @throws {SourceError} If there is no array at that path.
 */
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

/** Returns the value at a path if it is a valid port number. */
export function portIn(value: unknown, ...path: readonly string[]): number | undefined {
  const found = memberAt(value, ...path)
  return typeof found === 'number' && Number.isInteger(found) && found > 0 && found < 65_536
    ? found
    : undefined
}
