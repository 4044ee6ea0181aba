import { describe, expect, it } from 'vitest'
import { createSeededRandom } from '../../../core/base/index.ts'
import type { Entry } from './log.ts'
import { Member } from './member.ts'
import type { AppendRequest, RaftAnswer, RaftRequest } from './messages.ts'
import { mixedTiming, RAFT_TIMES } from './mixed-timing.ts'
import type { StoredState } from './stored-state.ts'

const EMPTY: StoredState = {
  term: 0,
  votedFor: null,
  members: { voters: ['a', 'b', 'c'], learners: [] },
  snapshot: undefined,
  entries: [],
}

const entry = (index: number, term: number): Entry => ({
  index,
  term,
  type: 'command',
  command: `${index}`,
  clientId: '',
  requestId: '',
  timestamp: 0,
})
const entries = (term: number, from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, at) => entry(from + at, term))

/** Starts member `a` of a group with Python members. Its disk writes complete immediately. */
function startMember(stored: Partial<StoredState> = {}) {
  const member = new Member(
    {
      id: 'a',
      random: createSeededRandom(1, () => 0),
      wall: () => 0,
      timing: mixedTiming(3, 'a', RAFT_TIMES),
      isMixed: true,
    },
    { ...EMPTY, ...stored },
  )
  member.start(0)
  let disk: StoredState = { ...EMPTY, ...stored }

  function store(nowMs: number): void {
    for (let write = member.takeWrite(); write !== undefined; write = member.takeWrite()) {
      const { from = Number.POSITIVE_INFINITY, snapshot = disk.snapshot } = write
      disk = {
        ...disk,
        ...write,
        snapshot,
        entries: [...disk.entries.filter(({ index }) => index < from), ...write.entries],
      }
      member.written(nowMs)
    }
  }

  return {
    member,
    store,
    /** Returns the currently stored state. */
    disk: () => disk,
    ask(from: string, request: RaftRequest): RaftAnswer | undefined {
      member.handleRequest(0, from, 1, request)
      store(0)
      return member.takeMessages().find(({ answer, to }) => to === from && answer !== undefined)
        ?.answer
    },
  }
}

const vote = (term: number, lastLogIndex: number, lastLogTerm: number) =>
  ({ kind: 'request_vote', term, lastLogIndex, lastLogTerm, isHandover: false }) as const
const append = (given: Partial<AppendRequest>): AppendRequest => ({
  kind: 'append_entries',
  term: 1,
  prevLogIndex: 0,
  prevLogTerm: 0,
  entries: [],
  leaderCommit: 0,
  ...given,
})

describe('a follower', () => {
  it('keeps its log when an old message repeats the start of it', () => {
    const { ask, member } = startMember()
    ask('b', append({ entries: entries(1, 1, 5), leaderCommit: 5 }))
    expect(ask('b', append({ entries: entries(1, 1, 2) }))).toMatchObject({
      success: true,
      matchIndex: 2,
    })
    expect([member.log.lastIndex, member.commitIndex]).toEqual([5, 5])
  })

  it('commits only entries that the leader has confirmed to match', () => {
    const { ask, member } = startMember({ term: 1, entries: entries(1, 1, 3) })
    ask('b', append({ prevLogIndex: 1, prevLogTerm: 1, leaderCommit: 3 }))
    expect(member.commitIndex).toBe(1)
  })

  it('continues after a snapshot, and its commit index never decreases', () => {
    const { ask, member } = startMember()
    const snapshot = {
      lastIncludedIndex: 10,
      lastIncludedTerm: 1,
      members: undefined,
      data: '{}',
      offset: 0,
      done: true,
    }
    ask('b', { kind: 'install_snapshot', term: 1, ...snapshot })
    expect(member.takeCommitted().snapshot).toMatchObject({ index: 10, state: '{}' })
    const next = append({ prevLogIndex: 10, prevLogTerm: 1, entries: [entry(11, 1)] })
    expect(ask('b', next)).toMatchObject({ success: true, matchIndex: 11 })
    expect([member.log.lastIndex, member.commitIndex]).toEqual([11, 10])
    ask('b', { kind: 'install_snapshot', term: 1, ...snapshot, lastIncludedIndex: 4 })
    expect([member.log.lastIndex, member.commitIndex]).toEqual([11, 10])
  })

  it('refuses to overwrite committed entries, whatever a leader sends', () => {
    const { ask, member } = startMember()
    ask('b', append({ entries: entries(1, 1, 3), leaderCommit: 3 }))
    expect(() =>
      ask('c', append({ term: 2, prevLogIndex: 1, prevLogTerm: 1, entries: [entry(2, 2)] })),
    ).toThrow('another entry 2')
    expect(member.log.termAt(2)).toBe(1)
  })
})

describe('a member that was started with an older copy of its log', () => {
  it('stops when the leader shows that it had confirmed more entries than it has', () => {
    const { ask } = startMember({ term: 1, entries: entries(1, 1, 2) })
    const heartbeat = append({ prevLogIndex: 2, prevLogTerm: 1 })
    expect(ask('b', { ...heartbeat, confirmedIndex: 2 })).toMatchObject({ success: true })
    expect(() => ask('b', { ...heartbeat, confirmedIndex: 3 })).toThrow(
      'older copy: it ends at entry 2, and this member has confirmed 3',
    )
  })
})

describe('a vote', () => {
  it('still binds a member after a restart', () => {
    const first = startMember()
    expect(first.ask('b', vote(3, 0, 0))).toMatchObject({ granted: true, term: 3 })
    const again = startMember(first.disk())
    expect(again.ask('c', vote(3, 0, 0))).toMatchObject({ granted: false, term: 3 })
    expect(again.ask('b', vote(3, 0, 0))).toMatchObject({ granted: true })
  })

  it("requires a log at least as complete as the voter's, and is granted once per term, but repeatedly to the same candidate", () => {
    const { ask } = startMember({ term: 2, entries: [...entries(1, 1, 2), entry(3, 2)] })
    expect(ask('b', vote(3, 2, 2))).toMatchObject({ granted: false })
    expect(ask('b', vote(4, 9, 1))).toMatchObject({ granted: false })
    expect(ask('b', vote(5, 3, 2))).toMatchObject({ granted: true })
    expect(ask('c', vote(5, 3, 2))).toMatchObject({ granted: false })
    expect(ask('b', vote(5, 3, 2))).toMatchObject({ granted: true })
  })
})

describe('a leader', () => {
  it('resends a request that was not answered in time, and ignores the late answer', () => {
    const { ask, member, store } = startMember()
    member.tick(1_000)
    store(1_000)
    const { term } = member
    for (const { ticket, to } of member.takeMessages())
      member.handleAnswer(1_000, to, ticket, { kind: 'request_vote', term, granted: true })
    store(1_000)
    member.tick(1_000)
    const sent = (nowMs: number) => {
      member.tick(nowMs)
      return member.takeMessages().filter(({ to }) => to === 'b')
    }
    const [first] = sent(1_000)
    expect(sent(1_050)).toEqual([])
    const [second] = sent(1_000 + mixedTiming(3, 'a', RAFT_TIMES).answerTimeoutMs(1))
    expect(second?.request).toEqual(first?.request)
    const answer = {
      kind: 'append_entries',
      term,
      success: true,
      matchIndex: 1,
      conflictIndex: -1,
      conflictTerm: -1,
    } as const
    member.handleAnswer(1_200, 'b', first?.ticket ?? 0, answer)
    expect(member.leadership?.matchIndexOf('b')).toBe(0)
    member.handleAnswer(1_200, 'b', second?.ticket ?? 0, answer)
    expect(member.leadership?.matchIndexOf('b')).toBe(1)
    const [next] = sent(1_300)
    expect(next?.request).toMatchObject({ confirmedIndex: 1 })
    expect(ask('b', vote(term, 9, 9))).toMatchObject({ granted: false })
  })
})
