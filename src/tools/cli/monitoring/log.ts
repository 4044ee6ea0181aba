/**
 * `mpreg monitor log` shows and changes the log level and debug scopes of a running node, and
 * `log-lines` prints its latest log lines.
 */
import type { Command } from 'commander'
import { LOG_LINES_MAX, logLevels } from '../../../core/telemetry/index.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { anyCase, collectNames, positiveInteger, timeSpan } from '../options/option-values.ts'
import { type FormatFlags, formatOption, printBody, printShort } from '../output/body-output.ts'
import { listAt, numberAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { UsageError } from '../output/outcome.ts'
import { colored, localTime } from '../output/table.ts'
import { answerFailure, queryOf } from './answers.ts'

type Flags = MonitoringFlags & FormatFlags

interface SwitchFlags extends Flags {
  readonly all?: boolean
  readonly level?: string
  /** The debug scopes to enable, or false (`--no-scope`) to disable all of them. */
  readonly scope?: readonly string[] | false
  /** How long the change lasts, in seconds. */
  readonly for?: number
}

interface LinesFlags extends Flags {
  readonly level?: string
  readonly scope?: string
  readonly limit?: number
}

/**
 * The fields that `monitor log` shows without `--all`. The rest of the response lists all available
 * scopes.
 */
const SWITCHES = ['log.level', 'log.debug_scopes', 'log.warnings']
const LEVEL_COLOURS: ReadonlyMap<string, string> = new Map([
  ['SUCCESS', 'ok'],
  ['WARNING', 'warning'],
  ['ERROR', 'error'],
  ['CRITICAL', 'critical'],
])

export function addLogCommands(monitor: Command): void {
  monitoringOptions(monitor.command('log'))
    .description(
      'Show log level and debug scopes of the node. --level and --scope change them until it restarts.',
    )
    .option(
      '--level <level>',
      `write lines of this level and above: ${logLevels.join(', ')}`,
      anyCase(logLevels),
    )
    .option(
      '--scope <scope>',
      'write DEBUG lines of only these components; repeatable',
      collectNames,
    )
    .option('--no-scope', 'stop writing DEBUG lines of components')
    .option(
      '--for <time>',
      'how long the change lasts, such as 90s, 10m or 2h; at most a day',
      timeSpan,
    )
    .option('--all', 'also list the scopes that exist')
    .addOption(formatOption('table'))
    .action(async (given: SwitchFlags) => {
      const { all = false, for: seconds, format = 'table', level, scope, ...flags } = given
      const client = monitorClient(flags)
      const isChange = level !== undefined || scope !== undefined
      if (seconds !== undefined && !isChange)
        throw new UsageError('--for needs --level, --scope or --no-scope.')
      const change = { level, debug_scopes: scope === false ? [] : scope, seconds }
      const answer = await (isChange ? client.postJson('/log', change) : client.getJson('/log'))
      const isAnswer = answer.status === 200
      if (isAnswer || format !== 'table') printShort(answer.text, format, SWITCHES, all)
      if (!isAnswer) throw answerFailure(answer)
    })

  monitoringOptions(monitor.command('log-lines'))
    .description('Print the latest log lines of the node.')
    .option('--scope <scope>', 'print only lines of scopes that start with this text')
    .option('--level <level>', 'print only lines of this level and above', anyCase(logLevels))
    .option('--limit <n>', `largest number of lines, up to ${LOG_LINES_MAX}`, positiveInteger)
    .addOption(formatOption('table'))
    .action(async ({ format = 'table', level, limit, scope, ...flags }: LinesFlags) => {
      const answer = await monitorClient(flags).getJson(
        `/log/lines?${queryOf({ scope, level, limit })}`,
      )
      if (format !== 'table') printBody(answer.text, format)
      else
        for (const line of listAt(answer.body, 'lines')) process.stdout.write(`${lineText(line)}\n`)
      if (answer.status !== 200) throw answerFailure(answer)
    })
}

/** @param prefix What precedes the level. It must be safe to print. */
export function lineText(
  line: unknown,
  prefix: string = localTime(numberAt(line, 'timestamp')),
): string {
  const level = textAt(line, 'level') ?? ''
  const kind = LEVEL_COLOURS.get(level)
  const padded = level.padEnd(8)
  const error = textAt(line, 'error')
  const head = `${prefix} ${kind === undefined ? printable(padded) : colored(kind, padded)}`
  const message = printable(`${textAt(line, 'scope') ?? ''}: ${textAt(line, 'message') ?? ''}`)
  const trace =
    error === undefined ? [] : error.split(/\r\n|[\r\n]/).map((one) => `  ${printable(one)}`)
  return [`${head} ${message}`, ...trace].join('\n')
}
