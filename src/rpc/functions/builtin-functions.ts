/**
 * The functions nodes have by themselves: those of every node, and those its systems declare. They
 * are not services, and some of them are about the node that is asked.
 */

/**
 * Where a command runs: on any node that has the function, or on the node it arrives at, unless it
 * names another cluster.
 */
export type Whereabouts = 'anywhere' | 'where_it_arrives'

export interface BuiltinFunctions {
  /**
   * Whether nodes have a function of this name by themselves, with or without the system it belongs
   * to.
   */
  isBuiltin(name: string): boolean
  runsWhereItArrives(name: string): boolean
}

const OF_EVERY_NODE: Readonly<Record<string, Whereabouts>> = {
  cluster_map: 'where_it_arrives',
  echo: 'anywhere',
  echos: 'anywhere',
  node_problems: 'where_it_arrives',
  node_report: 'where_it_arrives',
}

/** @param ofSystems what each system declares */
export function createBuiltinFunctions(
  ofSystems: readonly Readonly<Record<string, Whereabouts>>[] = [],
): BuiltinFunctions {
  const all = new Map(
    [OF_EVERY_NODE, ...ofSystems].flatMap((functions) => Object.entries(functions)),
  )
  return {
    isBuiltin: (name) => all.has(name),
    runsWhereItArrives: (name) => all.get(name) === 'where_it_arrives',
  }
}
