/** Scores the problems that a node reported during a run against the faults that were injected. */
import type { Fault, Listed, Look, Run } from './run-seed.ts'
import { isAmong, type Kind, type Said, TRUTH } from './truth.ts'

export interface FaultScore {
  readonly kind: Kind
  /**
   * Whether the cause was listed first from its deadline until the repair. Before the deadline, a
   * consequence may be listed first, but a false problem may not. The value is null if there was no
   * fault to find.
   */
  readonly isFirst: boolean | null
  /** The seconds until the cause was listed first, or null if it never was. */
  readonly namedAfter: number | null
  /**
   * The seconds from the repair until the cause was no longer listed, or null if it was still
   * listed at the end of the run.
   */
  readonly overAfter: number | null
  /** The problems that were listed first instead of the cause. */
  readonly instead: readonly string[]
  /**
   * `hence` counts the consequences ("hence" lines) listed under the cause, and `henceFalse` names
   * the false ones.
   */
  readonly hence: number
  readonly henceFalse: readonly string[]
  /**
   * `consequences` counts the true consequences that were reported. `beside` names those that were
   * mostly listed as separate problems instead of under their cause.
   */
  readonly consequences: number
  readonly beside: readonly string[]
}

export interface SeedScore {
  readonly seed: number
  readonly nodes: number
  readonly cpuSeconds: number
  readonly faults: readonly FaultScore[]
  /** The problems that no injected fault explains. */
  readonly untrue: readonly string[]
  /** The consequences ("hence" lines) listed under those unexplained problems. */
  readonly henceUntrue: readonly string[]
}

/**
 * A consequence that is listed on its own for less than this time after the repair is just ending,
 * and is ignored.
 */
const ENDING_SECONDS = 6

const isCause = ({ kind, target }: Fault, said: Said): boolean =>
  isAmong(TRUTH[kind].causes, target, said)
const isConsequence = ({ kind, target }: Fault, said: Said): boolean =>
  isAmong(TRUTH[kind].consequences, target, said)
const belongs = (fault: Fault, said: Said): boolean =>
  isCause(fault, said) || isConsequence(fault, said)

/**
 * Returns a name for a problem that stays the same while it is listed, even though its figures
 * change.
 */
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
  /**
   * Returns the first problem that an operator who already knows about the other faults would read.
   */
  const first = ({ from, problems }: Span): Listed | undefined => {
    // A fault that begins later cannot explain anything yet.
    const present = others.filter((other) => other.begun <= from)
    return problems.find((problem) => {
      // Skip problems that are the cause or a consequence of another fault, unless this fault
      // explains them at least as well.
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

/** Returns the lists of problems shown between two times, each with its duration. */
function spans(looks: readonly Look[], from: number, to: number, ended: number): Span[] {
  const within = looks.filter(({ at }) => at > from && at < to)
  return [{ at: from, problems: listedAt(looks, from) }, ...within].map(({ at, problems }, i) => ({
    from: at,
    to: within[i]?.at ?? Math.min(to, ended),
    problems,
  }))
}

/** Checks whether the consequences of the fault, and nothing else, are listed under it. */
function explained(
  fault: Fault,
  others: readonly Fault[],
  all: readonly Span[],
): Pick<FaultScore, 'beside' | 'consequences' | 'hence' | 'henceFalse'> {
  const hence = new Set<string>()
  const henceFalse = new Set<string>()
  /**
   * For each consequence, the seconds that it was listed under a cause, minus the seconds that it
   * was listed separately.
   */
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
