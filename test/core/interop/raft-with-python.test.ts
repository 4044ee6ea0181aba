/** Tests Raft groups in which some members are Python servers, on real sockets. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { RaftJoinOptions } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { atLeader, createProgramNodes, PATIENT_TIMES } from '../../coordination/program-nodes.ts'
import { PythonRaftNode } from '../../support/python-raft-node.ts'

/** The timeouts for members that must not become leader. */
const FOLLOWER_TIMES: RaftJoinOptions = {
  ...PATIENT_TIMES,
  electionTimeoutMinSeconds: 20,
  electionTimeoutMaxSeconds: 30,
}
const NEVER_MS = 60_000

async function startGroup(pythonMembers: number, leads: 'here' | 'python') {
  const urls = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
  const programs = createProgramNodes(urls, { clusterId: 'p2p' })
  const python = urls.slice(0, pythonMembers).map(
    (url, index) =>
      new PythonRaftNode({
        url,
        members: urls,
        electionMs: leads === 'python' && index === 0 ? 300 : NEVER_MS,
      }),
  )
  onTestFinished(async () => {
    await programs.stop()
    await Promise.all(python.map((node) => node.stop()))
  })
  await Promise.all(python.map((node) => node.start()))
  if (python.length === 2) await python[1]?.dial(urls[0] as string)
  const own = await Promise.all(
    urls
      .slice(pythonMembers)
      .map((url) => programs.start(url, leads === 'here' ? PATIENT_TIMES : FOLLOWER_TIMES)),
  )
  return { own, python, urls }
}

describe('a group of three', () => {
  it.each([
    [1, 'here'],
    [1, 'python'],
    [2, 'here'],
    [2, 'python'],
  ] as const)(
    'with %i Python members elects one leader, %s, and all apply its command',
    async (pythonMembers, leads) => {
      const { own, python } = await startGroup(pythonMembers, leads)
      const leaders = () => [
        ...own.filter(({ group }) => group.isLeader),
        ...python.filter(({ member }) => member.role === 'leader'),
      ]
      const command = { op: 'set', key: 'k', value: 7 }
      await waitUntil('one leader that all follow', () => {
        const known = new Set([
          ...own.map(({ group }) => group.leader),
          ...python.map(({ member }) => member.leader ?? undefined),
        ])
        return known.size === 1 && !known.has(undefined) && leaders().length === 1
      })
      const groups = own.map(({ group }) => group)
      if (leads === 'here')
        expect(await atLeader(groups, (group) => group.propose(command))).toBe(1)
      else
        expect(
          python.find(({ member }) => member.role === 'leader')?.member.submit(command),
        ).toBeGreaterThan(0)
      const all = [
        ...own.map(({ applied }) => applied),
        ...python.map(({ member }) => member.applied),
      ]
      await waitUntil('the command on all members', () =>
        all.every((applied) => applied.length === 1),
      )
      expect(all).toEqual([[command], [command], [command]])
    },
  )

  it('ignores nonsensical messages, and keeps the connection open', async () => {
    const { own, python, urls } = await startGroup(1, 'here')
    const [node] = python as [PythonRaftNode]
    const { member } = node
    await waitUntil('a leader that the Python member follows', () => member.leader !== null)
    const { closes } = node
    const [, target = ''] = urls
    for (const payload of [
      {},
      { term: -1, candidate_id: member.id, last_log_index: 0, last_log_term: 0 },
    ])
      node.say(target, 'request', 'request_vote', 'raft_00000000000000ff', payload)
    node.say(target, 'request', 'pre_vote', 'raft_00000000000000fe', {})
    await atLeader(
      own.map(({ group }) => group),
      (group) => group.propose('after that'),
    )
    await waitUntil('the command on the Python member', () => member.applied.includes('after that'))
    expect(node.closes).toBe(closes)
  })
})
