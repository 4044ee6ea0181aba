/**
 * Passes the arguments of a call to an `authorize` hook without opening the function to everyone.
 *
 * A hook such as `(call, isMaintenance = false)` would take the list of arguments, which is truthy
 * and which the caller chooses, for its own parameter. If the hook's source does not show what it
 * expects, a call is admitted only if it is safe either way.
 */
import { RPC_CODES, RpcError } from '../../wire/index.ts'
import type { Call } from '../call.ts'
import { parameterList } from './parameters.ts'

type Authorize = (call: Call, args: readonly unknown[]) => boolean | Promise<boolean>
type AuthorizeByCall = (call: Call) => boolean | Promise<boolean>

/** The function's own authorisation refused the call, so the function did not run. */
export class NotAuthorized extends RpcError {
  constructor(why: string) {
    super({ code: RPC_CODES.forbidden, message: 'forbidden', details: `ForbiddenError: ${why}` })
  }
}

/** Matches a parameter that is plainly meant for the arguments: `args`, `args = []` or `[id]`. */
const FOR_ARGUMENTS = /^(?:_*(?:args|params)|\[[^=]*\])(?:\s*=\s*\[\s*\])?$/
const HAS_DEFAULT = /^[\w$]+\s*=(?!\s*\[\s*\]$)/
/** Matches the object `arguments` in code, and seldom the word in a message or a comment. */
const USES_ARGUMENTS = /\barguments\s*[[.,)]|(?:=|\.\.\.)\s*arguments\b/

/** Returns a hook that may be called with the arguments, which is the given one if possible. */
export function safeWithArguments(hook: Authorize): Authorize {
  const source = Function.prototype.toString.call(hook)
  const parameters = USES_ARGUMENTS.test(source) ? undefined : parameterList(source)
  if (parameters === undefined || parameters[0]?.startsWith('...')) return askingTwice(hook)
  const [, second] = parameters
  if (second === undefined || FOR_ARGUMENTS.test(second)) return hook
  if (HAS_DEFAULT.test(second)) return (call) => (hook as AuthorizeByCall)(call)
  return askingTwice(hook)
}

/**
 * Serves wrappers, bound functions and minified code. A hook that requires a second parameter and
 * reads it as a list is believed. Any other must also admit the call without the arguments, unless
 * it cannot run without them.
 */
function askingTwice(hook: Authorize): Authorize {
  return async (call, args) => {
    let wasRead = false
    const watched = new Proxy(args, {
      get(list, key) {
        // Returning the list from an async hook looks up `then`, which is no use of its content.
        wasRead ||= key in list
        return Reflect.get(list, key)
      },
    })
    if (!(await hook(call, watched))) return false
    if (wasRead && hook.length >= 2) return true
    try {
      if (await (hook as AuthorizeByCall)(call)) return true
    } catch (error) {
      // The name is compared, because the error may come from another realm, as under Jest.
      if (wasRead && (error as Error | undefined)?.name === 'TypeError') return true
      throw error
    }
    throw new NotAuthorized(
      "'authorize' admits this call only if it gets a second argument. If it is meant to read the arguments of the call, declare it as (call, args) => …",
    )
  }
}
