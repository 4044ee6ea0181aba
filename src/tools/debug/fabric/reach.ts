/** Computes distances between nodes, in hops over active connections. */
export type Links = ReadonlyMap<string, readonly string[]>

/** Returns the number of hops from `start` to each reachable node, including `start` itself. */
export function hopsFrom(start: string, links: Links): ReadonlyMap<string, number> {
  const hops = new Map([[start, 0]])
  for (const [node, distance] of hops) {
    for (const next of links.get(node) ?? [])
      if (links.has(next) && !hops.has(next)) hops.set(next, distance + 1)
  }
  return hops
}

/** Returns the sizes of the connected components, largest first. */
export function componentSizes(links: Links): number[] {
  const seen = new Set<string>()
  const sizes: number[] = []
  for (const node of links.keys()) {
    if (seen.has(node)) continue
    const component = hopsFrom(node, links)
    for (const member of component.keys()) seen.add(member)
    sizes.push(component.size)
  }
  return sizes.sort((a, b) => b - a)
}
