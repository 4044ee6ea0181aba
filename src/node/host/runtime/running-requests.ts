/**
 * The HTTP requests that any server of this process is answering. Code that ends the process waits
 * for them first, also where the program has not named its servers.
 */
import { subscribe } from 'node:diagnostics_channel'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'

interface RequestStart {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly server: Server
}

const POLL_MS = 20

let shared: RunningRequests | undefined

/** Returns the one instance of the process, which knows the requests since the first call. */
export function watchRequests(): RunningRequests {
  shared ??= new RunningRequests()
  return shared
}

class RunningRequests {
  /** The latest response of each open connection. It ends after the earlier ones. */
  readonly #latest = new Map<IncomingMessage['socket'], RequestStart>()

  constructor() {
    subscribe('http.server.request.start', (message) => {
      const start = message as RequestStart
      const { socket } = start.request
      if (!this.#latest.has(socket)) socket.once('close', () => this.#latest.delete(socket))
      this.#latest.set(socket, start)
    })
  }

  /**
   * Stops the busy servers from accepting more, and waits for their requests.
   * @returns how many requests still run when the time is over
   */
  async finish(longestMs: number): Promise<number> {
    const deadlineMs = performance.now() + longestMs
    for (;;) {
      const running = [...this.#latest.values()].filter(isRunning)
      if (running.length === 0 || performance.now() >= deadlineMs) return running.length
      for (const { response, server } of running) {
        response.shouldKeepAlive = false
        if (server.listening) server.close()
      }
      await sleep(POLL_MS)
    }
  }
}

/** An event stream never ends by itself, and its client reconnects. */
function isRunning({ request, response }: RequestStart): boolean {
  return !response.writableFinished && request.headers.accept !== 'text/event-stream'
}
