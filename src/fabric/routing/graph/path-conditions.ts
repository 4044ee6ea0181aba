/** Additional conditions for a path. */
import { compareCodePoints } from '../../../wire/index.ts'
import type { ArcFilter, FederationGraph } from './federation-graph.ts'

export type PathConditions = Pick<ArcFilter, 'avoid' | 'firstHop'>

/** Whether a path that was found without conditions meets them all the same. */
export function meetsConditions(
  path: readonly string[],
  { avoid, firstHop }: PathConditions,
): boolean {
  if (firstHop?.(path[1] as string) === false) return false
  return (
    avoid === undefined || avoid.size === 0 || !path.some((node, i) => i > 0 && avoid.has(node))
  )
}

/**
 * Text that is equal for conditions with the same effect on paths from `source`, as the graph is
 * now.
 */
export function conditionsKey(
  graph: Pick<FederationGraph, 'neighborsOf'>,
  source: string,
  { avoid, firstHop }: PathConditions,
): string {
  const excluded: string[] = []
  if (firstHop !== undefined)
    for (const neighbor of graph.neighborsOf(source))
      if (!firstHop(neighbor)) excluded.push(neighbor)
  const avoided = avoid === undefined ? [] : [...avoid]
  return `${avoided.sort(compareCodePoints).join('\0')}\0\0${excluded.sort(compareCodePoints).join('\0')}`
}
