import { MpregError } from '../../core/wire/index.ts'

/** The node has not started yet, or has stopped. The `cause` is the error of its last attempt. */
export class NodeUnavailableError extends MpregError {
  override readonly name = 'NodeUnavailableError'
  readonly code = 'node_unavailable'
}
