/** Runs generated programs on Node.js, and compares what two runs of them have observed. */
import type { Client, Node } from '../../../../src/index.ts'
import { startNode } from '../../../support/nodes.ts'
import { errorOf, type Observation, observe } from './observe.ts'
import type { Program, Thrown } from './programs.ts'

/** Starts a node that has the function which the programs call. */
export async function startNodeForPrograms(): Promise<Node> {
  const node = await startNode({ enableDefaultQueue: true })
  node.register('refuse', (thrown: Thrown | null) => thrown && Promise.reject(errorOf(thrown)))
  return node
}

export async function observeOnNode(programs: readonly Program[]): Promise<Observation[]> {
  return observe((await startNodeForPrograms()) as unknown as Client, programs)
}

/** Returns the programs that two engines have run differently, each with both observations. */
export function differences(
  programs: readonly Program[],
  expected: Observation[],
  seen: Observation[],
) {
  return programs
    .map((program, at) => ({
      program: JSON.stringify(program),
      expected: JSON.stringify(expected[at]),
      seen: JSON.stringify(seen[at]),
    }))
    .filter((one) => one.expected !== one.seen || one.seen.includes('"stuck"'))
}
