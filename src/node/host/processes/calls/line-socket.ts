/**
 * A local socket between two processes of a machine. Each message is one line that consists of a
 * letter, a number and a text.
 */
import type { Socket } from 'node:net'

export interface LineHandlers {
  line(kind: string, number: number, text: string): void
  closed(): void
}

export class LineSocket {
  readonly #socket: Socket
  /** The start of a line whose end has not arrived yet. */
  #partial = ''
  /** Lines buffered during this turn of the event loop. */
  #unsent = ''

  constructor(socket: Socket, handlers: LineHandlers) {
    this.#socket = socket
    socket.setEncoding('utf8')
    socket.on('data', (chunk: string) => this.#receive(chunk, handlers))
    // Errors are ignored, because a `close` event follows each one.
    socket.on('error', () => {})
    socket.on('close', handlers.closed)
  }

  /**
   * @param text JSON text. A line break in JSON can only be white space, so it is safe to replace.
   */
  send(kind: string, number: number, text = ''): void {
    if (this.#unsent === '') process.nextTick(this.flush)
    this.#unsent += `${kind}${number} ${text.replaceAll('\n', ' ')}\n`
  }

  readonly flush = (): void => {
    if (this.#unsent !== '' && this.#socket.writable) this.#socket.write(this.#unsent)
    this.#unsent = ''
  }

  /** Sends the buffered lines and closes the socket. */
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

/** The kinds of line that are sent to the process that runs the calls. */
export const TO_RUNNER = {
  /** Carries the sender's process id and the ticket of this link. */
  hello: 'h',
  /** Carries the caller, a tab and the request. */
  call: 'c',
  /** The call's client has disconnected. */
  abandon: 'x',
  /**
   * Carries a number for the reply, the id of a process that has exited, and the number under which
   * that process handed over a call.
   */
  collect: 'f',
} as const

/** The kinds of line that the process that runs the calls sends back. */
export const FROM_RUNNER = {
  /** The ticket has been written to the journal. */
  welcome: 'w',
  /**
   * The function has returned or is awaiting something, so the call no longer keeps a core busy.
   */
  begun: 'b',
  answer: 'a',
  /** The call has not started and will not be run here. */
  returned: 'r',
  /** The outcome of the call is unknown. */
  unknown: 'u',
} as const
