import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { Problem } from '../../../core/wire/index.ts'
import { createChangeList } from './change-list.ts'

describe('what the fabric did', () => {
  function setUp() {
    const env = createVirtualEnv({ seed: 1 })
    const list = createChangeList(env)
    const began = env.clock.wall()
    const restart = (id: string) =>
      list.note({
        type: 'node_restarted',
        at: env.clock.wall(),
        subjects: [{ kind: 'node', id, text: id }],
        text: `${id} was restarted.`,
        many: 'nodes were restarted',
        clusterId: 'oak',
      })
    const all = (...problems: Partial<Problem>[]) =>
      list.between(0, Number.POSITIVE_INFINITY, problems as Problem[])
    return { env, list, began, restart, all }
  }

  it('is one line for many alike within a minute, and further ones later', async () => {
    const { all, env, restart } = setUp()
    expect(restart('n0')).toMatchObject({ text: 'n0 was restarted.', node_id: 'n0', count: 1 })
    for (let node = 1; node < 30; node++) restart(`n${node}`)
    expect(all()).toMatchObject([
      { text: '30 nodes were restarted.', node_id: null, cluster_id: 'oak', count: 30 },
    ])
    expect(all()[0]?.subjects).toHaveLength(3)
    await env.advance(61_000)
    restart('n0')
    expect(all().map(({ text }) => text)).toEqual(['n0 was restarted.', '30 nodes were restarted.'])
  })

  it('counts a node that is restarted twice within a minute as one', () => {
    const { all, restart } = setUp()
    for (const node of ['n0', 'n1', 'n0']) restart(node)
    expect(all().map(({ text }) => text)).toEqual(
      expect.arrayContaining(['2 nodes were restarted.', 'n0 was restarted.']),
    )
  })

  it('names the problem that began within five minutes after it, if both are about the same node', () => {
    const { all, began, restart } = setUp()
    restart('n0')
    const problem = (id: string, after: number, node: string): Partial<Problem> => ({
      ...{ id, since: began + after, severity: 'warning', subjects: [] },
      nodes: [node],
    })
    expect(all(problem('late', 301, 'n0'))[0]?.problem_id).toBeNull()
    expect(all(problem('other', 10, 'n1'))[0]?.problem_id).toBeNull()
    expect(all(problem('other', 10, 'n1'), problem('own', 200, 'n0'))[0]?.problem_id).toBe('own')
  })

  it('is forgotten after a day, and known again after a restart until then', async () => {
    const { all, env, list, restart } = setUp()
    restart('n0')
    const stored = all()
    const next = createChangeList(env)
    next.restore(stored)
    expect(next.between(0, Number.POSITIVE_INFINITY, [])).toEqual(stored)
    expect(next.knownSince).toBe(stored[0]?.at)
    await env.advance(86_401_000)
    restart('n1')
    expect(list.between(0, Number.POSITIVE_INFINITY, [])).toHaveLength(1)
  })
})
