/**
 * The format of an answer in the output of its run. Each chunk of the AI SDK is written as its JSON
 * text. A longer text, such as that of a generated picture, is split into pieces, each of which
 * begins with a mark.
 */
import type { UIMessageChunk } from 'ai'
import type { OutputEvent } from '../../client.ts'
import { splitText } from './split-text.ts'

/** Escaping can double the length of a piece, and a chunk of output has 100,000 characters. */
const PIECE_CHARACTERS = 48_000
const FIRST_MARK = '<'
const MIDDLE_MARK = '+'
const LAST_MARK = '>'

export type AnswerEvent = OutputEvent<UIMessageChunk>

export function encodeChunk(chunk: UIMessageChunk): string[] {
  const pieces = splitText(JSON.stringify(chunk), PIECE_CHARACTERS)
  if (pieces.length === 1) return pieces
  return pieces.map((piece, at) => {
    if (at === 0) return FIRST_MARK + piece
    return (at === pieces.length - 1 ? LAST_MARK : MIDDLE_MARK) + piece
  })
}

/** A chunk that was split has the offset of its last piece. An incomplete one is left out. */
export async function* readAnswer(output: AsyncIterable<OutputEvent>): AsyncGenerator<AnswerEvent> {
  let joined = ''
  for await (const event of output) {
    if (event.type !== 'chunk') {
      yield event
      continue
    }
    const piece = String(event.value)
    if (piece[0] === FIRST_MARK) joined = piece.slice(1)
    else if (piece[0] === MIDDLE_MARK) joined += piece.slice(1)
    else {
      const text = piece[0] === LAST_MARK ? joined + piece.slice(1) : piece
      joined = ''
      yield { ...event, value: JSON.parse(text) }
    }
  }
}
