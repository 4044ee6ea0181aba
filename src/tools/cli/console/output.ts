/** The output of a console command, and the filters that can follow its `|`. */
import { UsageError } from '../output/outcome.ts'
import type { Step } from './step.ts'

export interface OutputFilter {
  /** Selects the lines to print. If it is absent, every line is printed. */
  readonly isWanted?: (line: string) => boolean
  /** Prints the number of lines instead of the lines themselves. */
  readonly isCount?: true
  /** Prints the response as JSON. */
  readonly isJson?: true
}

/**
 * Returns the grammar step that follows a `|`.
 * @param found Called with the filter once it is fully parsed.
 */
export function filterStep(found: (filter: OutputFilter) => void = () => {}): Step {
  const complete = (filter: OutputFilter): Step => {
    found(filter)
    return { run: async () => {} }
  }
  const matching = (isWanted: boolean) => (): Step => ({
    value: {
      what: 'a regular expression',
      next(text) {
        const pattern = patternOf(text)
        return complete({ isWanted: (line) => pattern.test(line) === isWanted })
      },
    },
  })
  return {
    words: [
      { word: 'include', about: 'Only lines that match', next: matching(true) },
      { word: 'exclude', about: 'Only lines that do not match', next: matching(false) },
      { word: 'count', about: 'Count the lines', next: () => complete({ isCount: true }) },
      { word: 'json', about: 'The whole answer as JSON', next: () => complete({ isJson: true }) },
    ],
  }
}

/** The functions that write console output. They always receive complete lines. */
export interface Writers {
  readonly write: (text: string) => void
  /** Writes through a pager. It is set only in interactive sessions. */
  readonly writePaged?: ((text: string) => void) | undefined
}

export class Output {
  readonly #filters: readonly OutputFilter[]
  readonly #writers: Writers
  #lines = 0

  constructor(filters: readonly OutputFilter[], writers: Writers) {
    this.#filters = filters
    this.#writers = writers
  }

  readonly print = (text: string): void => this.#select(text, this.#writers.writePaged)
  readonly printLive = (text: string): void => this.#select(text, this.#writers.write)

  #select(text: string, write = this.#writers.write): void {
    if (text === '') return
    const lines = text
      .split('\n')
      .filter((line) => this.#filters.every(({ isWanted }) => isWanted?.(line) ?? true))
    this.#lines += lines.length
    if (lines.length > 0 && !this.#isCounted) write(`${lines.join('\n')}\n`)
  }

  end(): void {
    if (this.#isCounted) this.#writers.write(`${this.#lines}\n`)
  }

  get #isCounted(): boolean {
    return this.#filters.some(({ isCount }) => isCount)
  }
}

function patternOf(text: string): RegExp {
  try {
    return new RegExp(text)
  } catch (error) {
    throw new UsageError(`'${text}' is not a valid regular expression.`, { cause: error })
  }
}
