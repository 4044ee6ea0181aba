/** Finds the boxes and arrows of a map that the present problems pass. */
import type { PathStep, Problem } from '../../../src/core/wire/monitoring/management.ts'
import type { WorkEdge } from '../../../src/core/wire/monitoring/management-work.ts'

/** @param idsOf Returns the boxes that lead to a step, in order, and last the step's own. */
export function problemMarks(
  problems: readonly Problem[],
  idsOf: (step: PathStep, previous?: PathStep) => string[],
) {
  const paths = problems.map(({ path = [] }) =>
    path.flatMap((step, at) => idsOf(step, path[at - 1])),
  )
  // The callee behind a bad link is healthy.
  const origins = problems.flatMap(({ origin }) =>
    origin === undefined || origin.is === 'undecided' || origin.is === 'link'
      ? []
      : idsOf(origin.step).slice(-1),
  )
  const isOnPath = ({ from, to }: WorkEdge): boolean =>
    paths.some((path) => path.some((id, at) => id === from && path[at + 1] === to))
  return {
    isOnPath,
    /** The arrows of a problem are drawn however little they carry. */
    pathsFirst: (edges: readonly WorkEdge[]): WorkEdge[] =>
      edges.toSorted((a, b) => Number(isOnPath(b)) - Number(isOnPath(a))),
    troubleOf(id: string): 'origin' | 'affected' | undefined {
      if (origins.includes(id)) return 'origin'
      return paths.some((path) => path.includes(id)) ? 'affected' : undefined
    },
  }
}
