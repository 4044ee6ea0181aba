/** Reads a log of any size line by line, using only a few hundred kilobytes of memory. */
import { createReadStream } from 'node:fs'
import { TextDecoder } from 'node:util'
import { CannotJudgeError } from '../tool.ts'

const CHUNK_BYTES = 256 * 1024
/**
 * Longer lines are truncated. No tool needs the rest, and a file without line breaks must not
 * exhaust the memory.
 */
const LINE_CHARACTERS_MAX = 1_000_000

/**
 * Calls `take` with each line of the file, without the line ending.
 *
 * @param start The number of bytes to skip.
 * @returns The number of lines read.
 * @throws {CannotJudgeError} If the file does not exist or cannot be read.
 */
export async function eachLine(
  file: string,
  take: (line: string) => void,
  start = 0,
): Promise<number> {
  let decoder: TextDecoder | undefined
  let rest = ''
  let lines = 0

  function give(line: string): void {
    lines++
    take(line.endsWith('\r') ? line.slice(0, -1) : line)
  }

  try {
    for await (const chunk of createReadStream(file, {
      highWaterMark: CHUNK_BYTES,
      start,
    }) as AsyncIterable<Buffer>) {
      decoder ??= new TextDecoder(encodingOf(chunk))
      const text = rest + decoder.decode(chunk, { stream: true })
      let from = 0
      for (let end = text.indexOf('\n', from); end >= 0; end = text.indexOf('\n', from)) {
        give(text.slice(from, end))
        from = end + 1
      }
      rest = text.slice(from, from + LINE_CHARACTERS_MAX)
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR')
      throw new CannotJudgeError(`missing_log=${file}`, { cause: error })
    if (code === undefined) throw error
    throw new CannotJudgeError(
      `unreadable_log=${file} (${code === 'EISDIR' ? 'it is a folder' : message})`,
      { cause: error },
    )
  }
  rest += decoder?.decode() ?? ''
  if (rest !== '') give(rest)
  return lines
}

/** Detects the encoding from the byte-order mark, because Windows programs write UTF-16. */
function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
}
