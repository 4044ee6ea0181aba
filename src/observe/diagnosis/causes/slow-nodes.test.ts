import { expect, it } from 'vitest'
import { finding } from '../../../../test/support/cause-bench.ts'
import { type Finding, faults, subjects } from '../../../core/telemetry/index.ts'
import { slowNodes } from './slow-nodes.ts'

const on = (...ids: string[]) => ({ parts: [{ effect: faults.nodesSlow(ids), share: 1 }] })
const slower = (subject: string, more: Partial<Finding> = {}) =>
  finding('work_slower', { subject, since: 100, delayMs: 20, ...on('n1'), ...more })

it.each<[Partial<Finding>, number]>([
  [{ since: 130, delayMs: 200 }, 1],
  [{ since: 131 }, 0],
  [{ since: 69 }, 0],
  [{ delayMs: 201 }, 0],
  [{ minor: true }, 0],
  [{ code: 'work_failing' }, 0],
  [{ subject: 'f' }, 0],
  [on('n2'), 0],
])('needs a third piece of work that became slower alike: %j makes %i problems', (third, count) => {
  expect(slowNodes([slower('f'), slower('h', third), slower('g')])).toHaveLength(count)
})

it('groups no work whose nodes are unknown', () => {
  expect(slowNodes([...'fgh'].map((name) => slower(name, { parts: [] })))).toEqual([])
})

it('names the one node, and says that the cause is unknown', () => {
  const named = { subjects: [subjects.function('f'), subjects.node('n1', 'api-1')] }
  expect(
    slowNodes([
      slower('h', { since: 90, afterChange: 'A deploy.' }),
      slower('f', named),
      slower('g'),
    ]),
  ).toMatchObject([
    {
      ...{ minor: true, since: 90, explainsMs: 200, subjects: [{ text: 'api-1' }] },
      summary: 'Unrelated work became slower at the same time on api-1: f, g, h.',
      unexplained: 'The cause is unknown.',
    },
  ])
})

it('speaks of one node if no finding has its name', () => {
  const [group] = slowNodes([...'fgh'].map((name) => slower(name)))
  expect(group?.summary).toMatch(/ on one node: f, g, h\.$/)
})

it('counts several nodes, and names the change that all the work followed', () => {
  const traits = { ...on('n1', 'n2'), afterChange: 'A deploy.', subjects: [subjects.node('n1')] }
  const [group] = slowNodes([...'fgh'].map((name) => slower(name, traits)))
  expect(group?.summary).toMatch(/on the same 2 nodes: f, g, h\. A deploy\.$/)
  expect([group?.subjects.length, group?.unexplained]).toEqual([2, undefined])
})
