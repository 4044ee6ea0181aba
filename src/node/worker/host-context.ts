/**
 * Gives steps and handlers what they need of the host's request, although they run outside its
 * async context. Vercel passes a function its OIDC token and its services only there.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { type Cancel, keptInWork, type LogScope, sharedPatch } from '../../core/base/index.ts'

type Fields = Readonly<Record<string, unknown>>

const VERCEL = Symbol.for('@vercel/request-context')
const TOKEN_HEADER = 'x-vercel-oidc-token'
/** The URL, the other headers and any unknown member may describe the user of the request. */
const SERVICES = ['waitUntil', 'cache', 'purge', 'telemetry']

const current = keptInWork(new AsyncLocalStorage<HostContext>())

const usePatch = sharedPatch('vercel-context', (patch) => {
  const holder = Reflect.get(globalThis, VERCEL)
  const { get } = holder
  patch.replace(holder, 'get', { value: () => current.getStore()?.latest ?? get.call(holder) })
})

export class HostContext {
  /** What the calls of `work` that have not returned have got from their requests. */
  readonly #lent = new Set<Fields>()

  /** The newest token is valid for the longest time. */
  get latest(): Fields | undefined {
    return [...this.#lent].at(-1)
  }

  /** Lends the host's part of the present request, until the returned function is called. */
  lend(log: LogScope): Cancel {
    const request: Fields | undefined = Reflect.get(globalThis, VERCEL)?.get?.()
    if (!request) return () => {}
    const token = Object(request.headers)[TOKEN_HEADER]
    const lent = {
      ...Object.fromEntries(SERVICES.map((name) => [name, request[name]])),
      headers: token === undefined ? {} : { [TOKEN_HEADER]: token },
    }
    const release = usePatch(log)
    this.#lent.add(lent)
    return () => {
      this.#lent.delete(lent)
      release()
    }
  }

  run<T>(work: () => T): T {
    return current.run(this, work)
  }
}
