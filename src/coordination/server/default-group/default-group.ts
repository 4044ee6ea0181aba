/** Creates the default group's system for a node that is listed in `raft_members`. */

import type { System, SystemHost } from '../../../cluster/contract/index.ts'
import { InvalidOptionError, RAFT_TOPICS } from '../../../core/wire/index.ts'
import type { DefaultGroupFacts } from './doctor.ts'
import type {
  NodeRaft,
  RaftGroup,
  RaftJoinOptions,
  RaftStateMachine,
  RaftStatus,
} from './node-raft.ts'
import { createProgramGroup, type ProgramGroup } from './program-group.ts'
import { RunningMember } from './running-member.ts'

export function createDefaultGroup(host: SystemHost): System<NodeRaft, RaftStatus | undefined> {
  const { env } = host
  let member: RunningMember | undefined
  let program: ProgramGroup | undefined
  let isStarted = false

  function join(machine: RaftStateMachine, options?: RaftJoinOptions): RaftGroup {
    if (program !== undefined)
      throw new InvalidOptionError(
        'the application has already joined the Raft group of this node, and a node can have only one member',
      )
    program = createProgramGroup(env, host.nodeId, machine, options)
    if (isStarted)
      member?.begin(program).catch((error) => {
        program?.stopped()
        env.log.scope('raft.impl').error('the member of the Raft group cannot start', error)
      })
    return program.api
  }

  function facts(): { readonly raft?: DefaultGroupFacts } {
    if (member === undefined || program === undefined) return {}
    const { current_leader: leader, log_size: entries } = program.api.status()
    return {
      raft: {
        leader: leader ?? undefined,
        missing: member.missing(),
        entries,
        stopped: member.stoppedBecause,
        behind: member.laggingFollowers().map(({ entries: lacking, hasLog, id: node }) => ({
          node,
          entries: lacking,
          has_log: hasLog,
        })),
      },
    }
  }

  return {
    api: { join: join as NodeRaft['join'] },
    async restore() {
      member = await RunningMember.open(host)
    },
    join(fabric) {
      member?.join(fabric)
      return {
        messages: [
          {
            type: 'control',
            topicPrefix: RAFT_TOPICS,
            receive: (_from, message, scan) => member?.receive(message, scan),
          },
        ],
      }
    },
    async start() {
      isStarted = true
      if (program === undefined) member?.awaitProgram()
      else await member?.begin(program)
    },
    majorities: () =>
      member === undefined || program === undefined
        ? []
        : [
            {
              what: 'the Raft group',
              members: host.settings.raftMembers,
              missing: member.missing(),
            },
          ],
    stop: () => member?.stop(),
    snapshot: () => program?.api.status(),
    facts,
  }
}
