/** How the command line prints kept traces. */
import {
  type FabricLogLine,
  type Gaps,
  type ManagementAnswer,
  type MissingEvidence,
  missingSentences,
  type TraceDetail,
  type TracedWork,
  type TraceRow,
  traceDetails,
  traceDuration,
  tracedName,
  traceHeadline,
  traceRows,
  traceRowTitle,
} from '../../../core/wire/index.ts'
import { preciseTime } from '../logs/precise-time.ts'
import { lineText } from '../monitoring/log.ts'
import { gapLines } from '../output/gap-notice.ts'
import { printable } from '../output/lines.ts'
import { colors, localTime } from '../output/table.ts'
import { waterfallText } from '../trace-jobs.ts'

type Trace = Omit<ManagementAnswer<'/timelines/{id}'>, 'observed_at' | 'request_id'>

/** Among a million kept traces, two share this many digits less than once in 500 times. */
const SHORT_ID_DIGITS = 12
const ERROR_CHARACTERS_MAX = 160
const LINES_SHOWN = 20

export function shortId({ trace_id }: Pick<TracedWork, 'trace_id'>): string {
  return trace_id.slice(0, SHORT_ID_DIGITS)
}

/** Returns one line for each piece of work, in columns. */
export function workLines(all: readonly TracedWork[]): string[] {
  const widthOf = (text: (work: TracedWork) => string): number =>
    Math.max(...all.map((work) => printable(text(work)).length))
  const [nameWidth, nodeWidth] = [widthOf(tracedName), widthOf(({ node }) => node)]
  const outcomeWidth = Math.max(
    'refused'.length,
    widthOf(({ outcome }) => outcome),
  )
  return all.map((work) => {
    const { at, duration_ms, error, node, outcome, usual_ms } = work
    const name = tracedName(work)
    const paint = outcome === 'ok' || outcome === 'slow' ? printable : colors.red
    const usual = outcome === 'slow' && usual_ms ? `usually ${traceDuration(usual_ms)}` : ''
    return [
      preciseTime(at),
      shortId(work),
      paint(outcome.padEnd(outcomeWidth)),
      traceDuration(duration_ms).padStart('1000 ms'.length),
      printable(node).padEnd(nodeWidth),
      printable(name).padEnd(nameWidth),
      printable(
        error.length > ERROR_CHARACTERS_MAX ? `${error.slice(0, ERROR_CHARACTERS_MAX)}…` : error,
      ) || usual,
    ]
      .join('  ')
      .trimEnd()
  })
}

export function lackLines(
  body: Gaps & { readonly missing?: readonly MissingEvidence[] },
): string[] {
  const needsToken = body.missing?.some(({ reason }) => reason === 'forbidden') === true
  return [
    ...gapLines(body),
    ...missingSentences(body.missing, localTime),
    ...(needsToken ? ['Pass the token with --token-file or MPREG_MONITORING_TOKEN.'] : []),
  ]
}

/** An answer about a part of a trace has only its spans. */
export function traceText({ good, lines = [], others = [], spans, work }: Trace): string {
  if (work === undefined) return waterfallText(spans)
  const rows = traceRows(spans)
  const table = waterfallText(spans, ({ error }) => error && 'failed')
  const parts = [
    [traceHeadline(work, localTime), `Trace ${work.trace_id}`].map(printable).concat(table),
    ...rows.map((row, at) => detailLines(row, traceDetails(rows, at))),
    logLines(lines, work),
    others.length === 0 ? [] : ['Other work has this id too:', ...workLines(others)],
    good
      ? [`A good one took ${traceDuration(good.duration_ms)}: mpreg trace show ${shortId(good)}`]
      : [],
  ]
  return parts
    .filter(({ length }) => length > 0)
    .map((part) => part.join('\n'))
    .join('\n\n')
}

function detailLines(row: TraceRow, details: readonly TraceDetail[]): string[] {
  const lines = details.map(
    ({ kind, text }) => `${kind === 'frame' ? '    ' : '  '}${printable(text)}`,
  )
  return lines.length === 0
    ? []
    : [colors.bold(`${traceRowTitle(row)} on ${row.node_name}:`), ...lines]
}

function logLines(lines: readonly FabricLogLine[], work: TracedWork): string[] {
  if (lines.length === 0) return []
  const shown = lines
    .slice(-LINES_SHOWN)
    .map((line) => lineText(line, `${preciseTime(line.timestamp)} ${printable(line.node)}`))
  const more = lines.length > LINES_SHOWN ? [`All lines: mpreg logs --id ${shortId(work)}`] : []
  return [colors.bold('Log:'), ...shown, ...more]
}
