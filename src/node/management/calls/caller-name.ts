import { copiedText } from '../../../base/index.ts'
import { type Caller, knownIdentity } from '../../../rpc/index.ts'

const TEXT_MAX = 300

/** Names a caller by its credential, else as it calls itself, else by its address. */
export function callerName(caller: Caller): string {
  return caller.connectionId === ''
    ? 'this node'
    : copiedText(knownIdentity(caller) ?? caller.program ?? caller.remote, TEXT_MAX)
}
