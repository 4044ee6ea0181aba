/** Splits a text into at least one piece, and never between the halves of a surrogate pair. */
export function splitText(text: string, charactersMax: number): string[] {
  const pieces: string[] = []
  let start = 0
  do {
    let end = start + charactersMax
    if ((text.codePointAt(end - 1) ?? 0) > 0xffff) end--
    pieces.push(text.slice(start, end))
    start = end
  } while (start < text.length)
  return pieces
}
