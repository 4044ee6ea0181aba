/** Additional conditions for a path. */
import { compareCodePoints } from '../../../core/wire/index.ts'
import type { ArcFilter, FederationGraph } from './federation-graph.ts'

export type PathConditions = Pick<ArcFilter, 'avoid' | 'firstHop'>

/** Returns true if a path that was found without conditions happens to meet the given ones. */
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
 * Returns a cache key for the conditions. Two sets of conditions get the same key if they have the
 * same effect on paths from `source` in the current graph.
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
