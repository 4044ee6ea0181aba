/** Judges a whole run by what the operator saw at each second. */
import { severityRank } from '../../../../src/core/telemetry/index.ts'
import type { Problem } from '../../../../src/core/wire/index.ts'
import { harmfulAdvice, isAboutReplaced, isAlertOfReplaced, isAt, namesKind } from './claims.ts'
import type { Case, CaseId } from './draw-case.ts'
import type { Place } from './fault-kinds.ts'
import type { Page } from './pager.ts'
import type { Look, Run } from './play.ts'
import type { System } from './system.ts'
import { badServices, deepestBadService, worstService } from './trivial-rules.ts'

export interface Score extends CaseId {
  readonly origins: number
  /**
   * Each origin has its problem, nothing else is listed, and that has lasted since it first held.
   */
  readonly isRight: boolean
  /** The seconds from the fault until then. */
  readonly rightAfter: number | undefined
  /** It is right, and from some time on each problem also names its kind of fault. */
  readonly isKindNamed: boolean
  readonly kindAfter: number | undefined
  /** It is right, and nothing else was ever listed before. */
  readonly isDirect: boolean
  /** In the end, each origin has its problem at the top of the list, whatever follows. */
  readonly isFirst: boolean
  /** In the end, each origin has its problem somewhere in the list. */
  readonly isListed: boolean
  readonly problemsMax: number
  /** It is right, and since then each problem has got one alert, and no other has fired. */
  readonly hasOneAlert: boolean
  /** The notifications of all nodes. */
  readonly pages: number
  /** It is right, and each problem was sent once, and again only with a higher severity. */
  readonly hasOnePage: boolean
  /** The problems that were listed while nothing was wrong. */
  readonly falseProblems: readonly string[]
  /** The alerts without a problem that fired while nothing was wrong. */
  readonly falseAlerts: readonly string[]
  readonly harmfulAdvice: readonly string[]
  /** The codes of the problems that were left out. See {@link isExcused}. */
  readonly excused: readonly string[]
  /** Whether the programs' own tallies show harm, or else an instance has died. */
  readonly hasHarmed: boolean
  readonly isWorstRight: boolean
  readonly isDeepestRight: boolean
}

/** A diagnosis that holds only for a shorter time at the end has not shown that it stays. */
const STAYS_SECONDS_MIN = 10

export function scoreOf(played: Case, run: Run): Score {
  const { form, kind, origins, seed, steps, system } = played
  const looks = run.looks.map((look) => alarmsOf(look, played))
  const faulty = origins.length === 0 ? [] : looks.filter(({ at }) => at > 0)
  const calm = looks.filter((look) => !faulty.includes(look))
  const matches = (look: Look) => matchOrigins(look.problems, played)
  const isRight = (look: Look): boolean => isExplained(look, played) && isWhole(matches(look))
  const hasKinds = (look: Look): boolean =>
    matches(look).every((one, at) => one && origins[at] && namesKind(one, origins[at]))
  const lastingFrom = (at: number): number | undefined => {
    const since = faulty[at]?.at
    return since !== undefined && run.endedAt - since >= STAYS_SECONDS_MIN ? since : undefined
  }
  const first = faulty.findIndex(isRight)
  const rightAfter = faulty.slice(first).every(isRight) ? lastingFrom(first) : undefined
  const kindFrom = faulty.findLastIndex((look) => !hasKinds(look)) + 1
  const kindAfter = rightAfter === undefined ? undefined : lastingFrom(Math.max(first, kindFrom))
  const last = faulty.at(-1)
  const all = run.looks.flatMap(({ problems }) => problems)
  const pages = looks.at(-1)?.pages ?? []
  const perSeverity = Map.groupBy(pages, ({ severity }) => severity).values()
  const isSentOnce =
    origins.length > 1
      ? pages.length >= origins.length && perSeverity.every((some) => some.length <= origins.length)
      : pages.length > 0 && pages.every(isMoreSevereThanEarlier)
  const isGuessRight = (service: string | undefined): boolean =>
    origins.some(({ place }) => servicesAt(place, system).includes(service ?? ''))
  return {
    ...{ seed, form, kind, origins: origins.length },
    ...{ isRight: rightAfter !== undefined, rightAfter },
    ...{ isKindNamed: kindAfter !== undefined, kindAfter },
    isDirect: rightAfter !== undefined && faulty.every((look) => isExplained(look, played)),
    isFirst: !!last && isWhole(matchOrigins(last.problems.slice(0, origins.length), played)),
    isListed: !!last && isWhole(matches(last)),
    problemsMax: Math.max(0, ...looks.map(({ problems }) => problems.length)),
    hasOneAlert:
      rightAfter !== undefined &&
      faulty.slice(first).every(hasNoSpareAlert) &&
      last?.alerts.length === origins.length,
    ...{ pages: pages.length, hasOnePage: rightAfter !== undefined && isSentOnce },
    falseProblems: distinct(calm.flatMap(({ problems }) => problems.map(({ summary }) => summary))),
    falseAlerts: distinct([
      ...calm.flatMap(strayAlertsOf),
      ...(calm.at(-1)?.pages ?? []).map(({ message }) => message),
    ]),
    harmfulAdvice: distinct(
      all.filter((one) => !isExcused(one, played)).flatMap((one) => harmfulAdvice(one, played)),
    ),
    excused: distinct(all.filter((one) => isExcused(one, played)).map(({ code }) => code)),
    hasHarmed:
      badServices(run).length > 0 || steps.some((one) => one.do === 'crash' || one.do === 'freeze'),
    isWorstRight: isGuessRight(worstService(run)),
    isDeepestRight: isGuessRight(deepestBadService(run, system)),
  }
}

/** Real processes on a busy machine really are starved, although no step has caused that. */
function isExcused(problem: Problem, played: Case): boolean {
  return problem.code === 'cpu_starved' || isAboutReplaced(problem, played)
}

/** Leaves out the notes, which wake no operator, and what is excused. */
function alarmsOf({ alerts, at, pages = [], problems }: Look, played: Case): Look {
  const excused = new Set(problems.filter((one) => isExcused(one, played)).map(({ id }) => id))
  return {
    at,
    problems: problems.filter(({ id, severity }) => severity !== 'info' && !excused.has(id)),
    pages: pages.filter(
      ({ message, metric_name }) =>
        metric_name !== 'cpu_starved' && !isAlertOfReplaced(message, played),
    ),
    alerts: alerts.filter(
      ({ message, problem_id }) =>
        !excused.has(problem_id ?? '') && !isAlertOfReplaced(message, played),
    ),
  }
}

/** Returns the problem of each origin, if it has one. No problem stands for two origins. */
function matchOrigins(problems: readonly Problem[], played: Case): (Problem | undefined)[] {
  const taken: (Problem | undefined)[] = []
  for (const { place } of played.origins)
    taken.push(problems.find((one) => !taken.includes(one) && isAt(one, place, played)))
  return taken
}

function isWhole(matched: readonly (Problem | undefined)[]): boolean {
  return !matched.includes(undefined)
}

/** Whether each problem is that of an origin. */
function isExplained({ problems }: Look, played: Case): boolean {
  const matched = matchOrigins(problems, played)
  return problems.every((one) => matched.includes(one))
}

function isMoreSevereThanEarlier({ severity }: Page, at: number, all: readonly Page[]): boolean {
  return all.slice(0, at).every((one) => severityRank(one.severity) < severityRank(severity))
}

function hasNoSpareAlert(look: Look): boolean {
  const owners = new Set(look.alerts.map(({ problem_id }) => problem_id))
  return owners.size === look.alerts.length && strayAlertsOf(look).length === 0
}

function strayAlertsOf({ alerts, problems }: Look): string[] {
  return alerts
    .filter(({ problem_id }) => !problems.some(({ id }) => id === problem_id))
    .map(({ message }) => message)
}

/** The trivial rules know only services, so any user of a store or end of a link is right. */
function servicesAt(place: Place, { services }: System): string[] {
  if (place.is === 'link') return [place.service, place.callee]
  if (place.is !== 'store') return [place.service]
  const key = ({ database: 'table', redis: 'usesRedis', provider: 'usesProvider' } as const)[
    place.store
  ]
  return services.filter((one) => one[key]).map(({ name }) => name)
}

function distinct(texts: readonly string[]): string[] {
  return [...new Set(texts)]
}
