/**
 * Stands in for the clock and the resolver of a replica's machine, which a test must not change.
 */
import { setTimeout as sleep } from 'node:timers/promises'

interface NameService {
  getaddrinfo(request: object, name: string, ...options: unknown[]): number
}

/**
 * Steps the wall clock of this process. As on a real machine, the monotonic clock is unaffected.
 */
export function stepClock(offsetMs: number): void {
  const { now } = Date
  Date.now = () => now() + offsetMs
  globalThis.Date = new Proxy(Date, {
    construct: (target, given, newTarget) =>
      Reflect.construct(target, given.length === 0 ? [Date.now()] : given, newTarget),
  })
}

/**
 * Resolves `name` to `address` after a delay, without any query. This replaces the call into the C
 * library, so all of Node.js above it behaves as it does with a real resolver.
 */
export function addHost(name: string, address: string, delayMs: () => number): void {
  const service = (process as unknown as { binding(name: string): NameService }).binding(
    'cares_wrap',
  )
  const { getaddrinfo } = service
  service.getaddrinfo = (request, asked, ...options) => {
    if (asked !== name) return getaddrinfo(request, asked, ...options)
    void sleep(delayMs()).then(() => getaddrinfo(request, address, ...options))
    return 0
  }
}
