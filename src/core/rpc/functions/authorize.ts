/** The check of an `authorize` hook, and the error for a call that the hook refuses. */
import { RPC_CODES, RpcError } from '../../wire/index.ts'
import { parameterList } from './parameters.ts'
import { RegistrationError } from './registry.ts'

/** The function's own authorisation refused the call, so the function did not run. */
export class NotAuthorized extends RpcError {
  constructor(why: string) {
    super({ code: RPC_CODES.forbidden, message: 'forbidden', details: `ForbiddenError: ${why}` })
  }
}

/** Matches a parameter with a default value, other than `args = []`. */
const OWN_PARAMETER = /^(?!_*(?:args|params)\s*=\s*\[\s*\]$)[\w$]+\s*=/

/**
 * A hook such as `(call, isMaintenance = false)` would take the caller's list of arguments, which
 * is truthy, for its own parameter, and so admit everyone.
 * @throws {RegistrationError} If the hook's second parameter has a default value.
 */
export function checkAuthorize(name: string, hook: unknown): void {
  if (typeof hook !== 'function') return
  const [, second = ''] = parameterList(Function.prototype.toString.call(hook)) ?? []
  if (!OWN_PARAMETER.test(second)) return
  throw new RegistrationError(
    `${name}: 'authorize' gets the arguments of the call as its second parameter, so '${second}' never has its default. Declare it as (call) or (call, args)`,
    { code: 'invalid_option' },
  )
}
