/**
 * A local socket between two processes of a machine. Each message is a line: a letter, a number,
 * and a text.
 */
import type { Socket } from 'node:net'

export interface LineHandlers {
  line(kind: string, number: number, text: string): void
  closed(): void
}

export class LineSocket {
  readonly #socket: Socket
  /** The start of a line whose end has not come. */
  #partial = ''
  /** Lines of this turn of the event loop. */
  #unsent = ''

  constructor(socket: Socket, handlers: LineHandlers) {
    this.#socket = socket
    socket.setEncoding('utf8')
    socket.on('data', (chunk: string) => this.#receive(chunk, handlers))
    // `close` follows.
    socket.on('error', () => {})
    socket.on('close', handlers.closed)
  }

  /** @param text JSON, where a line break can only be white space */
  send(kind: string, number: number, text = ''): void {
    if (this.#unsent === '') process.nextTick(this.flush)
    this.#unsent += `${kind}${number} ${text.replaceAll('\n', ' ')}\n`
  }

  readonly flush = (): void => {
    if (this.#unsent !== '' && this.#socket.writable) this.#socket.write(this.#unsent)
    this.#unsent = ''
  }

  /** Sends what is left, and closes. */
  close(): void {
    this.flush()
    this.#socket.destroySoon()
  }

  #receive(chunk: string, handlers: LineHandlers): void {
    let start = 0
    for (let end = chunk.indexOf('\n'); end >= 0; end = chunk.indexOf('\n', start)) {
      const line = this.#partial + chunk.slice(start, end)
      const blank = line.indexOf(' ')
      this.#partial = ''
      start = end + 1
      handlers.line(line.charAt(0), Number(line.slice(1, blank)), line.slice(blank + 1))
    }
    this.#partial += chunk.slice(start)
  }
}

/** Lines to the process that runs the calls. */
export const TO_RUNNER = {
  /** The id of the sender, and the ticket of this link. */
  hello: 'h',
  /** The caller, a tab, and the request. */
  call: 'c',
  /** The client has gone. */
  abandon: 'x',
  /**
   * A number for the reply; then the id of a process that has ended, and the number under which it
   * handed over a call.
   */
  collect: 'f',
} as const

/** Lines back. */
export const FROM_RUNNER = {
  /** The ticket is in the journal. */
  welcome: 'w',
  /** The function has returned or waits: the call keeps no core busy any more. */
  begun: 'b',
  answer: 'a',
  /** The call has not begun, and will not. */
  returned: 'r',
  /** It is not known what became of the call. */
  unknown: 'u',
} as const
