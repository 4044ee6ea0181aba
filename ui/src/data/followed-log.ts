/** Follows the logs of all nodes, as `mpreg logs --follow` does. */
import type {
  FabricLog,
  FabricLogLine,
  LogCursor,
  LoggingNode,
} from '../../../src/core/wire/monitoring/management-logs.ts'
import { lacksOfLog, missingSentences } from '../../../src/core/wire/monitoring/trace-wording.ts'
import { counted } from '../words.ts'
import { ask, command, Refusal } from './api.ts'
import { FEED_ROWS_MAX, type FeedSource } from './feed.ts'
import { timeText } from './time-text.ts'

export interface LogFilter {
  readonly scope: readonly string[]
  readonly node: readonly string[]
  readonly level: string | undefined
  readonly text: string | undefined
  readonly id: string | undefined
}

const PAST_LINES = 200
const WHY_OFF: Partial<Record<LoggingNode['lease'], string>> = {
  forbidden: " Switching them on needs an operator's token that is valid there.",
  full: ' Too many others are following scopes there.',
}

/** @param options.keepsScopesOn Whether the nodes write the DEBUG lines of the scopes meanwhile. */
export function followedLog(
  filter: LogFilter,
  { keepsScopesOn }: { readonly keepsScopesOn: boolean },
): FeedSource<FabricLogLine> {
  // `crypto.randomUUID` does not exist on a page that came over plain HTTP.
  const follower = keepsScopesOn ? crypto.getRandomValues(new Uint32Array(3)).join('') : undefined
  let after: Readonly<Record<string, LogCursor>> | undefined
  let ids: readonly string[] | undefined
  return {
    async read(signal) {
      ids ??= await idsOfTrace(filter.id, signal)
      const limit = after === undefined ? PAST_LINES : FEED_ROWS_MAX
      const query = { ...filter, id: ids, follower, limit }
      const log = await command('/logs', { query, signal }, { after })
      const losses =
        after === undefined ? pastLosses(log, filter) : lossesSince(after, log, log.observed_at)
      // A node that is missing from this answer goes on from its former cursor.
      const cursors = log.nodes.map(({ cursor, node_id }) => [node_id, cursor])
      after = { ...after, ...Object.fromEntries(cursors) }
      return { rows: log.lines, notices: noticesOf(log), losses }
    },
    close() {
      if (follower === undefined) return
      // If this request fails, the lease expires by itself.
      command('/logs', { query: { follower, node: filter.node, limit: 1 } }).catch(() => {})
    },
  }
}

/** The id of a nested request is in few lines, so the nodes are asked for that of its trace. */
async function idsOfTrace(id: string | undefined, signal: AbortSignal): Promise<string[]> {
  if (id === undefined) return []
  try {
    const found = await ask('/timelines/{id}', { parts: { id }, query: { whole: 'true' }, signal })
    return found.trace_id === null ? [id] : [id, found.trace_id]
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) return [id]
    throw error
  }
}

function noticesOf({ missing, nodes, unknown }: FabricLog): string[] {
  const off = Map.groupBy(
    nodes.filter(({ scopes_on }) => !scopes_on),
    ({ lease }) => WHY_OFF[lease] ?? '',
  )
  return [
    ...unknown.map((name) => `No node is called ${name}.`),
    ...missingSentences(
      missing.map((one) => ({ ...one, node: one.name, what: 'lines' })),
      timeText,
    ),
    ...[...off].map(([why, some]) => {
      const names = some.map(({ name }) => name).sort()
      const where = names.length > 5 ? counted(names.length, 'node') : names.join(', ')
      return `DEBUG lines of these scopes are off on ${where}.${why}`
    }),
  ]
}

function pastLosses(log: FabricLog, { id }: LogFilter): string[] {
  const { lines, omitted } = log
  const older = `The page leaves out ${counted(omitted, 'line')} before ${timeText(lines[0]?.timestamp ?? 0)}. Narrow the filter to see more.`
  const missing = lacksOfLog(log, { isById: id !== undefined })
  return [...missingSentences(missing, timeText), ...(omitted > 0 ? [older] : [])]
}

function lossesSince(
  after: Readonly<Record<string, LogCursor>>,
  { nodes, omitted }: FabricLog,
  at: number,
): string[] {
  const when = `At ${timeText(at)},`
  return [
    omitted > 0 && `${when} the page left out ${counted(omitted, 'line')}.`,
    ...nodes.flatMap(({ cursor, lost, name, node_id }) => [
      (after[node_id] ?? cursor).process !== cursor.process &&
        `${when} ${name} had restarted. Its last lines before that may be missing.`,
      lost > 0 && `${when} ${name} had dropped ${counted(lost, 'line')}, counted before filtering.`,
    ]),
  ].filter((one) => one !== false)
}
