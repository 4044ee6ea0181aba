/**
 * JSON that a person wrote. `JSON.parse` would use the last of two equal keys; here they are an
 * error.
 */
import { findJsonMistake, type SyntaxMistake } from './json-syntax.ts'

/**
 * Text that is not JSON, or has a key twice. The message says what is wrong and where; it quotes no
 * values, as they may be secrets.
 */
export class JsonTextError extends Error {
  override readonly name = 'JsonTextError'
  readonly code: 'json_syntax' | 'json_duplicate_key'
  /** From 1, as is the column. */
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

/** @throws JsonTextError */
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
