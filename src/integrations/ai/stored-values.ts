/**
 * Stores JSON values of any size with a run. A value that is too large for the result of a step is
 * stored in inner steps, and the step returns only their names.
 */
import { randomUUID } from 'node:crypto'
import { NonRetryableError, type RunContext } from '../../client.ts'
import { splitText } from '../ai-client/index.ts'

/** Escaping can double the length of a piece, and a step's result has 250,000 characters. */
const PIECE_CHARACTERS = 120_000

/** The JSON of a value, or the key and the number of its pieces. */
export type StoredValue = string | { readonly key: string; readonly count: number }

export class StoredValues {
  readonly #run: Pick<RunContext, 'step'>
  /** An execution may ask for each step only once, so it keeps the texts that it has seen. */
  readonly #texts = new Map<string, string>()

  constructor(run: Pick<RunContext, 'step'>) {
    this.#run = run
  }

  /** Call it inside the step that returns its result. */
  async put(value: unknown): Promise<StoredValue> {
    const text = JSON.stringify(value)
    if (text.length <= PIECE_CHARACTERS) return text
    // An attempt that is repeated has another value, so it must not find the pieces of this one.
    const key = randomUUID()
    const pieces = splitText(text, PIECE_CHARACTERS)
    await Promise.all(pieces.map((piece, at) => this.#run.step(nameOf(key, at), () => piece)))
    this.#texts.set(key, text)
    return { key, count: pieces.length }
  }

  async get<T>(stored: StoredValue): Promise<T> {
    if (typeof stored === 'string') return JSON.parse(stored)
    const { count, key } = stored
    let text = this.#texts.get(key)
    if (text === undefined) {
      const read = (_: unknown, at: number) => this.#run.step(nameOf(key, at), failAsMissing)
      text = (await Promise.all(Array.from({ length: count }, read))).join('')
      this.#texts.set(key, text)
    }
    return JSON.parse(text)
  }
}

function nameOf(key: string, at: number): string {
  return `piece-${key}-${at}`
}

function failAsMissing(): string {
  throw new NonRetryableError('a piece of a large result is missing from the stored steps')
}
