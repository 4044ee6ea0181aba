/** The kinds of thing that `stopOnSignals` stops, and how each is stopped. */
import type { Server } from 'node:net'
import { isServer } from '../../../core/platform/is-server.ts'

/**
 * A function, or an object with a `stop` or `close` method, such as a consumer, a leader, a client
 * or a web server. If it returns a promise, that promise is awaited.
 */
export type StopStep = (() => unknown) | { stop(): unknown } | { close(): unknown }

/** Both methods are optional because HTTP/2 servers do not have them. */
interface WebServer extends Server {
  closeIdleConnections?(): void
  closeAllConnections?(): void
}

const IDLE_CHECK_INTERVAL_MS = 20

export function isStopStep(value: unknown): value is StopStep {
  if (typeof value === 'function') return true
  const { close, stop } = (value ?? {}) as Readonly<Record<string, unknown>>
  return typeof stop === 'function' || typeof close === 'function'
}

export function runStep(step: StopStep): unknown {
  if (isServer(step)) return closeWebServer(step)
  if (typeof step === 'function') return step()
  if ('stop' in step) return step.stop()
  const server = serverOf(step)
  return server === undefined ? step.close() : closeWebServer(server, () => step.close())
}

/**
 * Stops accepting connections, and resolves when the running requests have been answered.
 * @param close The framework's own function for closing the server. Default: `server.close()`.
 */
export async function closeWebServer(server: WebServer, close?: () => unknown): Promise<void> {
  // `close` ends only the connections that are idle now. Those that become idle later would stay
  // open until the keep-alive timeout.
  const looking = setInterval(() => server.closeIdleConnections?.(), IDLE_CHECK_INTERVAL_MS).unref()
  try {
    // The error is ignored, because it can only mean that the server is already closed.
    await (close === undefined ? new Promise((resolve) => server.close(resolve)) : close())
  } finally {
    clearInterval(looking)
  }
}

/** Aborts a web server's requests without answering them. */
export function cutConnections(step: StopStep): void {
  serverOf(step)?.closeAllConnections?.()
}

/** Returns the step itself if it is a server, or the server of a Fastify instance. */
function serverOf(step: StopStep): WebServer | undefined {
  if (isServer(step)) return step
  return 'server' in step && isServer(step.server) ? step.server : undefined
}
