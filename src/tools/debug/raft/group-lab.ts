/**
 * A Raft group started by a tool. Its nodes run in the tool's process on the loopback interface,
 * and their replicated state is a list of commands.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Node } from '../../../node/app/index.ts'
import { freePorts } from '../../testing/index.ts'
import { pause, withFabric } from '../fabric/lab.ts'

type NodeRaft = NonNullable<Node['raft']>
type LabMember = ReturnType<NodeRaft['join']>

export interface GroupLab {
  /** The members, in the same order as the nodes. */
  readonly members: readonly LabMember[]
  /** Starts all nodes in parallel. Rejects with the first error. */
  start(): Promise<void>
  /** Returns the current state of each member. */
  states(): readonly ReturnType<typeof stateOf>[]
  /**
   * Returns the leader, or undefined if no member or more than one member considers itself the
   * leader.
   */
  leader(): LabMember | undefined
}

/**
 * The timeouts are long because all members share this host's CPUs, so any of them may have to wait
 * for seconds.
 */
const TIMES = {
  electionTimeoutMinSeconds: 2,
  electionTimeoutMaxSeconds: 4,
  heartbeatIntervalSeconds: 0.4,
  rpcTimeoutSeconds: 0.8,
}

/** Calls `use` with a new Raft group, and deletes the group's stored data afterwards. */
export async function withGroup<T>(
  size: number,
  signal: AbortSignal,
  use: (lab: GroupLab) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-raft-lab-'))
  const ports = await freePorts(size)
  const raftMembers = ports.map((port) => `ws://127.0.0.1:${port}`)
  const members: LabMember[] = []
  const settings = (index: number) => ({
    port: ports[index] as number,
    raftMembers,
    persistenceConfig: { mode: 'sqlite', dataDir: join(directory, `${index}`) } as const,
  })
  const prepare = (node: Node, index: number) => {
    const applied: unknown[] = []
    members[index] = (node.raft as NodeRaft).join(
      {
        apply: (command) => applied.push(command),
        snapshot: () => JSON.stringify(applied),
        restore: (snapshot) =>
          void applied.splice(0, applied.length, ...(JSON.parse(snapshot.toString()) as unknown[])),
      },
      TIMES,
    )
  }
  const states = () => members.map(stateOf)
  try {
    return await withFabric(
      { nodes: { nodes: size, seeds: () => [] }, settings, prepare, signal },
      (fabric) =>
        use({
          members,
          states,
          async start() {
            await Promise.all(ports.map((_, index) => fabric.start(index)))
          },
          leader() {
            const leaders = members.filter(({ isLeader }) => isLeader)
            return leaders.length === 1 ? leaders[0] : undefined
          },
        }),
    )
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

function stateOf(member: LabMember) {
  const status = member.status()
  return {
    node_id: status.node_id,
    state: status.current_state,
    term: status.current_term,
    log_length: status.log_size,
    commit_index: status.commit_index,
    last_applied: status.last_applied,
    votes_received: status.votes_received,
    current_leader: status.current_leader,
  }
}

/** Waits for a leader to be elected and returns it. Returns undefined on timeout. */
export async function electedWithin(
  lab: GroupLab,
  seconds: number,
  signal: AbortSignal,
): Promise<LabMember | undefined> {
  const endMs = performance.now() + 1000 * seconds
  while (lab.leader() === undefined && performance.now() < endMs) await pause(0.02, signal)
  return lab.leader()
}

/**
 * Returns the members whose log length differs from the leader's by more than `tolerance` entries.
 */
export function logGaps(lab: GroupLab, leader: LabMember, tolerance = 0) {
  const { log_size: length } = leader.status()
  return lab
    .states()
    .filter((state) => Math.abs(length - state.log_length) > tolerance)
    .map((state) => ({
      node_id: state.node_id,
      leader_log_length: length,
      node_log_length: state.log_length,
      state: state.state,
    }))
}
