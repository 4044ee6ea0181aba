/** Tests how a node becomes a member of a group, and what prevents that. */
import { readFileSync } from 'node:fs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { waitUntil } from '../../src/testing.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'
import { atLeader, createProgramNodes, PATIENT_TIMES } from './program-nodes.ts'

async function setUp(members = 1) {
  const urls = (await freePorts(members)).map((port) => `ws://127.0.0.1:${port}`) as [
    string,
    ...string[],
  ]
  const nodes = createProgramNodes(urls)
  onTestFinished(() => nodes.stop())
  return { nodes, urls }
}

describe('a group of one member', () => {
  it('elects itself, applies a command once, and restores its log after a restart', async () => {
    const { nodes, urls } = await setUp()
    const first = await nodes.start(urls[0])
    await waitUntil('a leader', () => first.group.isLeader)
    expect(first.group.status()).toMatchObject({ current_term: 1, log_size: 1 })
    expect(await first.group.propose('a')).toBe(1)
    expect(first.applied).toEqual(['a'])
    await first.node.stop()
    const again = await nodes.start(urls[0])
    await waitUntil('the command of before', () => again.applied.length === 1)
    expect(again.group.isLeader).toBe(true)
    expect(again.group.status().log_size).toBe(3)
  })

  it('takes the place of a Python member, with its log and term', async () => {
    const { nodes, urls } = await setUp()
    const pythonState = readFileSync(
      new URL('../vectors/raft/persistent_state.json', import.meta.url),
      'utf8',
    )
    const damaged = pythonState.replace('"value": 1', '"value": 2')
    await expect(nodes.start(urls[0], { pythonState: damaged })).rejects.toThrow(
      'pythonState is damaged: entry 2 of its log does not match its checksum',
    )
    const { applied, group } = await nodes.start(urls[0], { pythonState })
    await waitUntil('the commands of before', () => applied.length === 15)
    expect(applied[0]).toEqual({ op: 'set', key: 'a', value: 1 })
    expect(group.status()).toMatchObject({ current_term: 3, log_size: 18 })
  })
})

describe('a node whose application has not joined yet', () => {
  it('votes and stores commands, which the application gets when it joins', async () => {
    const { nodes, urls } = await setUp(3)
    const before = await Promise.all(urls.map((url) => nodes.start(url, PATIENT_TIMES)))
    await atLeader(
      before.map(({ group }) => group),
      (group) => group.propose('a'),
    )
    await waitUntil('it is on all', () => before.every(({ applied }) => applied.length === 1))
    await Promise.all(before.map(({ node }) => node.stop()))
    // The third node stays down.
    const [first, second] = urls as [string, string]
    const join = await nodes.startAlone(second)
    const { applied, group } = await nodes.start(first, PATIENT_TIMES)
    await atLeader([group], ({ propose }) => propose('b'))
    const late = join()
    await waitUntil('both commands', () => late.applied.length === 2)
    expect([applied, late.applied]).toEqual([
      ['a', 'b'],
      ['a', 'b'],
    ])
  })
})

describe('a node', () => {
  it('is not a member if the settings do not list its URL, or if routing is off', async () => {
    const { nodes, urls } = await setUp()
    const [port] = await freePorts(1)
    await expect(nodes.start(`ws://127.0.0.1:${port}`)).rejects.toThrow(
      `raft_members has ${urls[0]}, and not this node`,
    )
    await expect(nodes.start(urls[0], {}, { fabricRoutingEnabled: false })).rejects.toThrow(
      'needs fabric_routing_enabled',
    )
  })

  it('is not a member without storage, because it could forget a vote', async () => {
    const { nodes, urls } = await setUp()
    await expect(nodes.start(urls[0], {}, { persistenceConfig: null })).rejects.toThrow(
      'raft_members needs a storage',
    )
  })
})
