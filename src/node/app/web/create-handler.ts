/** Serves the application's users in a route of a framework that uses the Fetch API. */
import type { UserOptions } from '../../../cluster/users/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'

export interface HandlerOptions extends Omit<UserOptions, 'canSubscribe'> {
  /** The path below which the framework passes requests to the handler. Default: `/mpreg`. */
  readonly path?: string | undefined
}

/** It never rejects. If the request's `signal` aborts, its answer ends at once. */
export type Handler = (request: Request) => Promise<Response>

/**
 * Returns a route handler for Next.js, Hono, SvelteKit and the like. It needs no WebSocket and no
 * port of its own, and any replica can answer any request. It serves:
 * - `POST PATH/rpc`: the calls and jobs of `<MpregProvider transport="http">`.
 * - `GET PATH/status/QUEUE/ID`: the state, progress and result of a job, as JSON.
 * - `GET PATH/output/QUEUE/ID`: its output, as Server-Sent Events.
 * @throws {InvalidOptionError} If an option is invalid, or nothing checks the logins.
 * @example
 * const handler = createHandler(node, { authenticate, canFollow })
 * export { handler as GET, handler as POST }
 */
export function createHandler(
  node: { readonly instanceId: string },
  options: HandlerOptions = {},
): Handler {
  const running = node as { createHandler?(options: HandlerOptions): Handler } | undefined
  if (typeof running?.createHandler === 'function') return running.createHandler(options)
  throw new InvalidOptionError('createHandler needs a node: await what createNode returns')
}
