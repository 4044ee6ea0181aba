/** Secrets that are shown with a request. */
import { createHash, timingSafeEqual } from 'node:crypto'

export interface Secret {
  /** Takes as long whatever is shown, its length included. */
  matches(shown: string | undefined): boolean
}

/** @param text null: nothing matches */
export function secretOf(text: string | null): Secret {
  const expected = text === null ? undefined : digest(text)
  return {
    matches: (shown) =>
      expected !== undefined && shown !== undefined && timingSafeEqual(digest(shown), expected),
  }
}

/** The token of an `Authorization: Bearer` header. */
export function bearerOf(authorization: string | undefined): string | undefined {
  return authorization === undefined ? undefined : /^Bearer +(\S+) *$/i.exec(authorization)?.[1]
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
