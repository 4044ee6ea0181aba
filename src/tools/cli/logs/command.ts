/**
 * `mpreg logs` reads and follows the logs of all nodes in one stream. Lines go to standard output,
 * and notices about them to standard error.
 */

import { randomUUID } from 'node:crypto'
import type { Command } from 'commander'
import { logLevels } from '../../../core/telemetry/index.ts'
import type { FabricLog } from '../../../core/wire/index.ts'
import { lineText } from '../monitoring/log.ts'
import {
  findMonitorClient,
  type MonitoringFlags,
  serviceOptions,
} from '../options/monitoring-options.ts'
import { anyCase, collectNames, positiveInteger, timeSpan } from '../options/option-values.ts'
import { isJsonMode } from '../output/json-mode.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { keepPolling } from '../terminal/keep-polling.ts'
import { idsOfTrace, type LogsQuery, statusOf } from './ask-logs.ts'
import { lackNotices, linesText, stateNotices } from './log-notices.ts'
import { LogPosition } from './log-position.ts'
import { LogSource } from './log-source.ts'
import { preciseTime } from './precise-time.ts'

interface LogsFlags extends MonitoringFlags {
  readonly follow?: boolean
  /** How long to follow, in seconds. */
  readonly for?: number
  readonly scope?: readonly string[]
  readonly node?: readonly string[]
  readonly level?: string
  readonly text?: string
  readonly id?: string
  readonly limit?: number
}

const LINES_BEFORE_FOLLOWING = 10
const DAY_SECONDS = 86_400
const NAME_WIDTH_MAX = 24

export function declareLogsCommand(command: Command): void {
  serviceOptions(command)
    .option('-f, --follow', 'keep printing new lines, and keep the scopes switched on meanwhile')
    .option('--for <time>', 'follow for this long, such as 90s or 10m; at most a day', timeSpan)
    .option('--scope <scope>', 'only lines of these components; repeatable', collectNames)
    .option('--level <level>', 'only lines of this level and above', anyCase(logLevels))
    .option('--node <name>', 'only lines of these nodes, by name or URL; repeatable', collectNames)
    .option('--text <text>', 'only lines that contain this text, in any case')
    .option('--id <id>', 'only lines about the trace, request, job or run with this id')
    .option(
      '--limit <n>',
      `number of past lines; default: 200, or ${LINES_BEFORE_FOLLOWING} when following`,
      positiveInteger,
    )
    .action(async (flags: LogsFlags) => {
      const { for: seconds, level, limit, node: nodes, scope: scopes, text } = flags
      if ((seconds ?? 0) > DAY_SECONDS)
        throw new UsageError('--for takes at most 24h. Use --follow to follow without an end.')
      if (level === 'DEBUG' && scopes === undefined)
        notice('--level only filters. To switch DEBUG lines on, add --follow and --scope.')
      const source = new LogSource(flags)
      const findNode = () => findMonitorClient(flags)
      const ids = flags.id === undefined ? undefined : await idsOfTrace(flags.id, findNode)
      const query = { scopes, nodes, level, text, ids, limit }
      if (flags.follow || seconds !== undefined) await follow(source, query, seconds)
      else await readOnce(source, query)
    })
}

async function readOnce(source: LogSource, query: LogsQuery): Promise<void> {
  const reading = await source.read(query, new AbortController().signal)
  const { lines, nodes, omitted, remarks, stored } = reading
  const notices = [...stateNotices(reading), ...lackNotices(reading, query), ...remarks]
  if (nodes.length === 0 && !stored?.nodes.length)
    throw new CommandFailure(['Error: No log could be read.', ...notices])
  printLines(reading)
  if (lines.length === 0) notices.unshift('None of the lines that the nodes keep matches.')
  if (omitted > 0) notices.push(`Left out ${linesText(omitted)} before these. Raise --limit.`)
  tell(notices)
}

async function follow(source: LogSource, filter: LogsQuery, seconds?: number): Promise<void> {
  const query = { ...filter, follower: filter.scopes && randomUUID() }
  const position = new LogPosition()
  try {
    await keepPolling(seconds, {
      async begin(signal) {
        const limit = query.limit ?? LINES_BEFORE_FOLLOWING
        const first = await source.read({ ...query, limit }, signal)
        printLines(first)
        tell([...position.advance(first), ...lackNotices(first, query)])
      },
      poll: (signal) => poll(source, query, position, signal),
    })
  } finally {
    if (query.follower !== undefined) await source.release(query)
  }
}

async function poll(
  source: LogSource,
  query: LogsQuery,
  position: LogPosition,
  signal: AbortSignal,
): Promise<void> {
  try {
    const reading = await source.read({ ...query, limit: undefined, after: position.after }, signal)
    tell(position.advance(reading))
    printLines(reading)
  } catch (error) {
    // Waiting does not bring back a token, and does not make the request smaller.
    if (!(error instanceof CommandFailure) || [400, 401, 413].includes(statusOf(error))) throw error
    tell(position.interrupt(error.lines))
  }
}

function printLines({ lines, nodes }: FabricLog): void {
  const names = [...nodes.map(({ name }) => name), ...lines.map(({ node }) => node)]
  const width = Math.min(NAME_WIDTH_MAX, Math.max(...names.map(({ length }) => length)))
  const texts = lines.map((line) =>
    isJsonMode()
      ? JSON.stringify(line)
      : lineText(line, `${preciseTime(line.timestamp)} ${printable(line.node).padEnd(width)}`),
  )
  if (texts.length > 0) process.stdout.write(`${texts.join('\n')}\n`)
}

function tell(notices: readonly string[]): void {
  if (notices.length > 0) notice(...notices)
}
