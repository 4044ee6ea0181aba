/**
 * Marks MPREG's own HTTP requests, so that they make no spans, and do not count as dependencies of
 * the application. They are known by their URL, because libraries send them after an await, and a
 * header would be visible to the server.
 */
import { withoutSpans } from '../env/without-spans.ts'

const running = new Set<URL>()

export async function asOwnRequest<T>(url: string | URL, send: () => Promise<T>): Promise<T> {
  const target = new URL(url)
  running.add(target)
  try {
    return await withoutSpans(send)
  } finally {
    running.delete(target)
  }
}

/** @param path The path with its query. */
export function isOwnRequest(host: string, path: string): boolean {
  for (const url of running)
    if (url.host === host && url.pathname === path.split('?', 1)[0]) return true
  return false
}

const OWN_CONNECTION = 'mpreg.ownConnection'

/** Marks a client of a driver that the application may use too. Other copies of MPREG see it. */
export function markOwnConnection(client: object): void {
  Object.defineProperty(client, OWN_CONNECTION, { value: true })
}

export function isOwnConnection(client: object): boolean {
  return OWN_CONNECTION in client
}

let isOpening = false

/** Creates a socket of MPREG itself, which no node observes. */
export function ownSocket<Socket extends object>(open: () => Socket): Socket {
  isOpening = true
  try {
    const socket = withoutSpans(open)
    markOwnConnection(socket)
    return socket
  } finally {
    isOpening = false
  }
}

export function isOpeningOwnSocket(): boolean {
  return isOpening
}
