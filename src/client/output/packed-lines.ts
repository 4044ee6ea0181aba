/**
 * A queue of lines that takes about as much memory as their text. A string for each token would
 * take many times its size, so the lines are joined into blocks.
 */
import { OUTPUT_BATCH_CHARACTERS } from '../../wire/browser.ts'

/** Some lines, joined by line breaks. It fits into one batch, unless it is a single long line. */
interface Block {
  readonly text: string
  readonly count: number
}

export class PackedLines {
  readonly #blocks: Block[] = []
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

  /** Returns the oldest lines, which later ones do not join. The queue must not be empty. */
  first(): Block {
    if (this.#blocks.length === 0) this.#seal()
    return this.#blocks[0] as Block
  }

  /** Removes this many lines of the block that `first` has returned. */
  drop(count: number): void {
    const { count: all, text } = this.#blocks.shift() as Block
    const rest = count < all ? text.split('\n').slice(count).join('\n') : undefined
    if (rest !== undefined) this.#blocks.unshift({ text: rest, count: all - count })
    this.characters -= text.length - (rest?.length ?? -1)
    this.length -= count
  }

  #seal(): void {
    const open = this.#open
    if (open.length > 0) this.#blocks.push({ text: open.join('\n'), count: open.length })
    this.#open = []
    this.#openCharacters = 0
  }
}
