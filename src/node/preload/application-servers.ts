/** Notices when the application begins to listen. The servers of the watching node do not count. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server } from 'node:net'

const LISTENED = 'tracing:net.server.listen:asyncEnd'

export class ApplicationServers {
  readonly #ignored = new WeakSet<object>()

  /** Resolves when the first server of the application listens. */
  readonly first = new Promise<void>((resolve) => {
    const listened = (message: unknown): void => {
      const { server } = message as { readonly server: Server }
      // A server that only probes for a free port has closed by then.
      setImmediate(() => {
        if (!server.listening || this.#ignored.has(server)) return
        unsubscribe(LISTENED, listened)
        resolve()
      })
    }
    subscribe(LISTENED, listened)
  })

  ignore(server: object): void {
    this.#ignored.add(server)
  }
}
