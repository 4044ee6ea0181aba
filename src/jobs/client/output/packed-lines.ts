/**
 * A queue of lines that takes about as much memory as their text. A string for each token would
 * take many times its size, so the lines are joined into blocks.
 */
import { OUTPUT_BATCH_CHARACTERS } from '../../wire/browser.ts'

export class PackedLines {
  /** Each block fits into one batch, unless it is a single long line. */
  readonly #blocks: string[] = []
  /** The lines that follow the last block. */
  #open: string[] = []
  #openCharacters = 0
  length = 0
  /** Each line counts with its line break. */
  characters = 0

  /** @param line It must have no line break. */
  push(line: string): void {
    if (this.#openCharacters + line.length >= OUTPUT_BATCH_CHARACTERS) this.#seal()
    this.#open.push(line)
    this.#openCharacters += line.length + 1
    this.characters += line.length + 1
    this.length++
  }

  /** Returns the lines of the oldest block. The queue must not be empty. */
  first(): string[] {
    if (this.#blocks.length === 0) this.#seal()
    return (this.#blocks[0] as string).split('\n')
  }

  /** Removes this many of the lines that `first` returns. */
  drop(count: number): void {
    const lines = this.first()
    for (const line of lines.splice(0, count)) this.characters -= line.length + 1
    if (lines.length > 0) this.#blocks[0] = lines.join('\n')
    else this.#blocks.shift()
    this.length -= count
  }

  #seal(): void {
    if (this.#open.length > 0) this.#blocks.push(this.#open.join('\n'))
    this.#open = []
    this.#openCharacters = 0
  }
}
