/**
 * The default number of lines that the log routes return. These routes serve the log's settings and
 * its latest lines.
 */
import { LOG_LINES_MAX, logLevels, parseLogLevel } from '../../../core/telemetry/index.ts'
import { type LogChange, logChange, monitoringAnswers } from '../../../core/wire/index.ts'
import type { MonitorContext } from '../context.ts'
import { RequestRefusal } from '../errors.ts'
import { type MonitorRoute, queryCount, queryText } from '../route.ts'
import { answer, get } from './answer.ts'

export const LINES_SHOWN = 200
/** The query parameters of the routes that return log lines. */
export const LINES_QUERY = {
  scope: 'Only lines whose scope starts with this text',
  level: `Only lines of at least this level: ${logLevels.join(', ')}`,
  limit: `Maximum number of lines, up to ${LOG_LINES_MAX}; default ${LINES_SHOWN}`,
} as const
const SCOPES_MAX = 200
const SCOPE_CHARACTERS_MAX = 200
const DAY_SECONDS = 86_400

export function logRoutes(context: MonitorContext): MonitorRoute[] {
  const { log } = context.views
  return [
    get('/log', 'Current log level and debug scopes', () => answer(context, { log: log.status() })),
    {
      method: 'POST',
      path: '/log',
      description: 'Change the log level and the debug scopes. Omitted fields keep their values',
      body: logChange,
      answer: monitoringAnswers['/log'],
      reply: async ({ body, by }) =>
        answer(context, { log: await log.change(requestedChange(body), by) }),
    },
    {
      method: 'GET',
      path: '/log/lines',
      description: 'The latest lines of the log, oldest first',
      query: LINES_QUERY,
      answer: monitoringAnswers['/log/lines'],
      reply(request) {
        const scope = queryText(request, 'scope')
        const level = queryText(request, 'level')
        const lines = log.lines({
          limit: queryCount(request, 'limit', LINES_SHOWN, LOG_LINES_MAX),
          ...(scope !== undefined && { scope }),
          ...(level !== undefined && { level: knownLevel(level) }),
        })
        return answer(context, { lines })
      },
    },
  ]
}

/**
 * Validates the body of a log change request.
 * @throws {RequestRefusal} With status 400 if it is invalid.
 */
function requestedChange(body: unknown): LogChange {
  if (typeof body !== 'object' || body === null || Array.isArray(body)) {
    throw new RequestRefusal(400, 'the body must be a JSON object', ['level', 'debug_scopes'])
  }
  const { debug_scopes: scopes, level, seconds } = body as Record<string, unknown>
  if (level === undefined && scopes === undefined)
    throw new RequestRefusal(400, 'level or debug_scopes required', ['level', 'debug_scopes'])
  if (scopes !== undefined && !isScopeList(scopes)) {
    throw new RequestRefusal(
      400,
      `debug_scopes must be a list of at most ${SCOPES_MAX} names of at most ${SCOPE_CHARACTERS_MAX} characters`,
    )
  }
  if (seconds !== undefined && !isWithinDay(seconds))
    throw new RequestRefusal(400, `seconds must be a whole number from 1 to ${DAY_SECONDS}`)
  return {
    ...(level !== undefined && { level: knownLevel(level) }),
    ...(scopes !== undefined && { debug_scopes: scopes }),
    ...(seconds !== undefined && { seconds }),
  }
}

/**
 * Parses a log level, ignoring case.
 * @throws {RequestRefusal} With status 400 if the level is unknown.
 */
export function knownLevel(level: unknown): NonNullable<ReturnType<typeof parseLogLevel>> {
  const known = typeof level === 'string' ? parseLogLevel(level) : undefined
  if (known === undefined)
    throw new RequestRefusal(
      400,
      `no log level ${JSON.stringify(level)}; there are ${logLevels.join(', ')}`,
      logLevels,
    )
  return known
}

function isWithinDay(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 1 && Number(value) <= DAY_SECONDS
}

function isScopeList(value: unknown): value is string[] {
  return (
    Array.isArray(value) &&
    value.length <= SCOPES_MAX &&
    value.every((scope) => typeof scope === 'string' && scope.length <= SCOPE_CHARACTERS_MAX)
  )
}
