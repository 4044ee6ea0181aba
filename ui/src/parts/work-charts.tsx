/**
 * Rate, failures, latency and losses of some work over time, split by node, version or caller. The
 * usual range is drawn in, and changes and problems are marked.
 */

import type { ComponentChildren } from 'preact'
import { callingWork } from '../../../src/core/base/call-graph/caller-label.ts'
import { knownOperations } from '../../../src/core/wire/monitoring/gap-display.ts'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import type {
  ListedChange,
  OperationSeries,
  WorkLine,
  WorkMeasure,
  WorkOverTime,
  WorkSplit,
} from '../../../src/core/wire/monitoring/management-work.ts'
import type { WorkKind } from '../../../src/core/wire/monitoring/work-kinds.ts'
import { levelUnit } from '../../../src/core/wire/monitoring/work-units.ts'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { namesServices, now } from '../data/fabric.ts'
import { everyMsOf, useChanges, WORK_EVERY_MS, type WorkScope } from '../data/work-changes.ts'
import { type RangeQuery, wholeRangeQuery } from '../range.ts'
import {
  amount,
  capitalized,
  clock,
  counted,
  named,
  percent,
  plainNumber,
  visible,
  whole,
} from '../words.ts'
import { Chart, Swatch } from './chart.tsx'
import { whyUnknown } from './charts.tsx'
import { GapNotice } from './gap-notice.tsx'
import { Listing } from './listing.tsx'
import type { Shown } from './metrics.ts'
import { DependsOn, ExampleTraces, LevelsTable } from './work-evidence.tsx'
import { ChangeList, NumbersTable, WorkName } from './work-table.tsx'

const COLOURS = 8
/** Smaller messages and answers get no chart of their size. */
const CHARTED_BYTES_MIN = 1_000

/** What each kind of work is called, and what it can be split by. */
const KINDS: Readonly<Record<WorkKind, readonly [title: string, ...splits: WorkSplit[]]>> = {
  call: ['Calls', 'node', 'version', 'release', 'caller', 'entry'],
  message: ['Messages', 'caller', 'node', 'key', 'reason'],
  publication: ['Publications', 'caller', 'node'],
  lock: ['Locks', 'program', 'node'],
  cache: ['Cache', 'node'],
  connection: ['Connections', 'node'],
  storage: ['Storage', 'node'],
  step: ['Workflow steps', 'program', 'release', 'node'],
  run: ['Workflow runs', 'reason', 'release'],
  dependency: ['Dependencies', 'caller', 'statement', 'node', 'release'],
  route: ['Routes', 'node', 'release'],
  admission: ['Admission', 'reason', 'program', 'node'],
  database: ['Database', 'program', 'node'],
  resource: ['Resources', 'node', 'release'],
}

const OPERATIONS: Readonly<Record<string, string>> = {
  forward: 'Forwarded to nodes without measurements',
  send: 'Sent',
  handle: 'Handled',
  publish: 'Published',
  deliver: 'Delivered',
  acquire: 'Acquired',
  hold: 'Held',
  read: 'Read',
  load: 'Loaded',
  start: 'Started',
  signal: 'Signals',
  open: 'Unfinished',
  first_byte: 'Until the headers, where the body took longer',
  transactions: 'Long transactions',
}

/** In these operations a program receives the work, so it is not a caller. */
const RECEIVING: ReadonlySet<string> = new Set(['handle', 'deliver'])
/** The kinds of work that the service which does it, or asks for it, records itself. */
const IN_SERVICES: ReadonlySet<WorkKind> = new Set(['call', 'dependency', 'resource', 'route'])
/** The kinds of work that can start other work. */
const CALLERS: ReadonlySet<WorkKind> = new Set(['call', 'message', 'step', 'route'])

interface Measure extends Shown {
  readonly measure: keyof WorkLine['values']
  readonly isSum?: boolean
}

const MEASURES: readonly Measure[] = [
  { measure: 'per_second', title: 'Per second', write: amount, isSum: true },
  { measure: 'p95_ms', title: 'Latency p95, ms', write: amount },
  { measure: 'wait_p95_ms', title: 'Waited p95, ms', write: amount },
  { measure: 'failed_percent', title: 'Failed, %', write: percent },
  { measure: 'lost_per_second', title: 'Lost a second', write: amount, isSum: true },
  { measure: 'mean_bytes', title: 'Average size, bytes', write: whole },
]

export function isWorkKind(kind: string): kind is WorkKind {
  return Object.hasOwn(KINDS, kind)
}

interface WorkChartsProps {
  readonly scope: WorkScope & { readonly kind: WorkKind }
  readonly marked: readonly Problem[]
  /** Without it, the charts show the time range of the page. */
  readonly range?: RangeQuery
  /** The split that is shown until the reader chooses another. */
  readonly split?: string | undefined
  /** The operation whose charts come first. */
  readonly first?: string | undefined
  /** The charts of values that are not work, such as a backlog. They come first. */
  readonly gauges?: ComponentChildren
  /** Whether to leave out a chart whose values are all zero. */
  readonly hidesEmpty?: boolean
  /** Shown in place of the heading. */
  readonly children?: ComponentChildren
}

export function WorkCharts(props: WorkChartsProps) {
  const { children, first, gauges, marked, range = wholeRangeQuery(), scope, split } = props
  const [title, ...ofKind] = KINDS[scope.kind]
  const byName = scope.name === undefined ? ['name'] : []
  const byService =
    namesServices.value && scope.service === undefined && IN_SERVICES.has(scope.kind)
      ? ['service']
      : []
  const splits = [
    ...new Set([...byName, ...ofKind, ...byService, ...(split ? [split] : [])]),
  ].filter((one) => one !== 'node' || scope.node === undefined)
  const by = splits.find((one) => one === (parameter('by') ?? split)) ?? splits[0]
  const query = { ...scope, by, ...range, all: 'true', routes: 'true' }
  const { answer, problem } = useAnswer('/work/series', { query }, everyMsOf(range)).value
  const changes = useChanges(range, scope)
  const operations = (answer === undefined ? [] : knownOperations(answer, by))
    // A level that stayed at zero needs no chart.
    .filter(({ all }) => all.values.level?.some(Boolean) ?? true)
    .sort((a, b) => Number(b.operation === first) - Number(a.operation === first))
  const errors = operations.flatMap(({ all }) => all.numbers.errors)
  return (
    <section class="work">
      <div class="head">
        {children ?? <h2>{title}</h2>}
        {answer !== undefined && <Coverage answer={answer} />}
        <nav class="filters end" aria-label="Split the charts">
          <span>Split by</span>
          {splits.map((one) => (
            <a
              key={one}
              href={link(null, { by: one })}
              aria-current={one === by ? 'true' : undefined}
            >
              {one}
            </a>
          ))}
        </nav>
      </div>
      <GapNotice answer={answer} />
      {gauges}
      {operations.length === 0 && (
        <p class="faint">
          {answer === undefined ? whyUnknown(problem) : 'None were measured in this time.'}
        </p>
      )}
      {answer !== undefined &&
        operations.map((series) => (
          <Operation
            key={series.operation}
            {...{ answer, by, changes, marked, series }}
            hidesEmpty={props.hidesEmpty === true}
            kind={scope.kind}
            name={scope.name}
            title={
              series.operation === ''
                ? (gauges || series !== operations[0]) && title
                : operationTitle(series.operation)
            }
          />
        ))}
      {scope.name !== undefined && CALLERS.has(scope.kind) && (
        <DependsOn caller={`${scope.kind}:${scope.name}`} service={scope.service} range={range} />
      )}
      <ExampleTraces examples={operations.flatMap(({ examples = [] }) => examples)} />
      {operations.length > 0 && (
        <div class="halves">
          <ChangeList changes={changes} />
          <Listing
            title="Errors"
            none={answer?.gaps ? 'None in the remaining data.' : 'None in this time.'}
            heads={[['Example'], ['Times', 'num w-number']]}
          >
            {errors.map(({ count, example }) => (
              <tr key={example}>
                <td class="wrap">{visible(example)}</td>
                <td class="num">{whole(count)}</td>
              </tr>
            ))}
          </Listing>
        </div>
      )}
    </section>
  )
}

/** Shows the charts of a node or a program, which do several kinds of work. */
export function WorkOfAllKinds({
  gauges,
  marked,
  scope,
}: Pick<WorkChartsProps, 'gauges' | 'marked'> & { readonly scope: WorkScope }) {
  const { answer } = useAnswer(
    '/work',
    { query: { ...scope, ...wholeRangeQuery(), all: 'true', routes: 'true' } },
    3 * WORK_EVERY_MS,
  ).value
  const kinds = Object.keys(KINDS)
    .filter(isWorkKind)
    // Resources have different units, so each has its own page.
    .filter((kind) => kind !== 'resource')
    .filter((kind) => answer?.work.some((one) => one.kind === kind))
  const kind = kinds.find((one) => one === parameter('kind')) ?? kinds[0] ?? 'call'
  return (
    <WorkCharts key={kind} scope={{ ...scope, kind }} {...{ gauges, marked }}>
      {kinds.length < 2 ? undefined : (
        <nav class="filters kinds" aria-label="Kind of work">
          {kinds.map((one) => (
            <a
              key={one}
              href={link(null, { kind: one, by: null })}
              aria-current={one === kind ? 'true' : undefined}
            >
              {KINDS[one][0]}
            </a>
          ))}
        </nav>
      )}
    </WorkCharts>
  )
}

function Coverage({
  answer: { answered, asked, since, until },
}: {
  readonly answer: WorkOverTime
}) {
  return (
    <>
      <span class="faint">{`${clock(since, now.value)} to ${clock(until, now.value)}`}</span>
      {answered < asked && (
        <span class="warn">{`Only ${whole(answered)} of ${counted(asked, 'node')} answered`}</span>
      )}
    </>
  )
}

interface OperationProps {
  readonly hidesEmpty: boolean
  readonly answer: WorkOverTime
  readonly series: OperationSeries
  readonly kind: WorkKind
  readonly title: ComponentChildren
  readonly name: string | undefined
  readonly by: string | undefined
  readonly changes: readonly ListedChange[]
  readonly marked: readonly Problem[]
}

function operationTitle(operation: string): string {
  return OPERATIONS[operation] ?? capitalized(named(operation).replaceAll('_', ' '))
}

function levelMeasures({ values }: WorkLine, kind: WorkKind, name?: string): [Measure, Measure] {
  const { title, unit } = levelUnit(kind, name)
  const inUnits = (size: number): Pick<Shown, 'unit' | 'write'> => ({
    unit: size,
    write: (value) => plainNumber(value && value / size),
  })
  const limit = values.limit?.findLast((value) => value !== null)
  return [
    {
      measure: 'level',
      title: limit === undefined ? title : `${title}, limit ${whole(limit / unit)}`,
      isSum: kind !== 'resource',
      limit,
      ...inUnits(unit),
    },
    { measure: 'oldest_ms', title: 'Age of the oldest, s', ...inUnits(1000) },
  ]
}

function Operation(props: OperationProps) {
  const { answer, by, changes, hidesEmpty, kind, marked, name, series, title } = props
  const { all, examples = [], operation, parts, usual } = series
  const colourOf = (index: number): string => `--series-${index % COLOURS}`
  const levels = all.numbers.level === undefined ? undefined : levelMeasures(all, kind, name)
  const isLarge = all.values.mean_bytes?.some((bytes) => (bytes ?? 0) >= CHARTED_BYTES_MIN)
  const measures = (levels ?? MEASURES)
    .filter(({ measure }) => typeof all.numbers[measure] === 'number')
    .filter(({ measure }) => !hidesEmpty || all.values[measure]?.some(Boolean))
    .filter(({ measure }) => measure !== 'mean_bytes' || isLarge)
    // The event loop is sampled, so only its delay means anything.
    .filter(({ measure }) => kind !== 'resource' || levels || measure === 'p95_ms')
  const examplesOf = (measure: string) =>
    examples.filter(({ ms }) => measure === (ms === null ? 'failed_percent' : 'p95_ms'))
  const split = parts.map((line, index) => ({
    ...line,
    key: line.label ?? '',
    title: (
      <>
        <Swatch colour={colourOf(index)} />
        <PartName label={line.label} by={levels && by !== 'name' ? undefined : by} kind={kind} />
      </>
    ),
  }))
  const rows = split.length > 0 ? split : [{ ...all, key: '', title: 'All' }]
  return (
    <div class="operation">
      {title && <h3>{title}</h3>}
      <div class={`charts large of-${measures.length}`}>
        {measures.map(({ isSum = false, measure, ...shown }, place) => (
          <Chart
            key={measure}
            {...{ changes, isSum, marked, shown }}
            isFirst={place === 0}
            times={answer.times}
            step={answer.step_seconds}
            values={all.values[measure] ?? []}
            examples={examplesOf(measure)}
            usual={usual?.ranges[measure as WorkMeasure]}
            parts={parts.map(({ label, values }, index) => ({
              label: label ?? 'none',
              values: values[measure] ?? answer.times.map(() => null),
              colour: colourOf(index),
            }))}
          />
        ))}
      </div>
      {levels ? (
        <LevelsTable write={levels[0].write} rows={rows} />
      ) : (
        <NumbersTable
          head={by === 'caller' && RECEIVING.has(operation) ? 'Program' : capitalized(by ?? '')}
          rows={rows}
        />
      )}
    </div>
  )
}

function PartName({
  by,
  kind,
  label,
}: Pick<OperationProps, 'by' | 'kind'> & { readonly label: string | null }) {
  if (label === null) return <span class="faint">none</span>
  if (by === 'name') return <WorkName kind={kind} name={label} />
  if (by !== 'caller' && by !== 'program') return <bdi>{named(label)}</bdi>
  const end = callingWork(label)
  return isWorkKind(end.kind) ? <WorkName {...end} /> : <WorkName kind="program" name={label} />
}
