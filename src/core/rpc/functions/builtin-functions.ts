/**
 * The built-in functions of nodes: those that every node has, and those that its systems declare.
 * They are not services, and some of them concern the node that receives the call.
 */

/**
 * Where a command runs. `anywhere` means any node that has the function. `where_it_arrives` means
 * the node that receives the command, unless the command names another cluster.
 */
export type Whereabouts = 'anywhere' | 'where_it_arrives'

export interface BuiltinFunctions {
  /**
   * Returns whether a name belongs to a built-in function, whether or not its system is enabled.
   */
  isBuiltin(name: string): boolean
  runsWhereItArrives(name: string): boolean
}

const CORE_FUNCTIONS: Readonly<Record<string, Whereabouts>> = {
  cluster_map: 'where_it_arrives',
  echo: 'anywhere',
  echos: 'anywhere',
  node_problems: 'where_it_arrives',
  node_report: 'where_it_arrives',
}

/** @param ofSystems The functions that each system declares. */
export function createBuiltinFunctions(
  ofSystems: readonly Readonly<Record<string, Whereabouts>>[] = [],
): BuiltinFunctions {
  const all = new Map(
    [CORE_FUNCTIONS, ...ofSystems].flatMap((functions) => Object.entries(functions)),
  )
  return {
    isBuiltin: (name) => all.has(name),
    runsWhereItArrives: (name) => all.get(name) === 'where_it_arrives',
  }
}
