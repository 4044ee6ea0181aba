/** Checks the secrets that are presented with a request. */
import { createHash, timingSafeEqual } from 'node:crypto'

export interface Secret {
  /** Compares in constant time, so that timing reveals neither the secret nor its length. */
  matches(shown: string | undefined): boolean
}

/**
 * Creates a checker for a secret.
 * @param text The secret. If it is null, nothing matches.
 */
export function secretOf(text: string | null): Secret {
  const expected = text === null ? undefined : digest(text)
  return {
    matches: (shown) =>
      expected !== undefined && shown !== undefined && timingSafeEqual(digest(shown), expected),
  }
}

/** Extracts the token from an `Authorization: Bearer` header. */
export function bearerOf(authorization: string | undefined): string | undefined {
  return authorization === undefined ? undefined : /^Bearer +(\S+) *$/i.exec(authorization)?.[1]
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
