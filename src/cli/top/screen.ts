/**
 * The terminal while a live picture is on it. It draws on the alternate screen, so that what was
 * there before comes back, and whatever ends the picture - a key, a signal, a failure - leaves the
 * terminal as it was.
 */
const ENTER = '\x1b[?1049h\x1b[?25l'
const LEAVE = '\x1b[?25h\x1b[?1049l'
const HOME = '\x1b[H'
const CLEAR_LINE = '\x1b[K'
const CLEAR_BELOW = '\x1b[J'
/** Ctrl-C and Ctrl-D do not become signals in raw mode. */
const QUIT = ['q', 'Q', '\x03', '\x04']

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

export class Screen {
  readonly #closing = new AbortController()
  /** Aborts when the user wants to leave. */
  readonly closed: AbortSignal = this.#closing.signal
  readonly #redraw: () => void
  #isOpen = true

  /** @param redraw is called when the size has changed */
  constructor(redraw: () => void) {
    this.#redraw = redraw
    const { stdin, stdout } = process
    stdout.write(ENTER)
    // Without a keyboard Ctrl-C arrives as a signal.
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

  /** Replaces what is shown; lines must fit. */
  draw(lines: readonly string[]): void {
    const text = lines.map((line) => line + CLEAR_LINE).join('\r\n')
    if (this.#isOpen) process.stdout.write(`${HOME}${text}${CLEAR_BELOW}`)
  }

  /** Idempotent. */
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
