/**
 * Minimises a failing plan. It reduces the number of nodes, and then applies Zeller's delta
 * debugging (ddmin, 2002) to the actions.
 */
import type { Action } from './plan.ts'

export interface Failing {
  readonly plan: readonly Action[]
  readonly nodes: number
}

type Check = (candidate: Failing) => Promise<boolean>

/**
 * Searches for a smaller plan that still fails.
 *
 * @param fails Returns whether a candidate fails in the same way.
 * @param runsMax The maximum number of candidates to try.
 */
export async function minimise(
  failing: Failing,
  fails: Check,
  runsMax: number,
): Promise<Failing & { readonly runs: number }> {
  let runs = 0
  const stillFails: Check = async (candidate) => {
    if (runs >= runsMax) return false
    runs++
    return fails(candidate)
  }
  // Reduce the number of nodes first, because that makes every later run cheaper.
  const nodes = await fewerNodes(failing, stillFails)
  const plan = await fewerActions({ plan: failing.plan, nodes }, stillFails, () => runs < runsMax)
  return { plan, nodes, runs }
}

async function fewerNodes({ nodes: given, plan }: Failing, stillFails: Check): Promise<number> {
  let nodes = given
  let fewer = Math.max(1, nodes >> 1)
  while (fewer < nodes) {
    if (await stillFails({ plan, nodes: fewer })) {
      nodes = fewer
      fewer = Math.max(1, nodes >> 1)
    } else fewer += Math.max(1, (nodes - fewer) >> 1)
  }
  return nodes
}

async function fewerActions(
  { nodes, plan: given }: Failing,
  stillFails: Check,
  mayRun: () => boolean,
): Promise<readonly Action[]> {
  let plan = given
  let pieces = 2
  while (plan.length > 0 && mayRun()) {
    const size = Math.ceil(plan.length / pieces)
    const shorter = await withoutOnePiece({ plan, nodes }, size, stillFails)
    if (shorter !== undefined) {
      plan = shorter
      pieces = Math.max(2, pieces - 1)
    } else if (size === 1) break
    else pieces = Math.min(plan.length, pieces * 2)
  }
  return plan
}

async function withoutOnePiece(
  { nodes, plan }: Failing,
  size: number,
  stillFails: Check,
): Promise<readonly Action[] | undefined> {
  for (let from = 0; from < plan.length; from += size) {
    const rest = [...plan.slice(0, from), ...plan.slice(from + size)]
    if (await stillFails({ plan: rest, nodes })) return rest
  }
  return undefined
}
