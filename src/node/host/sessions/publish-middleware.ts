/**
 * Hooks around publications by clients, for your own logging, authorisation and metrics.
 *
 * Hooks run in registration order. `before` is synchronous, so that a connection's publications
 * stay in order. Decide anything that needs I/O, such as a database or a token service, when the
 * connection opens, or look it up in an in-memory copy. `after` and `error` see the outcome but
 * cannot change it, and are not awaited.
 */
import { isThenable } from '../../../core/base/index.ts'
import type { Caller } from '../../../core/rpc/index.ts'
import { InvalidOptionError, type Message } from '../../../core/wire/index.ts'

export interface PublishMiddleware {
  /**
   * Throw to refuse the publication. The error's text becomes the error in the acknowledgement.
   * Returning a promise also refuses the publication.
   */
  before?(message: Message, context: { readonly caller: Caller }): void
  /**
   * Called after a publication was delivered. `after`, `error` and `failed` may be async. They are
   * not awaited, and their results are ignored.
   */
  after?(
    message: Message,
    context: { readonly caller: Caller; readonly deliveries: number },
  ): unknown
  /** Called when a `before` hook refuses a publication. */
  error?(message: Message, context: { readonly caller: Caller; readonly error: unknown }): unknown
  /**
   * Called when another hook of this middleware throws or rejects too late to refuse the
   * publication. An error from this hook itself is ignored.
   */
  failed?(error: unknown): unknown
}

const HOOKS = ['before', 'after', 'error', 'failed'] as const

/**
 * Checks that middleware has at least one known hook. A misnamed hook would never run, leaving
 * whatever it guards unprotected.
 * @throws {InvalidOptionError} If there is no known hook, or a hook is not a function.
 */
export function checkHooks(where: 'calls' | 'publications', middleware: object): void {
  const hooks = HOOKS.map(
    (name) => (middleware as Readonly<Record<string, unknown>> | undefined)?.[name],
  ).filter((hook) => hook !== undefined)
  if (hooks.length > 0 && hooks.every((hook) => typeof hook === 'function')) return
  throw new InvalidOptionError(
    `hooks around ${where} must be functions named ${HOOKS.join(', ')}, at least one of them`,
  )
}

/**
 * Runs the `before` hooks, and rethrows the error with which a hook refuses the publication.
 * @throws {TypeError} If a hook returns a promise.
 */
export function runBefore(
  middleware: readonly PublishMiddleware[],
  message: Message,
  context: { readonly caller: Caller },
): void {
  try {
    for (const hooks of middleware) {
      const returned: unknown = hooks.before?.(message, context)
      if (!isThenable(returned)) continue
      watch(hooks, () => returned)
      throw new TypeError('publish hooks must be synchronous')
    }
  } catch (error) {
    for (const hooks of middleware)
      watch(hooks, () => hooks.error?.(message, { ...context, error }))
    throw error
  }
}

/** Never throws. */
export function runAfter(
  middleware: readonly PublishMiddleware[],
  message: Message,
  context: { readonly caller: Caller; readonly deliveries: number },
): void {
  for (const hooks of middleware) watch(hooks, () => hooks.after?.(message, context))
}

/**
 * Calls a hook without awaiting it. If it throws or rejects, the error goes to the `failed` hook of
 * the same middleware.
 */
function watch(hooks: PublishMiddleware, hook: () => unknown): void {
  settle(hook, (error) =>
    settle(
      () => hooks.failed?.(error),
      () => {},
    ),
  )
}

function settle(hook: () => unknown, failed: (error: unknown) => void): void {
  try {
    const pending = hook()
    if (isThenable(pending)) Promise.resolve(pending).catch(failed)
  } catch (error) {
    failed(error)
  }
}
