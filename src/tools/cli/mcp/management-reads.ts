/** How the tools read an answer, or a page of a list, from the management API. */
import { memberAt } from '../../../core/base/index.ts'
import { answerFailure, queryOf } from '../monitoring/answers.ts'
import type { JsonAnswer, MonitorClient } from '../monitoring/client.ts'
import { textAt } from '../output/json-value.ts'
import type { Reply } from './bounded-text.ts'
import { ToolFailure } from './failure-text.ts'
import { textInput } from './tool.ts'

type Query = Parameters<typeof queryOf>[0]

export const ROWS = 20
export const cursor = textInput('The next_cursor of the previous answer').optional()

/** @param path A path under `/mgmt/v1`. */
export async function read(
  client: MonitorClient,
  path: string,
  query: Query | URLSearchParams = {},
) {
  const search = query instanceof URLSearchParams ? query : queryOf(query)
  const answer = await client.getJson(`/mgmt/v1${path}?${search}`)
  if (answer.status === 200) return withoutEnvelope(answer.body)
  // The management API explains its own 404. A Python node does not have that API.
  if (answer.status !== 404 || textAt(answer.body, 'error', 'message') !== undefined)
    throw answerFailure(answer)
  throw new ToolFailure(
    'The server is a Python node, or no node at all, and cannot answer this tool. Ask the user to name another node.',
    { cause: answerFailure(answer) },
  )
}

export function withoutEnvelope({
  request_id: _id,
  ...body
}: JsonAnswer['body']): JsonAnswer['body'] {
  return body
}

export function paged(data: unknown, ...notes: (string | false)[]): Reply {
  const hasMore = typeof memberAt(data, 'page', 'next_cursor') === 'string'
  const more = 'The list goes on. For the next page, pass page.next_cursor as "cursor".'
  return { data, notes: [...notes, hasMore && more] }
}
