/**
 * Progress travels and is stored as text. A string is sent as it is. Any
 * other value is sent as a record separator followed by JSON, as in RFC 7464.
 */
import { encodeJson, parseJson } from '../../core/wire/browser.ts'

const RECORD_SEPARATOR = '\u001e'

export function progressText(progress: unknown): string {
  // PostgreSQL cannot store U+0000, but JSON escapes it.
  const isPlain =
    typeof progress === 'string' &&
    !progress.startsWith(RECORD_SEPARATOR) &&
    !progress.includes('\0')
  return isPlain ? progress : RECORD_SEPARATOR + encodeJson(progress)
}

export function progressIn(text: string): unknown {
  try {
    return text.startsWith(RECORD_SEPARATOR) ? parseJson(text.slice(1)) : text
  } catch {
    // A consumer in another language may report any text.
    return text
  }
}
