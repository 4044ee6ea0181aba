/** Tests applications on three real nodes that share one replicated state. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  createNode,
  type Node,
  NotLeaderError,
  RaftCommandError,
  type RaftGroup,
} from '../../src/index.ts'
import { waitUntil } from '../../src/testing.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'
import { atLeader, PATIENT_TIMES } from './program-nodes.ts'

interface SetCommand {
  readonly key: string
  readonly value: unknown
}

let directory: string
let urls: string[]
const nodes: Node[] = []
const groups: RaftGroup<SetCommand, unknown>[] = []
const states: Map<string, unknown>[] = []

async function start(index: number): Promise<void> {
  const node = await createNode({
    port: Number(new URL(urls[index] as string).port),
    name: `m${index}`,
    logLevel: 'CRITICAL',
    raftMembers: urls,
    persistenceConfig: { mode: 'sqlite', dataDir: join(directory, `${index}`) },
  })
  const state = new Map<string, unknown>()
  states[index] = state
  groups[index] = (node.raft as NonNullable<typeof node.raft>).join<SetCommand, unknown>(
    {
      apply({ key, value }) {
        if (key === '') throw new RangeError('a key is missing')
        const before = state.get(key)
        state.set(key, value)
        return before
      },
      snapshot: () => JSON.stringify([...state]),
      restore(snapshot) {
        state.clear()
        for (const [key, value] of JSON.parse(snapshot.toString()) as [string, unknown][])
          state.set(key, value)
      },
    },
    PATIENT_TIMES,
  )
  nodes[index] = node
  await node.start()
}

async function leading(): Promise<number> {
  await waitUntil('a leader', () => groups.some(({ isLeader }) => isLeader))
  return groups.findIndex(({ isLeader }) => isLeader)
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-default-group-'))
  urls = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
  await Promise.all([0, 1, 2].map(start))
})
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()))
  rmSync(directory, { recursive: true })
})

describe('applications with a replicated state', () => {
  it('apply each command once, and get its result', async () => {
    expect(await atLeader(groups, (group) => group.propose({ key: 'a', value: 1 }))).toBeUndefined()
    expect(await atLeader(groups, (group) => group.propose({ key: 'a', value: 2 }))).toBe(1)
    await waitUntil('the state on all members', () => states.every((state) => state.get('a') === 2))
    await atLeader(groups, (group) => group.read())
  })

  it('learn which node leads, and that the others cannot make changes', async () => {
    const leader = await leading()
    const other = groups[(leader + 1) % 3] as RaftGroup<SetCommand, unknown>
    await waitUntil('a known leader', () => other.leader !== undefined)
    const failure = await other.propose({ key: 'b', value: 1 }).catch((error) => error)
    expect(failure).toBeInstanceOf(NotLeaderError)
    expect((failure as NotLeaderError).leader).toBe(urls[leader])
    await expect(other.read()).rejects.toThrow(`${urls[leader]} leads, not this node`)
  })

  it('get the error if their function rejects a command, and never send a command that JSON cannot represent', async () => {
    await expect(
      atLeader(groups, (leader) => leader.propose({ key: '', value: 1 })),
    ).rejects.toThrow('a key is missing')
    const [group] = groups as [RaftGroup<SetCommand, unknown>]
    const { log_size: before } = group.status()
    const unfit: unknown[] = [Number.NaN, () => 1, [undefined], 'x'.repeat(800_000)]
    for (const value of unfit)
      await expect(group.propose({ key: 'c', value })).rejects.toThrow(RaftCommandError)
    await expect(group.propose({ key: 'c', value: { price: Number.NaN } })).rejects.toThrow(
      'command.value.price is NaN',
    )
    // An election adds a log entry, but a rejected command does not.
    expect(group.status().log_size - before).toBeLessThan(unfit.length)
  })

  it('show in their metrics what a member has done', async () => {
    await atLeader(groups, (group) => group.propose({ key: 'counted', value: true }))
    const leader = await leading()
    const text = await (await fetch(`${nodes[leader]?.monitoringUrl}/metrics/prometheus`)).text()
    expect(text).toMatch(/^mpreg_raft_group_elections_won_total(?:{[^}]*})? [1-9]/m)
    expect(text).toMatch(/^mpreg_raft_group_commands_applied_total(?:{[^}]*})? [1-9]/m)
    const shown = await (await fetch(`${nodes[leader]?.monitoringUrl}/systems/raft`)).json()
    expect(shown).toMatchObject({
      snapshot: { node_id: nodes[leader]?.url, current_term: expect.any(Number) },
    })
  })

  it('continue when the leader stops, and recover the whole state after a restart', async () => {
    const leader = await leading()
    const changes: unknown[] = []
    const others = [0, 1, 2].filter((index) => index !== leader)
    const stop = groups[others[0] as number]?.onLeader((url) => changes.push(url))
    await nodes[leader]?.stop()
    await waitUntil('another leader', () => others.some((index) => groups[index]?.isLeader))
    const next = others.find((index) => groups[index]?.isLeader) as number
    const left = others.map((index) => groups[index] as (typeof groups)[number])
    await atLeader(left, (group) => group.propose({ key: 'later', value: true }))
    await waitUntil('the other one to hear of it', () => urls.includes(changes.at(-1) as string))
    stop?.()
    await start(leader)
    await waitUntil('the state of before', () => states[leader]?.get('later') === true)
    expect(states[leader]).toEqual(states[next])
  })
})
