/**
 * Runs the console on a terminal. Each line is read by a new readline interface, so nothing reads
 * the terminal while a command runs. That way Ctrl-C arrives as a signal, and the command can
 * prompt the user itself.
 */
import { createInterface, type Interface } from 'node:readline'
import type { Console } from './console.ts'
import { isInQuotes, typedAt } from './line.ts'

export interface Terminal {
  readonly input: NodeJS.ReadableStream
  readonly output: NodeJS.WritableStream
}

/**
 * Reads and runs commands until the user types `exit` or Ctrl-D.
 * @returns The exit code of the last command.
 */
export async function converse(console: Console, terminal: Terminal): Promise<number> {
  const prompt = new Prompt(console, terminal)
  let code = 0
  while (!console.isOver) {
    const lines = await prompt.read()
    if (lines === undefined) break
    for (const line of lines) if (!console.isOver) code = await runInterruptibly(console, line)
  }
  return code
}

async function runInterruptibly(console: Console, line: string): Promise<number> {
  const stopping = new AbortController()
  const stop = () => stopping.abort()
  process.on('SIGINT', stop)
  try {
    return await console.run(line, stopping.signal)
  } finally {
    process.off('SIGINT', stop)
  }
}

const LINES_KEPT = 1_000
/**
 * The maximum number of completions that Tab shows, since more would fill several screens. `?`
 * still reports how many there are.
 */
const OFFERED_MAX = 500

class Prompt {
  readonly #console: Console
  readonly #terminal: Terminal
  /** The command history, newest first. */
  #history: string[] = []
  /** Pasted text after the last line break. It becomes the start of the next input line. */
  #rest = ''

  constructor(console: Console, terminal: Terminal) {
    this.#console = console
    this.#terminal = terminal
  }

  /** Reads one line, or several lines that were pasted together. Returns undefined on Ctrl-D. */
  async read(): Promise<readonly string[] | undefined> {
    const { input, output } = this.#terminal
    const lines = createInterface({
      input,
      output,
      terminal: true,
      prompt: this.#console.prompt,
      history: this.#history,
      historySize: LINES_KEPT,
      removeHistoryDuplicates: true,
      completer: (text: string, done: Completed) => void this.#complete(text, done),
    })
    lines.on('history', (history) => {
      this.#history = history
    })
    const onKey = (key: string | undefined) => {
      if (key === '?') void this.#help(lines)
    }
    input.on('keypress', onKey)
    try {
      lines.prompt()
      lines.write(this.#rest)
      this.#rest = ''
      return await this.#typed(lines)
    } finally {
      input.off('keypress', onKey)
    }
  }

  #typed(lines: Interface): Promise<readonly string[] | undefined> {
    const typed: string[] = []
    return new Promise((resolve) => {
      lines.on('line', (line) => {
        // The remaining lines of a paste arrive in the same event loop turn.
        if (typed.push(line) > 1) return
        setImmediate(() => {
          this.#rest = lines.line
          lines.close()
        })
      })
      lines.on('SIGINT', () => {
        this.#terminal.output.write('^C\n')
        typed.push('')
        lines.close()
      })
      lines.on('close', () => {
        if (typed.length === 0) this.#terminal.output.write('\n')
        resolve(typed.length === 0 ? undefined : typed)
      })
    })
  }

  async #complete(text: string, done: Completed): Promise<void> {
    const all = await this.#console.suggestions(text).catch(() => [])
    const found = all.length > OFFERED_MAX ? [] : all
    const { part } = typedAt(text)
    const [only] = found
    // Add a space after a unique completion, unless it is a `NAME=` that still needs its value.
    const ending = found.length === 1 && !only?.text.endsWith('=') ? ' ' : ''
    done(null, [found.map((one) => one.text + ending), part])
  }

  /** Shows what can be typed next, and removes the question mark from the input line. */
  async #help(lines: Interface): Promise<void> {
    const before = lines.line.slice(0, lines.cursor - 1)
    if (isInQuotes(before)) return
    lines.write(null, { name: 'backspace' })
    const text = await this.#console.help(typedAt(before)).catch((error: Error) => error.message)
    this.#terminal.output.write(`\n${text}\n`)
    lines.prompt(true)
  }
}

type Completed = (error: null, result: [string[], string]) => void
