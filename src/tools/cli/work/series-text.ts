/** The text of `mpreg work show`: one subject over time, with the evidence around it. */
import { type CallingWork, callerLabel } from '../../../core/base/index.ts'
import { shellCommand } from '../../../core/telemetry/index.ts'
import {
  answersText,
  isInGap,
  knownOperations,
  type LevelUnit,
  levelUnit,
  type ManagementAnswer,
  type OperationSeries,
  sizeText,
  type WorkLine,
  type WorkMeasure,
  type WorkNumbers,
} from '../../../core/wire/index.ts'
import { printable } from '../output/lines.ts'
import { colors, localTime, tableText } from '../output/table.ts'
import { ageText, cellsOf, levelText, NUMBERS_HEAD, rangeText } from './work-text.ts'

const BARS = '▁▂▃▄▅▆▇█'
const BARS_MAX = 40
const TITLES: readonly (readonly [WorkMeasure, string])[] = [
  ['per_second', 'per second'],
  ['failed_percent', 'failed %'],
  ['p50_ms', 'p50 ms'],
  ['p95_ms', 'p95 ms'],
  ['wait_p95_ms', 'waited, p95 ms'],
  ['lost_per_second', 'lost per second'],
]
/** The event loop is sampled, so only its delay means anything. */
const DELAY_TITLES: typeof TITLES = [['p95_ms', 'delay, p95 ms']]
const EXAMPLES_MAX = 2

export function seriesText(
  answer: ManagementAnswer<'/work/series'>,
  { by, kind, name, service }: CallingWork & { readonly by: string },
  edges: ManagementAnswer<'/work/graph'>['edges'],
): string {
  const { since, until } = answer
  const endsInGap = answer.gaps !== undefined && isInGap(answer, answer.times.length - 1)
  const sections = knownOperations(answer, by).map((one) => [
    colors.bold(`${`${name} ${one.operation}`.trim()}, ${rangeText(since, until)}`),
    ...(one.all.numbers.level === undefined
      ? operationLines(one, { by, endsInGap }, kind === 'resource' ? DELAY_TITLES : TITLES)
      : levelLines(one, levelUnit(kind, name))),
    ...exampleLines(one),
  ])
  const used = edges
    .filter(({ from, to }) => from === callerLabel({ kind, name }) && !to.startsWith('program:'))
    .filter(({ from_service = service }) => service === undefined || from_service === service)
    .sort((a, b) => (b.p95_ms ?? 0) * b.count - (a.p95_ms ?? 0) * a.count)
    .map((edge) => [edge.to, edge] as const)
  if (used.length > 0) sections.push([numbersTable('Depends on', used)])
  return sections.map((lines) => lines.join('\n')).join('\n\n')
}

function levelLines({ all, parts }: OperationSeries, unit: LevelUnit): string[] {
  const { level = [], limit } = all.values
  const most = limit?.at(-1)
  const row = ({ label, values }: WorkLine) => [
    label ?? '-',
    levelText(values.level?.at(-1), unit),
    levelText(Math.max(0, ...(values.level ?? []).map((value) => value ?? 0)), unit),
    ageText(values.oldest_ms?.at(-1)),
  ]
  const latest = ({ values }: WorkLine): number => values.level?.at(-1) ?? 0
  return [
    `  ${unit.title.padEnd(16)}${bars(level)}  latest ${levelText(level.at(-1), unit)}${most ? `, limit ${levelText(most, unit)}` : ''}`,
    tableText({
      head: ['Part', 'Latest', 'Highest', 'Oldest'],
      rows: (parts.length > 0 ? parts : [all]).toSorted((a, b) => latest(b) - latest(a)).map(row),
    }),
  ]
}

/** Lists the latest examples, because nodes forget the traces of older ones. */
function exampleLines({ examples = [] }: OperationSeries): string[] {
  return [...Map.groupBy(examples, ({ ms }) => ms === null).values()]
    .flatMap((alike) => alike.slice(-EXAMPLES_MAX))
    .map(
      ({ at, id, ms }) =>
        `  Example at ${localTime(at)}, ${ms === null ? 'failed' : `${ms} ms`}: ${shellCommand('mpreg trace show', id)}`,
    )
}

function operationLines(
  { all, parts, usual }: OperationSeries,
  { by, endsInGap }: { readonly by: string; readonly endsInGap: boolean },
  titles: typeof TITLES,
): string[] {
  const curves = titles
    .filter(([measure]) => all.numbers[measure] !== null)
    .map(([measure, title]) => {
      const range = usual?.ranges[measure]
      const recent = endsInGap ? all.values[measure].slice(-1) : all.values[measure]
      const latest = recent.findLast((value) => value !== null) ?? 'unknown'
      const usually = range ? `, usually ${range.low} to ${range.high}` : ''
      return `  ${title.padEnd(16)}${bars(all.values[measure])}  latest ${latest}${usually}`
    })
  const row = ({ label, numbers }: WorkLine) => [label ?? '-', numbers] as const
  return [
    ...curves,
    ...sizeLines(all),
    numbersTable(`By ${by}`, (parts.length > 0 ? parts : [all]).map(row)),
    ...all.numbers.errors.map(({ count, example }) => printable(`  ${count} x ${example}`)),
  ]
}

function numbersTable(title: string, rows: readonly (readonly [string, WorkNumbers])[]): string {
  const hasAnswers = rows.some(([, { answers }]) => answers !== undefined)
  return tableText({
    head: [title, ...NUMBERS_HEAD, ...(hasAnswers ? ['Answers'] : [])],
    rows: rows.map(([label, numbers]) => [
      label,
      ...cellsOf(numbers),
      ...(hasAnswers ? [answersText(numbers) || '-'] : []),
    ]),
  })
}

function sizeLines({ values: { mean_bytes: sizes = [] } }: WorkLine): string[] {
  const known = sizes.filter((size) => size !== null).map(sizeText)
  if (known.length === 0) return []
  return [
    `  ${'size of each'.padEnd(16)}${bars(sizes)}  latest ${known.at(-1)}, at first ${known[0]}`,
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
