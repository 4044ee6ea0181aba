import { messageWithCause, RpcError, type RpcErrorObject } from '../../wire/index.ts'

/**
 * The error that `ended` receives if a function failed on another node. That node records the
 * failed call, because it has more details.
 */
export class FailedElsewhere extends RpcError {
  constructor(failure: RpcErrorObject) {
    super(failure, messageWithCause(failure))
  }
}
