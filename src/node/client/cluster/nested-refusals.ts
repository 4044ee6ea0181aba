/**
 * Python nodes pass on the refusal of a nested call as if it were about the outer call.
 * The cluster client must not repeat a call because of that.
 */

import { CommandNotFoundError, OverloadedError } from '../../../core/client/errors.ts'
import {
  messageWithCause,
  NestedCallError,
  RPC_CODES,
  RpcError,
} from '../../../core/wire/browser.ts'

const NOT_FOUND = /^Command not found: (.+)$/
const PASSED_ON = 'another node refused a call: '

/**
 * Returns the error that a current node would have answered.
 * @param funs the functions that the request names; undefined if it is no call of the program
 */
export function withoutNestedRefusal(error: unknown, funs: readonly string[] | undefined): unknown {
  if (funs === undefined || !isNestedRefusal(error, funs)) return error
  const { message, name } = new NestedCallError(error)
  const details = `${name}: ${message}`
  const object = { code: RPC_CODES.executionFailed, message: 'RPC execution failed', details }
  return new RpcError(object, messageWithCause(object))
}

function isNestedRefusal(error: unknown, funs: readonly string[]): error is RpcError {
  if (error instanceof OverloadedError) return String(error.details).startsWith(PASSED_ON)
  if (!(error instanceof CommandNotFoundError)) return false
  const missing = NOT_FOUND.exec(String(error.details))?.[1]
  return missing !== undefined && !funs.includes(missing)
}
