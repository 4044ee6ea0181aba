/** Tests groups with the timeouts of the Python implementation, in virtual time. */
import { describe, expect, it } from 'vitest'
import { SupersededError } from '../../src/coordination/server/index.ts'
import { RAFT_TIMES } from '../../src/coordination/server/raft/mixed-timing.ts'
import { SimulatedClients } from './simulated-clients.ts'
import { type Machine, SimulatedGroup } from './simulated-group.ts'

async function startGroup(
  size: number,
  storedWithinMs = 2,
): Promise<{ group: SimulatedGroup; clients: SimulatedClients; leader: Machine }> {
  const group = new SimulatedGroup({ seed: size, size, storedWithinMs, isMixed: true })
  for (let ms = 0; ms < 2_000 * size && group.leader() === undefined; ms += 100)
    await group.advance(100)
  await group.advance(500)
  return { group, clients: new SimulatedClients(group), leader: group.leader() as Machine }
}

/** Advances time until the answer is available. */
async function answered<T>(group: SimulatedGroup, answer: Promise<T>): Promise<T | undefined> {
  let found: T | undefined
  let isThere = false
  void answer.then((value) => {
    found = value
    isThere = true
  })
  for (let ms = 0; ms < 10_000 && !isThere; ms += 10) await group.advance(10)
  return found
}

const write = (key: string) =>
  JSON.stringify([{ op: 'write', id: key, expected: [], writes: [{ key, value: '1' }] }])

describe('a group with the timeouts of the Python implementation', () => {
  it.each([3, 5, 7, 9, 11, 13, 15])(
    'elects one leader among %i members, and all get the same log',
    async (size) => {
      const { clients, group } = await startGroup(size)
      for (let number = 0; number < 20; number++) {
        expect(await answered(group, clients.write('k', `${number}`))).toBe(true)
      }
      await group.advance(500)
      expect(group.up.filter(({ member }) => member?.role === 'leader')).toHaveLength(1)
      const logs = group.up.map(({ member }) =>
        member?.log.from(1).map(({ command, index, term }) => [index, term, command]),
      )
      expect(logs[0]?.length).toBeGreaterThanOrEqual(21)
      for (const log of logs) expect(log).toEqual(logs[0])
    },
  )

  it('never reports success for a command that another leader has overwritten, and no member applies it', async () => {
    const { clients, group, leader } = await startGroup(3)
    leader.island = 1
    const lost = leader.raft
      ?.submit(write('lost'), 'lost', 20_000)
      .catch((error) => error) as Promise<unknown>
    await group.advance(2_000)
    expect(
      await answered(group, Promise.all([clients.write('a', '1'), clients.write('b', '2')])),
    ).toEqual([true, true])
    group.heal()
    expect(await answered(group, lost)).toBeInstanceOf(SupersededError)
    await group.advance(1_000)
    expect([...group.commands.values()].filter((command) => command.includes('lost'))).toEqual([])
    expect(group.faults).toEqual([])
  })

  it('has a new leader within two seconds when the old one is cut off, and the old one resigns within one second', async () => {
    const { group, leader } = await startGroup(3)
    const before = leader.member?.commitIndex
    leader.island = 1
    leader.raft?.submit(write('lost'), 'lost', 10_000).catch(() => {})
    await group.advance(1_000)
    expect(leader.member?.role).not.toBe('leader')
    await group.advance(1_000)
    expect(group.leader()).toBeDefined()
    expect(group.leader()).not.toBe(leader)
    expect(leader.member?.commitIndex).toBe(before)
  })

  it('keeps its heartbeats regular while one of five members is dead and entries are sent', async () => {
    const { clients, group, leader } = await startGroup(5, 0)
    const [dead, healthy] = group.up.filter((machine) => machine !== leader) as [Machine, Machine]
    dead.crash()
    const heardMs: number[] = []
    const receive = healthy.receive.bind(healthy)
    healthy.receive = (message, from) => {
      if (message.request?.kind === 'append_entries') heardMs.push(group.nowMs)
      receive(message, from)
    }
    for (let number = 0; number < 100; number++) {
      void clients.write('k', `${number}`)
      await group.advance(20)
    }
    const gaps = heardMs.slice(1).map((ms, at) => ms - (heardMs[at] as number))
    expect(gaps.length).toBeGreaterThan(80)
    expect(Math.max(...gaps)).toBeLessThan(3_000 * RAFT_TIMES.heartbeatIntervalSeconds)
    expect(group.leader()).toBe(leader)
  })
})
