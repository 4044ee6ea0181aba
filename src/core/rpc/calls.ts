/** What code needs to serve a call, without the executor, the registry and the forwarding. */
export {
  type Abortable,
  type Call,
  type CallEnd,
  type Caller,
  type CallLedger,
  Cancellation,
  originOf,
  RunningCall,
} from './call.ts'
export { directAnswer, failureObject, timeoutError } from './execution/failure-object.ts'
export { ownCall, ownCaller } from './forwarding/internal-calls.ts'
export { knownIdentity, knownUser } from './forwarding/remote-caller.ts'
export {
  bindArguments,
  declaredParameters,
  type Signature,
  signatureOf,
} from './functions/parameters.ts'
export { directSpan } from './spans.ts'
