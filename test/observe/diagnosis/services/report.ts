/** Prints the scores of many runs, and the story of one. */
import type { Problem } from '../../../../src/core/wire/index.ts'
import { alignedTable } from '../report.ts'
import { type Case, KINDS } from './draw-case.ts'
import type { Run } from './play.ts'
import type { Score } from './score.ts'
import { FORMS, isWatched, type Service, type System } from './system.ts'

const COLUMNS = [
  ...['', 'cases', 'right', 'kind', 'after', 'direct', 'first', 'listed', 'problems', 'one alert'],
  ...['pages', 'one page', 'false problem', 'false alert', 'bad advice', 'worst', 'deepest'],
]

export function tableOf(scores: readonly Score[]): string {
  const single = scores.filter(({ origins }) => origins === 1)
  const groups = [
    ...KINDS.map((kind) => [kind, scores.filter((one) => one.kind === kind)] as const),
    ...FORMS.map(
      (form) => [`one fault, ${form}`, single.filter((one) => one.form === form)] as const,
    ),
    ['one fault', single] as const,
    ['harmless', scores.filter(({ origins }) => origins === 0)] as const,
  ]
  const rows = groups.filter(([, some]) => some.length > 0).map(([name, some]) => rowOf(name, some))
  return alignedTable([COLUMNS, ...rows])
}

function rowOf(name: string, scores: readonly Score[]): string[] {
  const isFaulty = scores.some(({ origins }) => origins > 0)
  const count = (holds: (score: Score) => boolean): number => scores.filter(holds).length
  const share = (holds: (score: Score) => boolean): string =>
    isFaulty ? `${Math.round((100 * count(holds)) / scores.length)} %` : '-'
  const mean = (of: (score: Score) => number): string =>
    (scores.reduce((sum, one) => sum + of(one), 0) / scores.length).toFixed(1)
  const times = scores.flatMap(({ rightAfter }) => rightAfter ?? []).sort((a, b) => a - b)
  return [
    ...[name, String(scores.length), share((one) => one.isRight), share((one) => one.isKindNamed)],
    times.length === 0 ? '-' : `${times[Math.floor(times.length / 2)]} s`,
    ...[share((one) => one.isDirect), share((one) => one.isFirst), share((one) => one.isListed)],
    ...[mean((one) => one.problemsMax), share((one) => one.hasOneAlert)],
    ...[mean((one) => one.pages), share((one) => one.hasOnePage)],
    String(count((one) => one.falseProblems.length > 0)),
    String(count((one) => one.falseAlerts.length > 0)),
    String(count((one) => one.harmfulAdvice.length > 0)),
    ...[share((one) => one.isWorstRight), share((one) => one.isDeepestRight)],
  ]
}

/** Returns what was wrong with the diagnosis, or with the case itself. */
export function complaintsOf(score: Score): string[] {
  const { excused, falseAlerts, falseProblems, harmfulAdvice, hasHarmed, origins } = score
  return [
    ...(origins > 0 && !score.isKindNamed ? [missOf(score)] : []),
    ...(score.isRight && !score.hasOnePage ? [`${score.pages} pages`] : []),
    ...falseProblems.slice(0, 1).map((text) => `false problem: ${text}`),
    ...falseAlerts.slice(0, 1).map((text) => `false alert: ${text}`),
    ...harmfulAdvice.slice(0, 1).map((text) => `bad advice: ${text}`),
    ...(excused.length > 0 ? [`left out: ${excused.join(', ')}`] : []),
    ...(hasHarmed === origins > 0 ? [] : [`the programs counted ${hasHarmed ? '' : 'no '}harm`]),
  ]
}

function missOf({ isFirst, isListed, isRight }: Score): string {
  if (isRight) return 'right, but the kind is not named'
  if (isFirst) return 'first in the end, but not alone, or not all the time'
  return isListed ? 'listed, but not first' : 'not listed'
}

export function storyOf(played: Case, run: Run): string {
  const { form, kind, seed, system, what } = played
  // Only the last look has all details. Before it, a look that differs only in figures is left out.
  const lines: string[] = []
  let shown = ''
  for (const { alerts, at, problems } of run.looks) {
    const isLast = at === run.looks.at(-1)?.at
    const told = [
      ...problems.flatMap((one) => linesOf(one).slice(0, isLast ? undefined : 1)),
      ...alerts.flatMap(({ message, problem_id }) => (problem_id ? [] : `  alert: ${message}`)),
    ]
    const words = told.join().replace(/[\d.]+/g, '')
    if (words !== shown) lines.push(`at ${at} s, with ${alerts.length} alerts:`, ...told)
    shown = words
  }
  return [
    `seed ${seed}, ${form}, ${kind}`,
    ...system.services.map((service) => `  ${lineOf(service, system)}`),
    `at 0 s: ${what}`,
    ...lines,
    ...(run.looks.at(-1)?.pages ?? []).map(
      ({ message, severity }) => `page, ${severity}: ${message}`,
    ),
  ].join('\n')
}

function lineOf(service: Service, system: System): string {
  const { cluster, edges, name, ownMs, replicas, table, transport, usersPerSecond, work } = service
  const traits = [
    `${replicas} in ${cluster}`,
    `${transport} '${work}'`,
    `${ownMs} ms`,
    usersPerSecond > 0 && `${usersPerSecond} users/s`,
    service.isScarce && 'scarce',
    service.isParallel && 'parallel',
    isWatched(system, service) && 'watched',
  ]
  const used = [
    ...edges.map((one) => `${one.callee} (${one.attempts} × ${one.timeoutMs} ms)`),
    table && `table ${table}`,
    service.usesRedis && 'Redis',
    service.usesProvider && 'provider',
  ].filter(Boolean)
  return `${name}: ${traits.filter(Boolean).join(', ')}${used.length > 0 ? ' → ' : ''}${used.join(', ')}`
}

function linesOf(problem: Problem): string[] {
  const { code, consequences, impact, origin, path, remedy, severity, summary } = problem
  const stepText = (step: NonNullable<typeof path>[number]): string =>
    [step.service, step.name].filter(Boolean).join(' ')
  return [
    `  ${severity} ${code}: ${summary}`,
    ...(impact ? [`    impact: ${impact}`] : []),
    ...(origin ? [`    origin: ${origin.is} ${stepText(origin.step)}`] : []),
    ...(path ? [`    path: ${path.map(stepText).join(' → ')}`] : []),
    `    remedy: ${remedy}`,
    ...consequences.map((one) => `    hence ${one.code}: ${one.summary}`),
  ]
}
