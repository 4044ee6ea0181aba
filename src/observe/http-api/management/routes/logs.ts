/** `/logs` reads and follows the logs of all nodes of the cluster. */
import { memberAt } from '../../../../core/base/index.ts'
import { logsRequest, managementAnswers } from '../../../../core/wire/index.ts'
import { whyNotLocal } from '../../access.ts'
import { RequestRefusal } from '../../errors.ts'
import { queryCount, queryText } from '../../route.ts'
import { knownLevel, LINES_QUERY, LINES_SHOWN } from '../../routes/log.ts'
import { bearerOf } from '../../secret.ts'
import { LOCAL_TOKEN_HOLDER, type LocalToken } from '../local-token.ts'
import type { LogsCaller, LogsQuestion } from '../log-views.ts'
import {
  type ManagementContext,
  type ManagementRequest,
  type ManagementRoute,
  queryTexts,
} from '../route.ts'

const LINES_MAX = 10_000
const NAMES_MAX = 50
const NAME_CHARACTERS_MAX = 200

/** @param host The address that the service listens on. */
export function logsRoutes(
  { views: { logs } }: ManagementContext,
  localToken: LocalToken,
  host: string,
): ManagementRoute[] {
  if (logs === undefined) return []
  return [
    {
      // The cursors of a large cluster would not fit into a URL.
      method: 'POST',
      path: '/logs',
      description: 'The log lines of all nodes of this cluster, and the nodes that are missing',
      permission: 'read',
      isPolled: true,
      takesLocalToken: true,
      query: {
        scope: `${LINES_QUERY.scope}; repeatable`,
        level: LINES_QUERY.level,
        node: 'Only the node with this name or URL; repeatable',
        text: 'Only lines that contain this text, in any case',
        id: 'Only lines about the trace, request, job or run with this id; repeatable',
        limit: `Maximum number of lines, up to ${LINES_MAX}; default ${LINES_SHOWN}, or the maximum with cursors`,
        follower:
          'A random id, under which an operator keeps the scopes on for 15 seconds. Without scopes, it ends that lease',
      },
      body: logsRequest,
      answer: managementAnswers['/logs'],
      reply: (request) => logs.read(questionOf(request), callerOf(request, host)),
    },
    {
      method: 'POST',
      path: '/logs/local-token',
      description:
        "Write a token for this node's log to a file that only the node's user can read. Only over loopback",
      permission: null,
      answer: managementAnswers['/logs/local-token'],
      reply: ({ credentials }) => ({ file: localToken.offer(credentials) }),
    },
  ]
}

function questionOf(request: ManagementRequest): LogsQuestion {
  const level = queryText(request, 'level')
  const after = cursorsOf(memberAt(request.body, 'after'))
  return {
    scopes: namesOf(request, 'scope'),
    level: level === undefined ? undefined : knownLevel(level),
    text: queryTexts(request, 'text')[0],
    ids: namesOf(request, 'id'),
    nodes: namesOf(request, 'node'),
    limit: queryCount(request, 'limit', after === undefined ? LINES_SHOWN : LINES_MAX, LINES_MAX),
    after,
    follower: namesOf(request, 'follower')[0],
  }
}

export function callerOf({ actor, credentials }: ManagementRequest, host: string): LogsCaller {
  return {
    name: actor?.name ?? '',
    address: credentials.address,
    // An actor without a token has the role of an operator only in name.
    role: actor?.isValid === undefined ? null : actor.role,
    token: bearerOf(credentials.authorization) ?? credentials.apiKey,
    proof: actor?.proof,
    isLocal: whyNotLocal(credentials, host) === undefined,
    mayOperate: actor?.permissions.includes('operate') === true,
    hasLocalToken: actor === LOCAL_TOKEN_HOLDER,
  }
}

export function namesOf(request: ManagementRequest, parameter: string): readonly string[] {
  const names = queryTexts(request, parameter).map((name) => name.trim())
  const isUsable = (name: string): boolean => name !== '' && name.length <= NAME_CHARACTERS_MAX
  if (names.length <= NAMES_MAX && names.every(isUsable)) return names
  throw new RequestRefusal(
    400,
    `${parameter} takes at most ${NAMES_MAX} values of 1 to ${NAME_CHARACTERS_MAX} characters`,
  )
}

function cursorsOf(after: unknown): LogsQuestion['after'] {
  if (after === undefined) return undefined
  const isMap = typeof after === 'object' && after !== null && !Array.isArray(after)
  if (isMap && Object.values(after).every(isCursor)) return after as LogsQuestion['after']
  throw new RequestRefusal(400, 'after must map node ids to the cursors of an earlier answer')
}

function isCursor(cursor: unknown): boolean {
  const line = memberAt(cursor, 'line')
  const isLine = Number.isSafeInteger(line) && Number(line) >= 0
  return isLine && typeof memberAt(cursor, 'process') === 'string'
}
