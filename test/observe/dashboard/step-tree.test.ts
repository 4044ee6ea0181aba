import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type StepNode, stepTree } from '../../../ui/src/parts/step-tree.ts'

type Nodes = readonly StepNode<{ readonly name: string }>[]

it('nests a race in a step, and that step in its own branch', () => {
  const drawn = (nodes: Nodes): string =>
    nodes.map(({ children, name }) => `${name}(${drawn(children)})`).join('')
  const steps = [
    { name: 'ask', branches: ['work', 'fast'], inside: 'turn' },
    { name: 'turn', branches: ['work'] },
    { name: 'draft', branches: ['work'], inside: 'running' },
    { name: 'work' },
  ]
  expect(drawn(stepTree(steps))).toBe('work(turn(fast(ask()))running(draft()))work()')
})

it('shows each step once, whatever the records say about each other', async () => {
  const name = fc.constantFrom(...'abcde')
  const step = fc.record(
    { name, inside: name, branches: fc.array(name, { maxLength: 3 }) },
    { requiredKeys: ['name'] },
  )
  const namesIn = (nodes: Nodes): string[] =>
    nodes.flatMap((node) => namesIn(node.children).concat(node.step?.name ?? []))
  await fc.assert(
    fc.property(fc.uniqueArray(step, { selector: (one) => one.name }), (steps) => {
      expect(namesIn(stepTree(steps)).sort()).toEqual(steps.map((one) => one.name).sort())
    }),
  )
})
