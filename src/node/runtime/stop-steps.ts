/** The things that `stopOnSignals` ends, and how each kind is ended. */
import { Server } from 'node:net'

/**
 * A function, or something with a method `stop` or `close`: a consumer, a leader, a client, a web
 * server. A promise is awaited.
 */
export type StopStep = (() => unknown) | { stop(): unknown } | { close(): unknown }

/** HTTP/2 servers lack both methods. */
interface WebServer extends Server {
  closeIdleConnections?(): void
  closeAllConnections?(): void
}

const IDLE_LOOK_MS = 20

export function isStopStep(value: unknown): value is StopStep {
  if (typeof value === 'function') return true
  const { close, stop } = (value ?? {}) as Readonly<Record<string, unknown>>
  return typeof stop === 'function' || typeof close === 'function'
}

export function runStep(step: StopStep): unknown {
  if (step instanceof Server) return closeWebServer(step)
  if (typeof step === 'function') return step()
  if ('stop' in step) return step.stop()
  const server = serverOf(step)
  return server === undefined ? step.close() : closeWebServer(server, () => step.close())
}

/**
 * Stops accepting, and resolves when the running requests are answered.
 * @param close the way of the server's framework; default: `server.close()`
 */
export async function closeWebServer(server: WebServer, close?: () => unknown): Promise<void> {
  // A server closes the connections that are idle now. Those that become idle later would stay for
  // its keep-alive time.
  const looking = setInterval(() => server.closeIdleConnections?.(), IDLE_LOOK_MS).unref()
  try {
    // The only error is that it is closed already.
    await (close === undefined ? new Promise((resolve) => server.close(resolve)) : close())
  } finally {
    clearInterval(looking)
  }
}

/** Ends the requests of a web server without their answers. */
export function cutConnections(step: StopStep): void {
  serverOf(step)?.closeAllConnections?.()
}

/** The step itself, or the server of a Fastify instance. */
function serverOf(step: StopStep): WebServer | undefined {
  if (step instanceof Server) return step
  return 'server' in step && step.server instanceof Server ? step.server : undefined
}
