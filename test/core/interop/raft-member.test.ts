/**
 * Checks that the scripted Python member behaves like the recorded ones, and that members of this
 * implementation work with it.
 */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import {
  answerText,
  type RpcKind,
  readAnswer,
  readRequest,
  requestText,
} from '../../../src/coordination/server/default-group/payloads.ts'
import { Group } from '../../../src/coordination/server/raft/group.ts'
import { Member } from '../../../src/coordination/server/raft/member.ts'
import { mixedTiming, RAFT_TIMES } from '../../../src/coordination/server/raft/mixed-timing.ts'
import { createSeededRandom, createVirtualEnv } from '../../../src/core/base/index.ts'
import { type PythonEntry, PythonRaftMember } from '../../support/python-raft-member.ts'

interface Message {
  readonly from: string
  readonly to: string
  readonly id: string
  readonly kind: string
  readonly rpc: RpcKind
  readonly payload: Record<string, unknown>
}

function recording(name: string): Message[] {
  const text = readFileSync(new URL(`../../vectors/raft/${name}.jsonl`, import.meta.url), 'utf8')
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Message)
}

const entry = (index: number, term: number): PythonEntry => ({
  ...{
    term,
    index,
    entry_type: 'command',
    command: index,
    client_id: '',
    request_id: '',
    timestamp: 1.5,
  },
})

/** The logs and terms of the members at the start of a recording. */
type Before = Readonly<Record<string, { readonly term: number; readonly terms: readonly number[] }>>

function members(messages: readonly Message[], before: Before = {}): Map<string, PythonRaftMember> {
  const ids = [...new Set(messages.flatMap(({ from, to }) => [from, to]))]
  return new Map(
    ids.map((id) => {
      const member = new PythonRaftMember(id, ids)
      const { term = 0, terms = [] } = before[id.slice(-5)] ?? {}
      member.term = term
      member.log = terms.map((of, index) => entry(index + 1, of))
      return [id, member]
    }),
  )
}

describe('the scripted Python member', () => {
  it('answers all recorded requests as the recorded members did', () => {
    const messages = recording('elections-and-commands')
    const all = members(messages)
    const answers = new Map<string, object>()
    let compared = 0
    for (const { from, id, kind, payload, rpc, to } of messages) {
      if (kind === 'raft-rpc-request') {
        const sender = all.get(from) as PythonRaftMember
        // Brings the sender's own state in line: a candidate has voted for itself, and a leader has
        // the entries that it sends.
        if (rpc === 'request_vote' && sender.term < (payload.term as number)) sender.campaign()
        for (const sent of (payload.entries ?? []) as PythonEntry[])
          sender.log[sent.index - 1] = sent
        answers.set(id, all.get(to)?.receive(rpc, payload) ?? {})
      } else if (answers.has(id)) {
        expect(answers.get(id)).toEqual(payload)
        compared++
      }
    }
    expect(compared).toBeGreaterThan(80)
  })

  it('repeats a request that a follower refuses, as the recorded leader did', () => {
    const messages = recording('repeated-refusals')
    const long = { term: 3, terms: [...Array(14).fill(1), 2] as number[] }
    const all = members(messages, {
      24110: long,
      24120: { term: 1, terms: Array(11).fill(1) as number[] },
      24130: long,
    })
    const leader = [...all.values()].find(({ id }) => id.endsWith('24130')) as PythonRaftMember
    const follower = [...all.values()].find(({ id }) => id.endsWith('24120')) as PythonRaftMember
    const sent = messages.filter(
      ({ from, kind, rpc, to }) =>
        from === leader.id &&
        to === follower.id &&
        kind.endsWith('request') &&
        rpc === 'append_entries',
    )
    leader.campaign()
    const [noop] = (sent[0]?.payload.entries ?? []) as PythonEntry[]
    leader.lead(noop)
    follower.term = leader.term
    for (const { payload } of sent) {
      const request = leader.requestTo(follower.id)
      const shown = ({
        entries,
        prev_log_index: previous,
        prev_log_term: term,
      }: Record<string, unknown>) => [
        ...[previous, term],
        ...(entries as PythonEntry[]).map(({ index, term: of }) => `${index}:${of}`),
      ]
      expect(shown(request.payload)).toEqual(shown(payload))
      const answer = follower.receive('append_entries', request.payload)
      expect(answer).toMatchObject({ success: false, conflict_index: 11, conflict_term: 1 })
      leader.answered(request, answer)
    }
    expect(sent.length).toBeGreaterThan(5)
  })
})

const [SELF, PYTHON] = ['ws://a:1', 'ws://b:1'] as const
const LEADER_LOG = [...Array(10).fill(1), 2] as number[]

/** Starts member `ws://a:1` of this implementation, with log entries of the given terms. */
function startMember(terms: readonly number[], term: number): Member {
  const entries = terms.map((of, at) => ({
    ...({
      index: at + 1,
      term: of,
      type: 'command',
      command: `${at + 1}`,
      clientId: '',
      requestId: '',
      timestamp: 1.5,
    } as const),
  }))
  const member = new Member(
    {
      id: SELF,
      random: createSeededRandom(1, () => 0),
      wall: () => 0,
      timing: mixedTiming(2, SELF, RAFT_TIMES),
      isMixed: true,
    },
    {
      term,
      votedFor: null,
      members: { voters: [SELF, PYTHON], learners: [] },
      snapshot: undefined,
      entries,
    },
  )
  member.start(0)
  return member
}

/**
 * Starts a leader of this implementation in virtual time, with one Python member that has every
 * entry and one that has none.
 */
async function startLeader(log: { readonly from: number }) {
  const env = createVirtualEnv({ seed: 1 })
  const ids = [SELF, 'ws://b:1', 'ws://c:1']
  const [whole, behind] = ids.slice(1).map((id) => new PythonRaftMember(id, ids)) as [
    PythonRaftMember,
    PythonRaftMember,
  ]
  const all = Array.from({ length: 20 }, (_, index) => entry(index + 1, 1))
  whole.log = [...all]
  const state: unknown[] = []
  const restored = all.slice(0, log.from - 1).map(({ command }) => command)
  const members = { voters: ids, learners: [] }
  const group: Group<unknown> = new Group<unknown>(
    {
      env,
      timing: mixedTiming(3, SELF, RAFT_TIMES),
      store: { write: async () => {} },
      machine: {
        apply: (command) => state.push(JSON.parse(command)),
        save: () => JSON.stringify(state),
        restore: (text) => state.splice(0, Number.POSITIVE_INFINITY, ...JSON.parse(text ?? '[]')),
      },
      send({ request, ticket, to }) {
        const member = [whole, behind].find(({ id }) => id === to)
        const text = request && requestText(SELF, request)
        if (member === undefined || text === undefined) return
        const rpc = request?.kind as RpcKind
        env.timers.after(1, () => {
          const answer = readAnswer(rpc, JSON.stringify(member.receive(rpc, JSON.parse(text))), to)
          if (answer !== undefined) group.receive(to, { ticket, answer })
        })
      },
      changed: () => {},
      ended: (cause) => expect.unreachable(`${cause}`),
      refused: (cause) => expect.unreachable(`${cause}`),
    },
    {
      id: SELF,
      term: 1,
      votedFor: null,
      members,
      snapshot:
        log.from === 1
          ? undefined
          : { index: log.from - 1, term: 1, members, state: JSON.stringify(restored) },
      entries: all.slice(log.from - 1).map(({ command, index, term, timestamp }) => ({
        ...{ index, term, timestamp, type: 'command', clientId: '', requestId: '' },
        command: `${command}`,
      })),
    },
  )
  group.start(true)
  await env.advance(100)
  return { behind, env, group, state }
}

describe('a Python member that lacks entries which its leader has only in a snapshot', () => {
  it('gets the current state after each change, and is reported as a member without a log', async () => {
    const { behind, env, group, state } = await startLeader({ from: 12 })
    for (const command of ['one', 'two', 'three']) {
      await Promise.all([group.submit(`"${command}"`, command, 1_000), env.advance(2_000)])
      expect(state.at(-1)).toBe(command)
      expect(behind.applied).toEqual(state)
    }
    const { installed } = behind
    expect(installed).toBeLessThan(6)
    await env.advance(60_000)
    expect(behind.installed).toBe(installed)
    expect(group.member.role).toBe('leader')
    expect(group.member.laggingFollowers(env.clock.monotonic())).toEqual([
      { id: behind.id, entries: 0, hasLog: false },
    ])
  })

  it('gets its log back as soon as a member with the complete log becomes leader', async () => {
    const { behind, env, group, state } = await startLeader({ from: 1 })
    behind.receive('install_snapshot', {
      ...{ term: group.member.term, leader_id: SELF, offset: 0, done: true },
      ...{ last_included_index: 3, last_included_term: 1, data: btoa('[1,2,3]') },
    })
    await Promise.all([group.submit('"new"', 'new', 1_000), env.advance(200)])
    expect(behind.applied).toEqual(state)
    expect(behind.log).toHaveLength(group.member.log.lastIndex)
    expect(group.member.laggingFollowers(env.clock.monotonic())).toEqual([])
  })
})

function stored(member: Member, nowMs: number): void {
  while (member.takeWrite() !== undefined) member.written(nowMs)
}

describe('a follower that lacks entries in the middle of a term', () => {
  it('gets them from a Python leader, which would keep repeating its request to a Python follower', () => {
    const leader = new PythonRaftMember(PYTHON, [SELF, PYTHON])
    leader.log = LEADER_LOG.slice(0, 10).map((term, index) => entry(index + 1, term))
    leader.term = 1
    leader.campaign()
    leader.lead()
    const follower = startMember(LEADER_LOG.slice(0, 5), 1)
    let rounds = 0
    while (follower.log.lastIndex < 11 && rounds++ < 5) {
      const request = leader.requestTo(SELF)
      const read = readRequest('append_entries', JSON.stringify(request.payload), PYTHON)
      follower.handleRequest(0, PYTHON, 1, read as NonNullable<typeof read>)
      stored(follower, 0)
      const [{ answer } = {}] = follower.takeMessages()
      leader.answered(request, JSON.parse(answerText(SELF, answer as NonNullable<typeof answer>)))
    }
    expect(rounds).toBeLessThanOrEqual(3)
    expect(leader.commitIndex).toBe(11)
  })

  it('gets them from a leader of this implementation', () => {
    const follower = new PythonRaftMember(PYTHON, [SELF, PYTHON])
    follower.log = LEADER_LOG.slice(0, 5).map((term, index) => entry(index + 1, term))
    const leader = startMember(LEADER_LOG.slice(0, 10), 1)
    let nowMs = 1_000
    for (; follower.log.length < 11 && nowMs < 2_000; nowMs += 10) {
      leader.tick(nowMs)
      stored(leader, nowMs)
      leader.tick(nowMs)
      for (const { request, ticket, to } of leader.takeMessages()) {
        if (request === undefined) continue
        const rpc = request.kind as RpcKind
        const answer = follower.receive(rpc, JSON.parse(requestText(SELF, request) as string))
        leader.handleAnswer(
          nowMs,
          to,
          ticket,
          readAnswer(rpc, JSON.stringify(answer), PYTHON) as NonNullable<
            ReturnType<typeof readAnswer>
          >,
        )
        stored(leader, nowMs)
      }
    }
    expect(follower.log.map(({ term }) => term)).toEqual(LEADER_LOG)
    expect(nowMs).toBeLessThan(1_100)
  })
})
