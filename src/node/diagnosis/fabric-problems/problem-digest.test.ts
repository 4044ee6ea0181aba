import { describe, expect, it } from 'vitest'
import {
  brief,
  createFabric,
  finding,
  gone,
  stuck,
} from '../../../../test/support/problem-fabric.ts'
import { createSeededRandom, createVirtualEnv } from '../../../core/base/index.ts'
import { type Finding, faults } from '../../../core/telemetry/index.ts'
import type { Problem } from '../../../core/wire/index.ts'
import { readDigest } from './problem-digest.ts'

/** The nodes `a` and `b` are judges, and all others follow `a`. */
async function cluster(size: number) {
  const env = createVirtualEnv({ seed: 1 })
  const ids = ['a', 'b', ...Array.from({ length: size - 2 }, (_, at) => `f${at}`)]
  const fabric = createFabric(env, ...ids)
  for (const id of ids.slice(2)) fabric.judges.set(id, 'a')
  const nodes = new Map(ids.map((id) => [id, fabric.joinSharing(id)]))
  for (const { problems } of nodes.values()) await problems.start(undefined)
  const node = (id: string) => nodes.get(id) as ReturnType<typeof fabric.joinSharing>
  return { ...fabric, env, ids, node, listOf: (id: string) => node(id).problems.present() }
}

/** A slow function, which another one explains if it is given. */
function slow(name: string, callee?: string): Finding {
  const work = { kind: 'call', name, service: `${name}-service`, harm: name.length } as const
  const effect = callee && faults.delayed({ kind: 'call', name: callee })
  return finding('work_slower', name, {
    ...{ work, causes: [faults.delayed({ kind: 'call', name })] },
    ...(effect && { parts: [{ effect, share: 1, of: 'children' }] }),
  })
}

const withoutTimes = (problems: readonly Problem[]) =>
  problems
    .map(({ id, investigate_command, last_at, since, ...shown }) => shown)
    .sort((a, b) => a.summary.localeCompare(b.summary))

describe('a node that follows a judge', () => {
  it.each([1, 2, 3, 4, 5, 6])('lists what a node that gathers lists, seed %i', async (seed) => {
    const random = createSeededRandom(seed, () => 0)
    const { env, found, ids, listOf } = await cluster(14)
    const all = Array.from({ length: 20 * seed }, (_, at) =>
      slow(`f${at}`, at > 0 && random.next() < 0.95 ? `f${random.int(at)}` : undefined),
    )
    const owners = Map.groupBy(all, () => random.pick(ids) as string)
    const crowd = (id: string) => finding('disk_full', id, { many: 'nodes have a full disk' })
    for (const id of ids)
      found.set(id, [...(owners.get(id) ?? []), ...(seed % 2 ? [crowd(id)] : [])])
    await env.advance(30_000)
    const expected = withoutTimes(listOf('a'))
    expect(expected.some(({ path = [] }) => path.length > 2)).toBe(true)
    for (const id of ids.slice(2)) expect(withoutTimes(listOf(id))).toEqual(expected)
    for (const id of ids) found.set(id, [])
    await env.advance(15_000)
    expect(ids.flatMap(listOf)).toEqual([])
  })

  it('gets no more bytes when a fault has more consequences', async () => {
    const receivedWith = async (count: number) => {
      const { env, found, listOf, received } = await cluster(3)
      const callers = Array.from({ length: count }, (_, at) => slow(`caller${100 + at}`, 'deep'))
      found.set('b', [slow('deep'), ...callers])
      await env.advance(60_000)
      expect(listOf('f0')).toMatchObject([
        { impact: expect.stringContaining(`${count - 1} other`) },
      ])
      return received.get('f0') as number
    }
    expect(await receivedWith(240)).toBeLessThan(1.05 * (await receivedWith(60)))
  })

  it('never lists its own finding apart from its cause, and keeps its alert', async () => {
    const { env, found, listOf, node } = await cluster(3)
    found.set(
      'b',
      [gone('c')].map(({ refutedBy, ...one }) => one),
    )
    await env.advance(16_000)
    found.set('f0', [{ ...stuck('c'), alerts: ['backlog'] }])
    for (let second = 0; second < 30; second++) {
      await env.advance(1_000)
      expect(listOf('f0')).toMatchObject([{ code: 'peer_vanished' }])
    }
    const [{ id }] = listOf('f0') as [Problem]
    expect(brief(listOf('f0'))).toEqual(['peer_vanished > queue_unattended'])
    expect(node('f0').problems.problemOf('backlog')).toBe(id)
    expect(node('f0').problems.isSeenHere(id)).toBe(false)
  })

  it('lists its own finding if the judge cannot get that', async () => {
    const { env, failed, found, listOf, node } = await cluster(3)
    failed.add('f0')
    found.set('f0', [stuck('c')])
    await env.advance(21_000)
    expect(listOf('a')).toEqual([])
    expect(node('f0').problems.judge).toBe('a')
    expect(brief(listOf('f0'))).toEqual(['queue_unattended'])
  })

  it('keeps its problems without a gap while its judge is down', async () => {
    const { env, failed, found, listOf, node } = await cluster(3)
    found.set('b', [stuck('c')])
    await env.advance(16_000)
    const [{ id }] = listOf('f0') as [Problem]
    const ended: Problem[] = []
    node('f0').problems.observeProblems((one) => one.until !== null && ended.push(one))
    failed.add('a')
    found.set('b', [stuck('c'), finding('clock_skewed', 'b')])
    await env.advance(16_000)
    expect(listOf('f0')).toMatchObject([{ id }, { code: 'clock_skewed' }])
    failed.delete('a')
    await env.advance(16_000)
    expect([node('f0').problems.judge, listOf('f0').length, ended]).toEqual(['a', 2, []])
  })

  it('does not list a node as lost that only its judge has lost', async () => {
    const { env, found, listOf } = await cluster(3)
    const since = env.clock.wall()
    found.set('a', [{ ...gone('b'), since }])
    await env.advance(16_000)
    expect([brief(listOf('a')), listOf('f0')]).toEqual([['peer_vanished'], []])
  })

  it('has its acknowledgement and its withdrawal passed on to the witness', async () => {
    const { env, found, ids, listOf, node } = await cluster(4)
    found.set('f1', [finding('clock_skewed', 'f1', { alerts: ['clock'] })])
    await env.advance(21_000)
    const [{ id }] = listOf('f0') as [Problem]
    const acknowledgers = () => ids.map((one) => listOf(one)[0]?.acknowledged?.by)
    node('f0').acknowledge(id, { actor: 'ada', address: '10.0.0.1' })
    await env.advance(21_000)
    expect(acknowledgers()).toEqual(ids.map(() => 'ada, from 10.0.0.1'))
    node('f0').withdraw(id)
    await env.advance(21_000)
    expect(acknowledgers()).toEqual(ids.map(() => undefined))
    expect(node('f1')).toMatchObject({ acknowledged: ['clock'], withdrawn: ['clock'] })
  })

  it.each(['a', 'b'])('supplies its cases to judge %s', async (judge) => {
    const { delivered, env, found, wanted } = await cluster(3)
    found.set(judge, [stuck('c')])
    wanted.set(judge, ['failed calls'])
    await env.advance(21_000)
    expect(delivered).toContainEqual({ from: 'f0' })
  })
})

describe('a digest', () => {
  it('is given only to the own cluster, and only by a node that gathers', async () => {
    const { env, found, node } = await cluster(3)
    found.set('b', [stuck('c')])
    await env.advance(16_000)
    const ask = (id: string, from: string) =>
      node(id).problems.answers.problemDigest({ node_id: 'x' }, from)
    expect(ask('a', 'oak')?.problems).toHaveLength(1)
    expect([ask('a', 'elm'), ask('f0', 'oak')]).toEqual([undefined, undefined])
  })

  it('is not given before the first findings of the others have been gathered', async () => {
    const { found, join } = await cluster(3)
    found.set('b', [stuck('c')])
    const { problems } = join('a')
    problems.examineNow()
    expect(problems.answers.problemDigest({ node_id: 'f0' }, 'oak')).toBeUndefined()
  })

  it('is validated like the findings of a node', () => {
    const head = { ...finding('clock_skewed', 'b'), command: 'rm -rf /', since: 990 }
    const read = (problem: object) => {
      const problems = [{ finding: head, consequences: [], members: [], ...problem }]
      const digest = { state: 'x', observed_at: 1_000, nodes_pending: 0, collectors: [], heard: {} }
      return readDigest({ ...digest, problems }, 5_000)?.roots
    }
    expect(read({})).toMatchObject([{ finding: { command: '', since: 4_990 } }])
    expect(read({ path: [{ kind: 1 }] })).toBeUndefined()
    expect(read({ consequences: [{ code: 'half' }] })).toBeUndefined()
  })
})
