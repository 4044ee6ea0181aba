/** Runs nodes whose applications replicate a list of commands through Raft. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  createNode,
  type Node,
  type NodeRaft,
  NotLeaderError,
  type RaftGroup,
  type RaftJoinOptions,
  type SettingsInput,
} from '../../src/index.ts'
import { waitUntil } from '../../src/testing.ts'

/** These times are four times those for an idle machine, because tests run concurrently. */
export const PATIENT_TIMES = {
  electionTimeoutMinSeconds: 0.8,
  electionTimeoutMaxSeconds: 1.4,
  heartbeatIntervalSeconds: 0.2,
  rpcTimeoutSeconds: 0.48,
}

/**
 * Runs an operation on the current leader, and retries if the leader has changed in the meantime.
 */
export async function atLeader<Group extends Pick<RaftGroup, 'isLeader'>, T>(
  groups: readonly Group[],
  run: (group: Group) => Promise<T>,
): Promise<T> {
  for (;;) {
    const group = await waitUntil('a leader', () => groups.find(({ isLeader }) => isLeader))
    try {
      return await run(group as Group)
    } catch (error) {
      if (!(error instanceof NotLeaderError)) throw error
    }
  }
}

export interface ProgramNode {
  readonly node: Node
  readonly group: RaftGroup<unknown, number>
  /** The commands that this node has applied. */
  readonly applied: unknown[]
}

export interface ProgramNodes {
  start(url: string, options?: RaftJoinOptions, settings?: SettingsInput): Promise<ProgramNode>
  /** Starts a node that is not yet in the group. Call the returned function to make it join. */
  startAlone(url: string): Promise<() => ProgramNode>
  /** Stops all nodes. */
  stop(): Promise<void>
}

export function createProgramNodes(
  members: readonly string[],
  shared: SettingsInput = {},
): ProgramNodes {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-programs-'))
  const nodes = new Set<Node>()

  async function create(url: string, settings?: SettingsInput): Promise<Node> {
    const port = new URL(url).port
    const node = await createNode({
      port: Number(port),
      name: port,
      logLevel: 'CRITICAL',
      monitoringEnabled: false,
      raftMembers: members,
      persistenceConfig: { mode: 'sqlite', dataDir: join(directory, port) },
      ...shared,
      ...settings,
    })
    nodes.add(node)
    return node
  }

  function joinGroup(node: Node, options?: RaftJoinOptions): ProgramNode {
    const applied: unknown[] = []
    const group = (node.raft as NodeRaft).join<unknown, number>(
      {
        apply: (command) => applied.push(command),
        snapshot: () => JSON.stringify(applied),
        restore: (snapshot) =>
          void applied.splice(0, applied.length, ...(JSON.parse(snapshot.toString()) as unknown[])),
      },
      options,
    )
    return { node, group, applied }
  }

  return {
    async start(url, options, settings) {
      const node = await create(url, settings)
      const joined = joinGroup(node, options)
      await node.start()
      return joined
    },
    async startAlone(url) {
      const node = await create(url)
      await node.start()
      return () => joinGroup(node, PATIENT_TIMES)
    },
    async stop() {
      await Promise.all([...nodes].map((node) => node.stop()))
      rmSync(directory, { recursive: true })
    },
  }
}
