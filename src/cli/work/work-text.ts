/** The answers under `/mgmt/v1/work` as text for a terminal. */
import type {
  ListedChange,
  ManagementAnswer,
  OperationSeries,
  Problem,
  WorkLine,
  WorkMeasure,
  WorkNumbers,
} from '../../telemetry/index.ts'
import { printable } from '../output/lines.ts'
import { colored, colors, localTime, tableText } from '../output/table.ts'

const NUMBERS_HEAD = ['Per second', 'Failed %', 'p50 ms', 'p95 ms', 'Lost']
const BARS = '▁▂▃▄▅▆▇█'
const BARS_MAX = 40
const TITLES: readonly (readonly [WorkMeasure, string])[] = [
  ['per_second', 'per second'],
  ['failed_percent', 'failed %'],
  ['p95_ms', 'p95 ms'],
  ['wait_p95_ms', 'waited, p95 ms'],
  ['lost_per_second', 'lost per second'],
]

export function summariesText({ since, until, work }: ManagementAnswer<'/work'>): string {
  if (work.length === 0) return `No such work was measured ${rangeText(since, until)}.`
  return tableText({
    title: `Work ${rangeText(since, until)}`,
    head: ['Kind', 'Name', ...NUMBERS_HEAD],
    rows: work.map((one) => [`${one.kind} ${one.operation}`.trim(), one.name, ...cellsOf(one)]),
  })
}

export function seriesText(
  { operations, since, until }: ManagementAnswer<'/work/series'>,
  name: string,
  by: string,
): string {
  const title = ({ operation }: OperationSeries): string =>
    colors.bold(`${`${name} ${operation}`.trim()}, ${rangeText(since, until)}`)
  return operations.map((one) => [title(one), ...operationLines(one, by)].join('\n')).join('\n\n')
}

function operationLines({ all, parts, usual }: OperationSeries, by: string): string[] {
  const curves = TITLES.filter(([measure]) => all.numbers[measure] !== null).map(
    ([measure, title]) => {
      const range = usual?.ranges[measure]
      const latest = all.values[measure].findLast((value) => value !== null)
      const usually = range ? `, usually ${range.low} to ${range.high}` : ''
      return `  ${title.padEnd(16)}${bars(all.values[measure])}  latest ${latest}${usually}`
    },
  )
  const row = ({ label, numbers }: WorkLine) => [label ?? '-', ...cellsOf(numbers)]
  return [
    ...curves,
    tableText({
      head: [`By ${by}`, ...NUMBERS_HEAD],
      rows: (parts.length > 0 ? parts : [all]).map(row),
    }),
    ...all.numbers.errors.map(({ count, example }) => printable(`  ${count} x ${example}`)),
  ]
}

/** Each bar shows the highest value of its steps, so that a short peak stays visible. */
function bars(values: readonly (number | null)[]): string {
  const width = Math.ceil(values.length / BARS_MAX)
  const peaks = Array.from({ length: Math.ceil(values.length / width) }, (_, index) =>
    Math.max(...values.slice(index * width, (index + 1) * width).map((value) => value ?? -1)),
  )
  const top = Math.max(...peaks) || 1
  return peaks
    .map((peak) => (peak < 0 ? ' ' : BARS[Math.round((peak / top) * (BARS.length - 1))]))
    .join('')
}

export function graphText({ edges, since, until }: ManagementAnswer<'/work/graph'>): string {
  if (edges.length === 0) return `Nothing was called, sent or published ${rangeText(since, until)}.`
  return tableText({
    title: `Who calls what, ${rangeText(since, until)}`,
    head: ['From', 'To', ...NUMBERS_HEAD],
    rows: edges.map((edge) => [edge.from, edge.to, ...cellsOf(edge)]),
  })
}

export function changesText({ changes }: { readonly changes: readonly ListedChange[] }): string {
  if (changes.length === 0) return 'Nothing changed.'
  return changes.map(({ at, summary }) => printable(`${localTime(at)}  ${summary}`)).join('\n')
}

export function resourcesText({ resources }: ManagementAnswer<'/work/resources'>): string {
  if (resources.length === 0) return 'No node reports a bounded resource.'
  return tableText({
    head: ['Node', 'Resource', 'Full %', 'Used', 'Limit', 'Raised by'],
    rows: resources.map(({ limit, name = '', node, resource, setting = '-', used }) => [
      node,
      `${resource} ${name}`.trim(),
      ((100 * used) / limit).toFixed(0),
      `${used}`,
      `${limit}`,
      setting,
    ]),
  })
}

export function momentText(moment: ManagementAnswer<'/work/moment'>): string {
  const { changes, known_since: knownSince, moves, problems, since, until } = moment
  const section = (title: string, lines: readonly string[], none: string): string[] => [
    '',
    colors.bold(title),
    ...(lines.length === 0 ? [none] : lines).map((line) => `  ${line}`),
  ]
  return [
    `What happened ${rangeText(since, until)}, local time`,
    ...section(
      'Problems',
      problems.flatMap(problemLines),
      'None is known. Problems are kept for 30 days.',
    ),
    ...section(
      'Changes, then and in the 15 minutes before',
      changesText({ changes }).split('\n'),
      '',
    ),
    ...section(
      'What moved, compared with the hour before',
      moves.map(({ summary }) => printable(summary)),
      knownSince < since
        ? 'Nothing.'
        : `There is nothing to compare with: the history begins at ${localTime(knownSince)}.`,
    ),
  ].join('\n')
}

/** Describes a problem, which may be over, with the worst severity that it had. */
export function problemLines(problem: Problem): string[] {
  const { id, severity, since, summary, until, worst_severity: worst = severity } = problem
  const end = until === null ? 'now' : localTime(until)
  return [
    `${colored(worst)}: ${printable(summary)}`,
    printable(`  from ${localTime(since)} to ${end}: problem ${id}`),
  ]
}

function cellsOf(numbers: WorkNumbers): string[] {
  const { failed_percent, losses, p50_ms, p95_ms, per_second } = numbers
  const lost = Object.entries(losses).map(([reason, count]) => `${count} ${reason}`)
  return [
    ...[per_second, failed_percent, p50_ms, p95_ms].map((value) => `${value ?? '-'}`),
    lost.join(', ') || '0',
  ]
}

function rangeText(since: number, until: number): string {
  return `from ${localTime(since)} to ${localTime(until)}`
}
