/** What a command of the console prints, and the filters behind its `|`. */
import { UsageError } from '../output/outcome.ts'
import type { Step } from './step.ts'

export interface OutputFilter {
  /** Undefined: every line. */
  readonly isWanted?: (line: string) => boolean
  /** The number of lines in place of them. */
  readonly isCount?: true
  /** The answer as JSON. */
  readonly isJson?: true
}

/**
 * What can follow a `|`.
 * @param found is called with the filter once it is complete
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
      { word: 'count', about: 'How many lines', next: () => complete({ isCount: true }) },
      { word: 'json', about: 'The whole answer as JSON', next: () => complete({ isJson: true }) },
    ],
  }
}

/** They get whole lines. */
export interface Writers {
  readonly write: (text: string) => void
  /** Page by page, where somebody reads. */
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
    throw new UsageError(`'${text}' is no regular expression.`, { cause: error })
  }
}
