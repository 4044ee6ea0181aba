/** Sends one request for the logs of all nodes. */
import type { FabricLog, LogCursor } from '../../../core/wire/index.ts'
import { AnswerFailure, answerFailure, queryOf } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'
import { askTrace } from '../traces/ask-trace.ts'

export interface LogsQuery {
  readonly scopes?: readonly string[] | undefined
  readonly nodes?: readonly string[] | undefined
  readonly ids?: readonly string[] | undefined
  readonly level?: string | undefined
  readonly text?: string | undefined
  readonly limit?: number | undefined
  readonly follower?: string | undefined
  readonly after?: Readonly<Record<string, LogCursor>> | undefined
}

/** @throws {CommandFailure} If the node does not answer, or refuses. */
export async function askLogs(client: MonitorClient, asked: LogsQuery): Promise<FabricLog> {
  const { after, ids = [], nodes = [], scopes = [], ...others } = asked
  const query = queryOf(others)
  for (const scope of scopes) query.append('scope', scope)
  for (const node of nodes) query.append('node', node)
  for (const id of ids) query.append('id', id)
  const search = query.size > 0 ? `?${query}` : ''
  const answer = await client.postJson(`/mgmt/v1/logs${search}`, { after })
  if (answer.status === 404)
    throw new AnswerFailure(
      `Error: ${client.url} cannot gather logs, because it is a Python node, or no node at all. Ask another node.`,
      answer.status,
    )
  if (answer.status !== 200) throw answerFailure(answer)
  if (['lines', 'nodes', 'missing', 'unknown'].every((name) => Array.isArray(answer.body[name])))
    return answer.body as FabricLog
  throw new CommandFailure(`Error: ${client.url} sent no log. Is it a node's monitoring service?`)
}

/** The id of a nested request is in few lines, so the nodes are asked for that of its trace. */
export async function idsOfTrace(
  id: string,
  findNode: () => Promise<MonitorClient>,
): Promise<string[]> {
  try {
    const traceId = textAt((await askTrace(await findNode(), id)).body, 'trace_id')
    return traceId === undefined ? [id] : [id, traceId]
  } catch (error) {
    // The local token reads only logs. Any other failure recurs with the request for the lines.
    if (error instanceof CommandFailure) return [id]
    throw error
  }
}

/** Returns the HTTP status with which a node has refused a request, or 0 for any other error. */
export function statusOf(error: unknown): number {
  return error instanceof AnswerFailure ? error.status : 0
}
