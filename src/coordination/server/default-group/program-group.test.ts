import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { RaftJoinOptions, RaftStateMachine } from './node-raft.ts'
import { createProgramGroup } from './program-group.ts'

const machine: RaftStateMachine = { apply: () => undefined, snapshot: () => '', restore() {} }
const joined = (options: object, given: object = machine) =>
  createProgramGroup(
    createVirtualEnv({ seed: 1 }),
    () => 'ws://a:1',
    given as RaftStateMachine,
    options as RaftJoinOptions,
  )

describe('an application that joins a Raft group', () => {
  it('cannot set heartbeats so far apart that losing two would depose the leader', () => {
    expect(() =>
      joined({ heartbeatIntervalSeconds: 0.06, electionTimeoutMinSeconds: 0.15 }),
    ).toThrow('heartbeatIntervalSeconds must be less than a third of electionTimeoutMinSeconds')
    expect(joined({ heartbeatIntervalSeconds: 0.04 }).times.heartbeatIntervalSeconds).toBe(0.04)
  })

  it('is told what is wrong with its options and its state machine', () => {
    expect(() => joined({ preVoteEnabled: true })).toThrow(
      "a Raft group has no option 'preVoteEnabled'",
    )
    expect(() => joined({ electionTimeoutMaxSeconds: 0.1 })).toThrow(
      'must be more than electionTimeoutMinSeconds',
    )
    expect(() => joined({ maxLogEntriesPerRequest: 500 })).toThrow(
      'must be a whole number from 1 to 100, got 500',
    )
    expect(() => joined({}, { apply() {} })).toThrow('needs a function snapshot')
  })

  it('cannot change anything before its node is running', async () => {
    const { api } = joined({})
    expect(api.status()).toMatchObject({ current_state: 'waiting', log_size: 0 })
    await expect(api.propose(1)).rejects.toThrow('no leader is known here')
    await expect(api.propose(undefined)).rejects.toThrow('the command is undefined')
  })
})
