/** The answers under `/mgmt/v1/work` as text for a terminal. */
import { duration } from '../../../core/telemetry/index.ts'
import {
  hasServices,
  isOfSeveralServices,
  type LevelUnit,
  type ListedChange,
  levelUnit,
  type ManagementAnswer,
  type Problem,
  placeNoun,
  type SystemMap,
  type WorkNumbers,
} from '../../../core/wire/index.ts'
import { printable } from '../output/lines.ts'
import { colored, colors, localTime, tableText } from '../output/table.ts'

export const NUMBERS_HEAD = ['Per second', 'Failed %', 'p50 ms', 'p95 ms', 'Lost']
/** These are listed after the application's work. */
const INTERNAL_KINDS: ReadonlySet<string> = new Set(['database', 'resource', 'storage'])

export function summariesText({ since, until, work }: ManagementAnswer<'/work'>): string {
  if (work.length === 0) return `No such work was measured ${rangeText(since, until)}.`
  const namesService = hasServices(work)
  const titles = ({ kind, name, operation, service }: (typeof work)[number]) => [
    `${kind} ${operation}`.trim(),
    namesService && service ? `${name} of ${service}` : name,
  ]
  const counted = {
    title: `Work ${rangeText(since, until)}`,
    head: ['Kind', 'Name', ...NUMBERS_HEAD],
    rows: work
      .filter(({ level }) => level === undefined)
      .sort((a, b) => Number(INTERNAL_KINDS.has(a.kind)) - Number(INTERNAL_KINDS.has(b.kind)))
      .map((one) => [...titles(one), ...cellsOf(one)]),
  }
  const levels = {
    title: `Levels ${rangeText(since, until)}`,
    head: ['Kind', 'Name', 'Unit', 'Average', 'Limit', 'Oldest'],
    rows: work
      .filter(({ level }) => level !== undefined)
      .map((one) => {
        const unit = levelUnit(one.kind, one.name)
        const amounts = [one.level, one.limit].map((value) => levelText(value, unit))
        return [...titles(one), unit.title, ...amounts, ageText(one.oldest_ms)]
      }),
  }
  return [counted, levels]
    .filter(({ rows }) => rows.length > 0)
    .map((table) => tableText(table))
    .join('\n\n')
}

export function levelText(value: number | null | undefined, { unit }: LevelUnit): string {
  return typeof value === 'number' ? `${Math.round((10 * value) / unit) / 10}` : '-'
}

export function ageText(ms: number | null | undefined): string {
  return ms ? duration(ms / 1000) : '-'
}

export function graphText({ edges, map, since, until }: ManagementAnswer<'/work/graph'>): string {
  const range = rangeText(since, until)
  if (edges.length === 0) return `Nothing was called, sent or published ${range}.`
  const isSystem = map !== undefined && isOfSeveralServices(map)
  const endText = (end: string, service: string | undefined): string =>
    isSystem && service !== undefined ? `${end} of ${service}` : end
  const calls = tableText({
    title: `Who calls what, ${range}`,
    head: ['From', 'To', ...NUMBERS_HEAD],
    rows: edges.map((edge) => [
      endText(edge.from, edge.from_service),
      endText(edge.to, edge.to_service),
      ...cellsOf(edge),
    ]),
  })
  return isSystem ? `${mapText(map, range)}\n\n${calls}` : calls
}

function mapText({ edges, places }: SystemMap, range: string): string {
  const names = new Map(
    places.map((place) => {
      const isPlain = place.is === 'service' || place.name.startsWith('(')
      return [place.id, isPlain ? place.name : `${place.name} (${placeNoun(place)})`]
    }),
  )
  const services = tableText({
    title: 'Services',
    head: ['Name', 'Instances', 'Releases'],
    rows: places
      .filter(({ is }) => is === 'service')
      .map(({ instances = 0, name, releases }) => [
        name,
        `${instances}`,
        releases?.join(', ') || '-',
      ]),
  })
  const uses = tableText({
    title: `Services and what they use, ${range}`,
    head: ['From', 'To', ...NUMBERS_HEAD],
    rows: edges
      .toSorted((a, b) => a.from.localeCompare(b.from))
      .map((edge) => [...[edge.from, edge.to].map((id) => names.get(id) ?? id), ...cellsOf(edge)]),
  })
  return `${services}\n\n${uses}`
}

export function changesText({ changes }: { readonly changes: readonly ListedChange[] }): string {
  if (changes.length === 0) return 'Nothing changed.'
  const namesService = hasServices(changes)
  return changes
    .map(({ at, labels: { service }, summary }) =>
      printable(`${localTime(at)}  ${namesService && service ? `${service}: ` : ''}${summary}`),
    )
    .join('\n')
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

export function cellsOf(numbers: WorkNumbers): string[] {
  const { failed_percent, losses, p50_ms, p95_ms, per_second } = numbers
  const lost = Object.entries(losses).map(([reason, count]) => `${count} ${reason}`)
  return [
    ...[per_second, failed_percent, p50_ms, p95_ms].map((value) => `${value ?? '-'}`),
    lost.join(', ') || '0',
  ]
}

export function rangeText(since: number, until: number): string {
  return `from ${localTime(since)} to ${localTime(until)}`
}
