/**
 * Hooks around publications that clients make, for the user's own logging, authorisation and
 * metrics.
 *
 * Hooks run in registration order. `before` is synchronous, so that publications of a connection
 * keep their order: what needs to wait (a database, a token service) is decided when the connection
 * opens, or looked up from a copy in memory. `after` and `error` see the outcome and cannot change
 * it; they are not awaited.
 */
import { isThenable } from '../../base/index.ts'
import type { Caller } from '../../rpc/index.ts'
import { InvalidOptionError, type Message } from '../../wire/index.ts'

export interface PublishMiddleware {
  /**
   * Throwing refuses the publication: its text becomes the error of the acknowledgement. Returning
   * a promise refuses it, too.
   */
  before?(message: Message, context: { readonly caller: Caller }): void
  /**
   * This hook and the next two may be async. They are not awaited, and their results are ignored.
   */
  after?(
    message: Message,
    context: { readonly caller: Caller; readonly deliveries: number },
  ): unknown
  /** Called when a `before` hook refuses a publication. */
  error?(message: Message, context: { readonly caller: Caller; readonly error: unknown }): unknown
  /**
   * Called when one of the other hooks here throws or rejects where that refuses nothing any more.
   * Its own failure is dropped.
   */
  failed?(error: unknown): unknown
}

const HOOKS = ['before', 'after', 'error', 'failed'] as const

/**
 * Hooks under other names would never run, and what they guard stand open.
 * @throws InvalidOptionError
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

/** @throws what a hook threw to refuse the publication; TypeError when a hook returned a promise */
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
 * Calls a hook without awaiting it; a failure, at once or later, goes to `failed` of the same
 * hooks.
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
