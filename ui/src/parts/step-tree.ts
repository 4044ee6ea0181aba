/** Arranges the steps of a run under the branches and the steps that have begun them. */
import type { RunStep } from '../../../src/core/wire/monitoring/management-jobs.ts'

type Placed = Pick<RunStep, 'branches' | 'inside' | 'name'>

export interface StepNode<Step = RunStep> {
  readonly name: string
  /** It is absent for a branch, and for an outer step that is not listed, such as a running one. */
  step?: Step
  readonly isBranch: boolean
  readonly children: StepNode<Step>[]
  /** The steps at and below this node. */
  readonly all: Step[]
}

/** It also ends the walk if the records name each other in a circle. */
const OUTER_STEPS_MAX = 8

/** Branches with one name and one parent share a node, so that a race in a loop stays short. */
export function stepTree<Step extends Placed>(steps: readonly Step[]): StepNode<Step>[] {
  const byName = new Map<string, Placed>(steps.map((step) => [step.name, step]))
  const root: StepNode<Step> = { name: '', isBranch: true, children: [], all: [] }
  const nodes = new Map<string, StepNode<Step>>()
  for (const step of steps) {
    let node = root
    let key = ''
    for (const part of pathOf(step, byName, OUTER_STEPS_MAX)) {
      key += JSON.stringify(part)
      const child = nodes.get(key) ?? { ...part, children: [], all: [] }
      if (!nodes.has(key)) node.children.push(child)
      nodes.set(key, child)
      node = child
      node.all.push(step)
    }
    node.step = step
  }
  return root.children
}

function pathOf(
  { branches = [], inside, name }: Placed,
  byName: ReadonlyMap<string, Placed>,
  depthLeft: number,
): Pick<StepNode, 'isBranch' | 'name'>[] {
  const outer: Placed | undefined =
    inside === undefined || depthLeft === 0
      ? undefined
      : (byName.get(inside) ?? { name: inside, branches })
  return [
    ...(outer ? pathOf(outer, byName, depthLeft - 1) : []),
    ...branches.slice(outer?.branches?.length).map((one) => ({ name: one, isBranch: true })),
    { name, isBranch: false },
  ]
}
