import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { ElectionLines } from './election-lines.ts'
import { Member } from './member.ts'
import { mixedTiming, RAFT_TIMES } from './mixed-timing.ts'

/**
 * Returns the log lines of a member that stands for election, gets one vote, and then sees a later
 * term.
 */
function linesOf(isOn: boolean): string[] {
  const env = createVirtualEnv({ seed: 1, startWall: 1_797_704_906 })
  const timing = mixedTiming(3, 'ws://a:1', RAFT_TIMES)
  const texts: string[] = []
  const diagnostics = {
    enabled: () => isOn,
    line: (_kind: string, text: string) => texts.push(text),
  }
  const lines = new ElectionLines(env.clock, diagnostics, timing)
  const member: Member = new Member(
    {
      id: 'ws://a:1',
      random: env.random,
      wall: env.clock.wall,
      timing,
      isMixed: true,
      observe: (event, nowMs) => lines.observe(member, event, nowMs),
    },
    {
      term: 0,
      votedFor: null,
      members: { voters: ['ws://a:1', 'b', 'c'], learners: [] },
      snapshot: undefined,
      entries: [],
    },
  )
  member.start(0)
  lines.started(member)
  const settle = () => {
    member.tick(1_000)
    while (member.takeWrite() !== undefined) member.written(1_000)
  }
  settle()
  const [{ ticket = 0 } = {}] = member.takeMessages()
  member.handleAnswer(1_000, 'b', ticket, { kind: 'request_vote', term: 1, granted: true })
  settle()
  member.handleRequest(1_000, 'b', 1, {
    kind: 'request_vote',
    term: 2,
    lastLogIndex: 9,
    lastLogTerm: 1,
    isHandover: false,
  })
  return texts
}

describe('the log lines of an election', () => {
  it('match those of the Python implementation, field by field', () => {
    const window = 'election_timeout_min=0.1500s election_timeout_max=0.3000s'
    expect(linesOf(true)).toEqual(
      [
        `coordinator_started ${window} timeout_bias=0.0442s`,
        `start_complete state=follower term=0 log_entries=0 ${window}`,
        'start_election term=1 members=3 majority=2 last_heartbeat=0.000000',
        'become_leader term=1 members=3',
        'coordinator_stopped_for_leader term=1',
        'heartbeat_started term=1 noop_index=1',
        'election_result result=leader_during_collection term=1 votes=2 majority=2',
        'leader_tasks_stopped old_state=leader term=2',
        'coordinator_restarted_after_stepdown term=2 restart_timer=true',
        'converted_to_follower term=2 reset_backoff=true restart_timer=true last_heartbeat_time=0.000000',
      ].map((action) => `[DIAG_RAFT] node=ws://a:1 action=${action}`),
    )
  })

  it('are written only when enabled', () => expect(linesOf(false)).toEqual([]))
})
