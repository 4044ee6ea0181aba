import { MpregError } from '../../core/wire/index.ts'

/** The node has not started yet, or has stopped. The `cause` is the error of its last attempt. */
export class NodeUnavailableError extends MpregError {
  override readonly name = 'NodeUnavailableError'
  readonly code = 'node_unavailable'
}

/** The cause may name the database, so only the server's log has it. */
export function notRunning(): Response {
  const error = { code: 'unavailable', message: "the node is not running: see the server's log" }
  return Response.json({ error }, { status: 503, headers: { 'retry-after': '2' } })
}

export const NO_NODE_IN_BUILD =
  'no node runs during next build. In a page that needs one, first await connection() from next/server'
