/** `mpreg trace` shows what each node did for a new call, or for one whose trace was kept. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { RpcError, TracedCall } from '../../client.ts'
import { type CallSpan, type ManagementAnswer, traceRows } from '../../core/wire/index.ts'
import { type CallFlags, callable, callOptions, value, withClient } from './client.ts'
import { answerFailure } from './monitoring/answers.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from './options/monitoring-options.ts'
import { positiveSeconds } from './options/option-values.ts'
import { compactWord, type FormatFlags, formatOption, printJson } from './output/body-output.ts'
import { indentJson } from './output/json-output.ts'
import { printable } from './output/lines.ts'
import { CommandFailure } from './output/outcome.ts'
import { notice } from './output/remark.ts'
import { rpcFailureLines } from './output/rpc-failure.ts'
import { type Cell, colors, tableText } from './output/table.ts'
import { waterfallOf, waterfallText } from './trace-jobs.ts'
import { type TimelineRow, timelineOf } from './trace-timeline.ts'
import { askTrace } from './traces/ask-trace.ts'
import { declareTraceList } from './traces/list.ts'
import { lackLines, traceText } from './traces/trace-text.ts'

interface TraceFlags extends CallFlags, FormatFlags {
  readonly jobs?: number
}

type KeptTrace = ManagementAnswer<'/timelines/{id}'>

interface ShowFlags extends MonitoringFlags, FormatFlags {
  readonly whole?: boolean
  readonly beside?: string
}

export function declareTraceCommands(trace: Command): void {
  callable(trace.command('call'))
    .description(
      'Call a function, and show what each node did for it and how long that took. Needs no collector.',
    )
    .option(
      '--jobs <seconds>',
      'wait this long, then also show the jobs that the call submitted; needs the monitoring service',
      positiveSeconds,
    )
    .addOption(formatOption('table'))
    .action((fun: string, words: string[], flags: TraceFlags) =>
      withClient(flags, async (client) => {
        const call = await client.callTraced(callOptions(flags), fun, ...words.map(value))
        await printTrace(call, flags)
        if (call.error !== undefined)
          throw new CommandFailure(rpcFailureLines(call.error), { cause: call.error })
      }),
    )
  declareTraceList(trace.command('list'))
  monitoringOptions(trace.command('show'))
    .description('Show a kept trace, with its errors, routing decisions and log lines.')
    .argument(
      '<id>',
      'the id of the trace, its first eight digits, or the id of any request, job or run in it',
    )
    .option('--beside <id>', 'then show this trace too, to compare the two')
    .option('--whole', 'with json or compact, show the whole trace even for the id of a part')
    .addOption(formatOption('table'))
    .action(showTrace)
}

async function showTrace(id: string, flags: ShowFlags): Promise<void> {
  const { beside, format = 'table', whole = format === 'table' } = flags
  const ask = (one: string) => askTrace(monitorClient(flags), one, { isWhole: whole })
  const answer = await ask(id)
  if (answer.status !== 200) throw answerFailure(answer)
  const trace = answer.body as KeptTrace
  // The first trace is worth printing even if the second one is no longer kept.
  const second = beside === undefined ? undefined : await ask(beside)
  const other = second?.status === 200 ? (second.body as KeptTrace) : undefined
  const textOf = (one: KeptTrace): string =>
    format === 'table'
      ? traceText(other ? { ...one, good: undefined } : one)
      : compactWaterfall(one.spans)
  if (format === 'json') printJson({ ...trace, ...(other && { beside: other }) })
  else process.stdout.write(`${textOf(trace)}\n${other ? `\nBeside it:\n${textOf(other)}\n` : ''}`)
  const lacks = lackLines(trace)
  if (second && !other) lacks.push(`The trace ${printable(`${beside}`)} could not be read.`)
  if (lacks.length > 0) notice(...lacks)
}

async function printTrace(call: TracedCall, flags: TraceFlags): Promise<void> {
  const { format = 'table', jobs } = flags
  const rows = timelineOf(call.trace)
  const print = (text: string) => process.stdout.write(`${text}\n`)
  if (format !== 'json') print(format === 'table' ? timelineText(call, rows) : compactText(rows))
  const waterfall =
    jobs === undefined
      ? undefined
      : await sleep(jobs * 1000).then(() => waterfallOf(call.trace, flags))
  if (format === 'json') print(jsonText(call, rows, waterfall))
  else if (waterfall !== undefined)
    print(format === 'table' ? waterfallText(waterfall) : compactWaterfall(waterfall))
}

const HEAD = ['hop', 'node', 'event', 'offset ms', 'took ms', 'network ms']

function timelineText({ result, traceId }: TracedCall, rows: readonly TimelineRow[]): string {
  return [
    ...(result === undefined ? [] : [indentJson(result.text), '']),
    tableText({ head: HEAD, rows: rows.map(cellsOf) }),
    printable(`trace ${traceId}`),
    colors.dim(
      "took: measured by each node's own clock. network: both ways between two nodes, the difference of what they took.",
    ),
    colors.dim(
      'offset: with ~ an estimate that assumes equal times in both directions; clocks of nodes are not compared.',
    ),
  ].join('\n')
}

function cellsOf(row: TimelineRow): Cell[] {
  const { error, hop, network_ms, node, offset_estimated, offset_ms, took_ms } = row
  const what =
    error === null ? eventText(row) : { text: `${eventText(row)} ${error}`, paint: colors.red }
  return [
    String(hop),
    node,
    what,
    `${offset_estimated && offset_ms !== null ? '~' : ''}${shown(offset_ms)}`,
    shown(took_ms),
    shown(network_ms),
  ]
}

function eventText({ attributes, event, subject }: TimelineRow): string {
  const words = [event, subject]
  const command = attributes['mpreg.command']
  // Labels that start with @ are generated and carry no information.
  if (event === 'command' && typeof command === 'string' && !command.startsWith('@'))
    words.push(`as ${command}`)
  if (event === 'call' && typeof attributes['mpreg.next_hop'] === 'string')
    words.push(`on ${String(attributes['mpreg.target_node'])}`)
  if (event === 'dial')
    words.push(
      String(attributes['mpreg.target_node']),
      attributes['mpreg.linked'] === true ? '' : 'in vain',
    )
  return words
    .filter((word) => word !== null)
    .join(' ')
    .trimEnd()
}

function shown(ms: number | null): string {
  return ms === null ? '-' : ms.toFixed(2)
}

function compactText(rows: readonly TimelineRow[]): string {
  return rows
    .map((row) => {
      const { error, hop, network_ms, node, offset_ms, took_ms } = row
      const measures = `offset_ms=${shown(offset_ms)} took_ms=${shown(took_ms)} network_ms=${shown(network_ms)}`
      return `hop=${hop} node=${compactWord(node)} event=${compactWord(eventText(row))} ${measures}${error === null ? '' : ` error=${compactWord(error)}`}`
    })
    .join('\n')
}

function compactWaterfall(spans: readonly CallSpan[]): string {
  return traceRows(spans)
    .map(({ answer, depth, duration_ms, error, name, node_name, repeats, summary }) =>
      [
        `depth=${depth} node=${compactWord(node_name)} work=${compactWord(name)}`,
        `took_ms=${shown(repeats?.total_ms ?? duration_ms)}`,
        summary && `summary=${compactWord(summary)}`,
        answer && `answer=${compactWord(answer)}`,
        repeats && `count=${repeats.count} longest_ms=${shown(repeats.longest_ms)}`,
        error && `error=${compactWord(error)}`,
      ]
        .filter(Boolean)
        .join(' '),
    )
    .join('\n')
}

function jsonText(
  { error, result, trace, traceId }: TracedCall,
  timeline: readonly TimelineRow[],
  waterfall: readonly CallSpan[] | undefined,
): string {
  const head = JSON.stringify({
    trace_id: traceId,
    error: error === undefined ? null : errorOf(error),
    timeline,
    trace,
    waterfall,
  })
  return indentJson(`${head.slice(0, -1)},"result":${result?.text ?? 'null'}}`)
}

function errorOf({ details, message, rpcCode }: RpcError) {
  return { code: rpcCode, message, details: details ?? null }
}
