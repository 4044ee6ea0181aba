/**
 * Parses hand-written JSON. A duplicate key is an error here, whereas `JSON.parse` would use its
 * last value.
 */
import { findJsonMistake, type SyntaxMistake } from './json-syntax.ts'

/**
 * Thrown for text that is not valid JSON or has a duplicate key. The message says what is wrong and
 * where. It quotes no values, because they may be secrets.
 */
export class JsonTextError extends Error {
  override readonly name = 'JsonTextError'
  readonly code: 'json_syntax' | 'json_duplicate_key'
  /** The line of the mistake. Lines and columns both start at 1. */
  readonly line: number
  readonly column: number

  constructor(
    { isDuplicate = false, what }: Omit<SyntaxMistake, 'offset'>,
    line: number,
    column: number,
  ) {
    super(`${what} (line ${line}, column ${column})`)
    this.code = isDuplicate ? 'json_duplicate_key' : 'json_syntax'
    this.line = line
    this.column = column
  }
}

/** @throws {JsonTextError} If the text is not valid JSON or has a duplicate key. */
export function parseJsonText(text: string): unknown {
  const mistake = findJsonMistake(text)
  if (mistake === undefined) return JSON.parse(text)
  const lineStart = text.lastIndexOf('\n', mistake.offset - 1) + 1
  throw new JsonTextError(
    mistake,
    text.slice(0, lineStart).split('\n').length,
    mistake.offset - lineStart + 1,
  )
}
