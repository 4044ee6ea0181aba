/** Holds what a node said was wrong in a run against what was. */
import type { Fault, Listed, Look, Run } from './run-seed.ts'
import { isAmong, type Kind, type Said, TRUTH } from './truth.ts'

export interface FaultScore {
  readonly kind: Kind
  /**
   * The cause stands first from the moment when it should be known until the repair. Before, a
   * consequence may, but nothing untrue. Null: there was nothing to find.
   */
  readonly isFirst: boolean | null
  /** Until the cause stands first, s; null: it never did. */
  readonly namedAfter: number | null
  /**
   * From the repair until the cause is no longer listed, s; null: it still was at the end of the
   * run.
   */
  readonly overAfter: number | null
  /** What stood first instead. */
  readonly instead: readonly string[]
  /** "Hence" lines below the cause, and those that are not true. */
  readonly hence: number
  readonly henceFalse: readonly string[]
  /** Consequences that were seen, and those that stood beside their cause for most of the time. */
  readonly consequences: number
  readonly beside: readonly string[]
}

export interface SeedScore {
  readonly seed: number
  readonly nodes: number
  readonly cpuSeconds: number
  readonly faults: readonly FaultScore[]
  /** Problems that no fault explains, with the kinds of the faults of their time. */
  readonly untrue: readonly string[]
  /** "Hence" lines below such a problem. */
  readonly henceUntrue: readonly string[]
}

/** A problem that is seen as it ends is no news. */
const ENDING_SECONDS = 6

const isCause = ({ kind, target }: Fault, said: Said): boolean =>
  isAmong(TRUTH[kind].causes, target, said)
const isConsequence = ({ kind, target }: Fault, said: Said): boolean =>
  isAmong(TRUTH[kind].consequences, target, said)
const belongs = (fault: Fault, said: Said): boolean =>
  isCause(fault, said) || isConsequence(fault, said)

/** The same for as long as it is listed, though its figures change. */
function nameOf({ code, subjects }: Said): string {
  return `${code} ${subjects.map(({ text }) => text).join(' ')}`
}

export function scoreOf(run: Run): SeedScore {
  const { cpuSeconds, faults, nodes, seed } = run
  const untrue = new Set<string>()
  const henceUntrue = new Set<string>()
  for (const { at, problems } of run.looks) {
    const begun = faults.filter((fault) => fault.begun <= at)
    for (const problem of problems) {
      if (begun.some((fault) => belongs(fault, problem))) continue
      untrue.add(nameOf(problem))
      for (const one of problem.consequences) henceUntrue.add(`${nameOf(problem)} > ${nameOf(one)}`)
    }
  }
  return {
    ...{ seed, nodes, cpuSeconds },
    faults: faults.map((fault) => scoreOfFault(fault, run)),
    untrue: [...untrue],
    henceUntrue: [...henceUntrue],
  }
}

function scoreOfFault(fault: Fault, { ended, faults, looks }: Run): FaultScore {
  const { begun, kind, repaired } = fault
  const others = faults.filter((other) => other !== fault)
  const known = new Set(listedAt(looks, begun).map(({ id }) => id))
  /** What an operator reads first who knows of the other faults. */
  const first = ({ from, problems }: Span): Listed | undefined => {
    // One that begins later explains nothing yet.
    const present = others.filter((other) => other.begun <= from)
    return problems.find((problem) => {
      // What another fault brings about as well, or is, has its place.
      if (present.some((other) => isCause(other, problem))) return isCause(fault, problem)
      return belongs(fault, problem) || !present.some((other) => belongs(other, problem))
    })
  }
  const during = spans(looks, begun, repaired, ended)
  const isHealthy = Object.keys(TRUTH[kind].causes).length === 0
  const dueAt = begun + TRUTH[kind].withinSeconds
  const named = during.find((span) => isFirstOf(fault, first(span)))
  const instead = new Set<string>()
  let isFirst = named !== undefined && named.from <= dueAt
  for (const span of during) {
    const top = first(span)
    if (isFirstOf(fault, top)) continue
    if (top !== undefined) instead.add(nameOf(top))
    if (span.to > dueAt || (top !== undefined && !belongs(fault, top))) isFirst = false
  }
  const afterwards = spans(looks, repaired, ended, ended)
  const stillThere = afterwards.findLast(({ problems }) =>
    problems.some((problem) => isCause(fault, problem) && !known.has(problem.id)),
  )
  return {
    kind,
    isFirst: isHealthy ? null : isFirst,
    namedAfter: named === undefined ? null : Math.max(0, named.from - begun),
    overAfter:
      stillThere === undefined ? 0 : stillThere.to >= ended ? null : stillThere.to - repaired,
    instead: [...instead],
    ...explained(fault, others, [...during, ...afterwards]),
  }
}

function isFirstOf(fault: Fault, top: Listed | undefined): boolean {
  return top !== undefined && isCause(fault, top)
}

interface Span {
  readonly from: number
  readonly to: number
  readonly problems: readonly Listed[]
}

function listedAt(looks: readonly Look[], at: number): readonly Listed[] {
  return looks.findLast((look) => look.at <= at)?.problems ?? []
}

/** What was listed between two moments, and for how long. */
function spans(looks: readonly Look[], from: number, to: number, ended: number): Span[] {
  const within = looks.filter(({ at }) => at > from && at < to)
  return [{ at: from, problems: listedAt(looks, from) }, ...within].map(({ at, problems }, i) => ({
    from: at,
    to: within[i]?.at ?? Math.min(to, ended),
    problems,
  }))
}

/** Whether what the fault brings about stands below it, and nothing else does. */
function explained(
  fault: Fault,
  others: readonly Fault[],
  all: readonly Span[],
): Pick<FaultScore, 'beside' | 'consequences' | 'hence' | 'henceFalse'> {
  const hence = new Set<string>()
  const henceFalse = new Set<string>()
  /** Seconds below a cause, less those beside it. */
  const places = new Map<string, number>()
  for (const { from, problems, to } of all) {
    const causes = problems.filter((problem) => isCause(fault, problem))
    if (causes.length === 0) continue
    for (const one of causes.flatMap(({ consequences }) => consequences)) {
      const name = nameOf(one)
      hence.add(name)
      if (!belongs(fault, one)) henceFalse.add(name)
      else places.set(name, (places.get(name) ?? 0) + to - from)
    }
    for (const problem of problems) {
      if (isCause(fault, problem) || !isConsequence(fault, problem)) continue
      if (others.some((other) => belongs(other, problem))) continue
      if (to - from < ENDING_SECONDS && to >= fault.repaired) continue
      places.set(nameOf(problem), (places.get(nameOf(problem)) ?? 0) - (to - from))
    }
  }
  return {
    hence: hence.size,
    henceFalse: [...henceFalse],
    consequences: places.size,
    beside: [...places].filter(([, seconds]) => seconds < 0).map(([name]) => name),
  }
}
