/** Runs a Raft group under load, with faults derived from a seed. */

import { TIMING, type Timing } from '../../src/coordination/server/raft/timing.ts'
import { createSeededRandom } from '../../src/core/base/index.ts'
import { SimulatedClients } from './simulated-clients.ts'
import { type Machine, SimulatedGroup } from './simulated-group.ts'

const KEYS = 3
const FAULT_WITHIN_MS = 20
/** Timing that makes members start elections often, and at the same time. */
const RESTLESS: Timing = {
  ...TIMING,
  heartbeatMs: 20,
  entriesMax: 1,
  electionMinMs: 80,
  electionMaxMs: 90,
  liveLeaderMs: 0,
  voteTimeoutMs: 60,
  snapshotPartMax: 500,
  answerTimeoutMs: () => 40,
  // This timeout is long, so that two members act as leader for a while, in different terms.
  quorumTimeoutMs: () => 400,
}
/**
 * Within this time after the faults end, the group must have one stable leader and identical logs
 * again.
 */
const HEALED_MS = 5_000
/** With one member down, the remaining members must complete a write within this time. */
const WITHOUT_ONE_MS = 2_000

/** Runs one history and returns the violations found. The list is empty if there are none. */
export async function faultsOf(seed: number, steps = 120): Promise<string[]> {
  const random = createSeededRandom(`load ${seed}`, () => 0)
  const size = random.pick([3, 3, 3, 5, 5, 1, 4]) ?? 3
  const kind = random.pick(['calm', 'restless', 'restless', 'changing', 'mixed'] as const)
  const isRestless = kind === 'restless' || kind === 'changing'
  const timing = { ...RESTLESS }
  const group = new SimulatedGroup({
    seed,
    size,
    loss: random.next() * 0.15,
    delayMs: random.pick([0.2, 0.2, 8]) ?? 0.2,
    isMixed: kind === 'mixed',
    storedWithinMs: random.pick([2, 30]) ?? 2,
    ...(isRestless && { timing }),
  })
  const clients = new SimulatedClients(group)
  const ids = [...group.machines.keys()]
  let joined = 0
  const lockShare = random.pick([0.1, 0.8]) ?? 0

  function disturb(): void {
    const chance = random.next()
    const machine = group.machines.get(random.pick(ids) ?? '')
    if (machine === undefined) return
    if (chance < 0.3) group.heal()
    else if (chance < 0.6) for (const other of group.machines.values()) other.island = random.int(2)
    else if (machine.isUp) machine.crash()
    else machine.start()
  }

  function change(): void {
    const raft = group.leader()?.raft
    if (raft === undefined) return
    const { learners, voters } = raft.member.members
    if (random.next() < 0.3) raft.transferLeadership()
    else if (voters.length > 3) {
      const leaving = random.pick(voters)
      raft.changeMembers({ learners, voters: voters.filter((id) => id !== leaving) })
    } else if (learners.length === 0 && joined < 6) {
      const id = `j${joined++}#`
      group.join(id)
      raft.changeMembers({ voters, learners: [id] })
    }
  }

  await group.advance(1_000)
  void clients.lockAtTheLastMoment('late')
  if (kind === 'changing') {
    if (size === 4) await changeOnBothSides(group)
    // Ask each new leader for a change immediately, before it knows what is committed.
    group.onElected = () => void group.time.timers.after(random.int(4), change)
  }
  for (let step = 0; step < steps; step++) {
    const key = `k${random.int(KEYS)}`
    const chance = random.next()
    if (chance < lockShare) void clients.lock('l')
    else if (random.next() < 0.5) void clients.write(key, `${step}`)
    else void clients.read(key)
    if (random.next() < (isRestless ? 0.2 : 0.08))
      group.time.timers.after(random.int(FAULT_WITHIN_MS), disturb)
    // Request several changes in a row, to check that a second change waits for the first.
    if (kind !== 'mixed' && random.next() < (kind === 'changing' ? 0.15 : 0.04))
      for (let times = random.int(3); times >= 0; times--) change()
    if (random.next() < 0.05) random.pick(group.up)?.compact()
    await group.advance(
      random.next() < 0.05
        ? random.int(isRestless ? 300 : 2_000)
        : random.int(isRestless ? 25 : 60),
    )
    group.checkCounted()
    if (group.faults.length > 0) return group.faults
  }
  clients.isOver = true
  group.onElected = () => {}
  // Let the faults that are still scheduled happen.
  await group.advance(FAULT_WITHIN_MS)
  group.loss = 0
  group.heal()
  // The short timeouts count as a fault too, so restore the normal timing.
  Object.assign(timing, TIMING)
  await group.advance(HEALED_MS)
  return [
    ...group.faults,
    ...(await afterwards(group, clients, isRestless)),
    ...clients.outOfOrder(),
  ]
}

/**
 * Makes two leaders change the membership concurrently. The first is partitioned together with a
 * joining member, and the second has just been elected by the others. The first leader is then
 * elected again by members that know nothing of the second change (Ongaro, raft-dev, 2015).
 */
async function changeOnBothSides(group: SimulatedGroup): Promise<void> {
  const first = group.leader()
  const voters = first?.member?.members.voters ?? []
  const others = voters.filter((id) => id !== first?.id)
  if (first === undefined || others.length !== 3) return
  group.join('late#')
  await group.advance(50)
  for (const id of others) (group.machines.get(id) as Machine).island = 1
  first.raft?.changeMembers({ voters: [...voters, 'late#'], learners: [] })
  group.onElected = (second) => {
    if (!others.includes(second.id)) return
    const left = group.machines.get(others.find((id) => id !== second.id) ?? '') as Machine
    left.island = 0
    second.raft?.changeMembers({ voters: others, learners: [] })
  }
  await group.advance(500)
}

async function afterwards(
  group: SimulatedGroup,
  clients: SimulatedClients,
  isRestless: boolean,
): Promise<string[]> {
  const leader = group.leader()
  if (leader?.member === undefined) return ['nobody leads after all faults have ended']
  const { voters } = leader.member.members
  const faults: string[] = []
  for (const id of voters) {
    const { appliedIndex, member } = group.machines.get(id) ?? {}
    if (member?.leader !== leader.id)
      faults.push(`${id} follows ${member?.leader}, not ${leader.id}`)
    if (appliedIndex !== leader.appliedIndex)
      faults.push(`${id} has applied ${appliedIndex}, ${leader.id} ${leader.appliedIndex}`)
    if (
      member?.log.lastIndex !== leader.member.log.lastIndex ||
      member.log.lastTerm !== leader.member.log.lastTerm
    )
      faults.push(`the log of ${id} is another one than that of ${leader.id}`)
  }
  // Skip the next check with the short timeouts, because two such members lose contact as soon as a
  // disk is slow.
  if (faults.length > 0 || voters.length < 3 || isRestless) return faults
  group.machines.get(voters.find((id) => id !== leader.id) ?? '')?.crash()
  clients.isOver = false
  let isWritten = false
  void clients.write('k0', 'without one').then((written) => {
    isWritten = written
  })
  await group.advance(WITHOUT_ONE_MS)
  if (!isWritten || leader.member.role !== 'leader')
    faults.push(`without one follower, ${leader.id} cannot go on`)
  return faults
}
