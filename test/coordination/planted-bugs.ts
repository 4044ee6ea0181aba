/** Bugs to plant in the Raft sources. The simulated histories must detect each of them. */
import type { Mutation } from '../tools/simulator/mutations.ts'

type PlantedBug = Pick<Mutation, 'bug' | 'file' | 'original' | 'planted'>

const group = 'src/coordination/server/raft/group.ts'
const member = 'src/coordination/server/raft/member.ts'
const followers = 'src/coordination/server/raft/follower-progress.ts'
const leadership = 'src/coordination/server/raft/leadership.ts'

/** The known defects of the Python implementation, in the order of the protocol description. */
const knownDefects: readonly PlantedBug[] = [
  {
    bug: 'a leader that was replaced reports success for a command that others have overwritten',
    file: group,
    original: 'if (waiter.term !== entry.term)',
    planted: 'if (waiter.term === 0)',
  },
  {
    bug: 'a leader applies a command twice, and returns the second result',
    file: group,
    original: 'const { counts } = this.member',
    planted:
      "const { counts, role } = this.member\n    if (role === 'leader' && entry.type === 'command') this.#deps.machine.apply(entry.command, entry.index)",
  },
  {
    bug: 'a leader repeats what a follower that is short of entries refuses',
    file: followers,
    original: 'this.#nextIndex = Math.max(1, Math.min(next, open.prevIndex))',
    planted: 'this.#nextIndex = next > 0 ? open.prevIndex + 1 : 1',
  },
  {
    bug: 'late or repeated entries cut the log',
    file: member,
    original: 'if (known === entry.term) return',
    planted: 'if (known === entry.term && Math.random() < 0) return',
  },
  {
    bug: 'a heartbeat commits what the leader has not compared',
    file: member,
    original: 'this.commitIndex = Math.max(this.commitIndex, Math.min(leaderCommit, matchIndex))',
    planted:
      'this.commitIndex = Math.max(this.commitIndex, Math.min(leaderCommit + 2, this.log.lastIndex))',
  },
  {
    bug: 'indexes are places in a list, which a snapshot moves',
    file: 'src/coordination/server/raft/log.ts',
    original: 'return this.#base.index + this.#entries.length',
    planted: 'return this.#entries.length',
  },
  {
    bug: 'a leader counts a snapshot as stored that has not arrived',
    file: followers,
    original: 'if (success !== false && sent < from.state.length) return',
    planted: '',
  },
  {
    bug: 'a vote is sent before it is stored',
    file: member,
    original: 'const version = this.#isChanged ? this.#version + 1 : this.#version',
    planted: 'const version = 0',
  },
  {
    bug: 'a follower that is away holds up the others',
    file: leadership,
    original: 'return values[majorityOf(values.length) - 1] ?? Number.NEGATIVE_INFINITY',
    planted: 'return values.at(-1) ?? Number.NEGATIVE_INFINITY',
  },
  {
    bug: 'a leader that repairs the logs of its followers takes them for lost',
    file: leadership,
    original: 'follower.lastContactMs = nowMs',
    planted:
      "follower.lastContactMs = answer.kind === 'append_entries' && !answer.success ? 0 : nowMs",
  },
]

/** Bugs in which a step fails to wait for something that it depends on. */
const missingWaits: readonly PlantedBug[] = [
  {
    bug: 'the leader counts an entry that it has not stored',
    file: member,
    original: 'this.#storedLast.term === this.term ? this.#storedLast.index : 0,',
    planted: 'this.log.lastIndex,',
  },
  {
    bug: 'a follower answers before it has stored the entries',
    file: member,
    original: 'this.#answer(nowMs, from, requestId, { ...this.#appendAnswer(true), matchIndex })',
    planted:
      'this.#messages.push({ to: from, ticket: requestId, answer: { ...this.#appendAnswer(true), matchIndex } })',
  },
  {
    bug: 'members change while an earlier change is under way',
    file: member,
    original:
      'if (this.commitIndex < Math.max(leadership.firstIndex, this.#lastConfigIndex())) return false',
    planted: '',
  },
  {
    bug: 'members change before the leader knows what is committed',
    file: member,
    original:
      'if (this.commitIndex < Math.max(leadership.firstIndex, this.#lastConfigIndex())) return false',
    planted: 'if (this.commitIndex < this.#lastConfigIndex()) return false',
  },
  {
    bug: 'a new leader answers reads before it knows what is committed',
    file: leadership,
    original:
      'this.#reads.push({ id, index: Math.max(index, this.firstIndex), requestId: nextRequestId })',
    planted: 'this.#reads.push({ id, index, requestId: nextRequestId })',
  },
  {
    bug: 'a leader answers reads without asking whether it still leads',
    file: leadership,
    original: 'const open = this.#reads.findIndex((read) => read.requestId > requestId)',
    planted: 'const open = requestId > Number.POSITIVE_INFINITY ? 0 : -1',
  },
]

export const plantedBugs: readonly PlantedBug[] = [
  ...knownDefects,
  ...missingWaits,
  {
    bug: 'a leader takes late answers to an earlier one for its own',
    file: leadership,
    original: 'if (follower?.wasSent(requestId) !== true) return undefined',
    planted: 'if (follower === undefined) return undefined',
  },
  {
    bug: 'a vote for a candidate with a shorter log',
    file: member,
    original: 'request.term === this.term && isFree && this.log.isUpToDate(lastEntryOf(request))',
    planted: 'request.term === this.term && isFree',
  },
  {
    bug: 'two votes in a term',
    file: member,
    original: 'const isFree = this.votedFor === null || this.votedFor === to',
    planted: 'const isFree = true',
  },
  {
    bug: 'a lock is granted to a waiter whose lease has ended',
    file: 'src/coordination/server/locks/leases.ts',
    original: 'this.#begin(name, place, known?.isExpired)',
    planted: 'this.#begin(name, place)',
  },
  {
    bug: 'a lease that has ended is renewed',
    file: 'src/coordination/server/locks/leases.ts',
    original: 'if (lease === undefined || lease.isExpired) return false',
    planted: 'if (lease === undefined) return false',
  },
  {
    bug: 'a write that is repeated counts twice',
    file: 'src/coordination/server/state-machine.ts',
    original: 'const known = this.#results.get(id) ?? this.#olderResults.get(id)',
    planted: "const known = this.#results.get(id + '?')",
  },
]
