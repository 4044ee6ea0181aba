/**
 * Controls the terminal during a live view. It draws on the alternate screen, so the previous
 * content returns afterwards. The terminal is restored however the view ends, whether by a key, a
 * signal or an error.
 */
const ENTER = '\x1b[?1049h\x1b[?25l'
const LEAVE = '\x1b[?25h\x1b[?1049l'
const HOME = '\x1b[H'
const CLEAR_LINE = '\x1b[K'
const CLEAR_BELOW = '\x1b[J'
/** The keys that quit. They include Ctrl-C and Ctrl-D, which arrive as plain input in raw mode. */
const QUIT = ['q', 'Q', '\x03', '\x04']

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

export class Screen {
  readonly #closing = new AbortController()
  /** Aborted when the user quits. */
  readonly closed: AbortSignal = this.#closing.signal
  readonly #redraw: () => void
  #isOpen = true

  /** @param redraw Called when the terminal is resized. */
  constructor(redraw: () => void) {
    this.#redraw = redraw
    const { stdin, stdout } = process
    stdout.write(ENTER)
    // If standard input is not a terminal, Ctrl-C arrives as a signal instead of a key.
    if (stdin.isTTY) {
      stdin.setRawMode(true)
      stdin.on('data', this.#onKey)
      stdin.resume()
    }
    for (const signal of signals) process.on(signal, this.#close)
    process.on('exit', this.restore)
    stdout.on('resize', redraw)
  }

  get size(): { readonly width: number; readonly height: number } {
    return { width: process.stdout.columns || 80, height: process.stdout.rows || 24 }
  }

  /** Replaces the screen content. The lines must fit the terminal. */
  draw(lines: readonly string[]): void {
    const text = lines.map((line) => line + CLEAR_LINE).join('\r\n')
    if (this.#isOpen) process.stdout.write(`${HOME}${text}${CLEAR_BELOW}`)
  }

  /** Restores the terminal. It is safe to call more than once. */
  readonly restore = (): void => {
    if (!this.#isOpen) return
    this.#isOpen = false
    const { stdin, stdout } = process
    stdout.off('resize', this.#redraw)
    stdin.off('data', this.#onKey)
    if (stdin.isTTY) stdin.setRawMode(false)
    stdin.pause()
    for (const signal of signals) process.off(signal, this.#close)
    process.off('exit', this.restore)
    stdout.write(LEAVE)
  }

  readonly #close = (): void => this.#closing.abort()

  readonly #onKey = (keys: Buffer): void => {
    if (QUIT.some((key) => keys.includes(key))) this.#close()
  }
}
