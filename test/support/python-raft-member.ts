/**
 * Imitates a Raft member of the Python implementation, based on recordings of its replies and of
 * the requests that it sends as leader. Some of its behaviour is incorrect Raft, and a comment
 * marks each such place. It has no timers, so the caller drives time.
 */
type Json = Record<string, unknown>
export type Rpc = 'request_vote' | 'append_entries' | 'install_snapshot'

export interface PythonEntry {
  readonly term: number
  readonly index: number
  readonly entry_type: string
  readonly command: unknown
  readonly client_id: string
  readonly request_id: string
  readonly timestamp: number
}

export interface PythonRequest {
  readonly to: string
  readonly rpc: Rpc
  readonly payload: Json
}

const ENTRIES_MAX = 100

export class PythonRaftMember {
  readonly id: string
  readonly members: readonly string[]
  term = 0
  votedFor: string | null = null
  role: 'follower' | 'candidate' | 'leader' = 'follower'
  leader: string | null = null
  log: PythonEntry[] = []
  commitIndex = 0
  /** The applied commands, in order. A snapshot is the JSON text of this list. */
  readonly applied: unknown[] = []
  /** The number of snapshots installed from leaders. */
  installed = 0
  #lastApplied = 0
  /** The bytes of a snapshot that has been received only in part. */
  #received = Buffer.alloc(0)
  #votes = new Set<string>()
  readonly #next = new Map<string, number>()
  readonly #match = new Map<string, number>()

  constructor(id: string, members: readonly string[]) {
    this.id = id
    this.members = members
  }

  get others(): readonly string[] {
    return this.members.filter((id) => id !== this.id)
  }

  receive(rpc: Rpc, payload: Json): Json {
    const term = payload.term as number
    if (term > this.term) this.#follow(term)
    if (rpc === 'request_vote') return this.#vote(payload)
    if (rpc === 'append_entries') return this.#append(payload)
    if (term === this.term) this.#install(payload)
    return { term: this.term, follower_id: this.id }
  }

  #vote({
    candidate_id: candidate,
    last_log_index: index,
    last_log_term: logTerm,
    term,
  }: Json): Json {
    const last = this.log.at(-1)
    const isCurrent =
      (logTerm as number) > (last?.term ?? 0) ||
      (logTerm === (last?.term ?? 0) && (index as number) >= this.log.length)
    const granted =
      term === this.term && (this.votedFor === null || this.votedFor === candidate) && isCurrent
    if (granted) this.votedFor = candidate as string
    return { term: this.term, vote_granted: granted, voter_id: this.id }
  }

  #append(payload: Json): Json {
    const { entries, leader_commit: leaderCommit, leader_id: leader, term } = payload
    const previous = payload.prev_log_index as number
    const answer = {
      term: this.term,
      success: false,
      follower_id: this.id,
      match_index: 0,
      conflict_index: -1,
      conflict_term: -1,
    }
    if ((term as number) < this.term) return answer
    this.role = 'follower'
    this.leader = leader as string
    if (
      previous > this.log.length ||
      (previous > 0 && this.log[previous - 1]?.term !== payload.prev_log_term)
    ) {
      // If the member merely lacks entries, it reports its last index and the term at that index. A
      // Python leader then skips the missing entries.
      const index = Math.min(previous, this.log.length)
      return { ...answer, conflict_index: index, conflict_term: this.log[index - 1]?.term ?? -1 }
    }
    // The member replaces all following entries, even those that it already has.
    if ((entries as PythonEntry[]).length > 0)
      this.log = [...this.log.slice(0, previous), ...(entries as PythonEntry[])]
    // The member commits up to the end of its log, whether or not those entries were compared with
    // the leader's.
    this.#commit(Math.min(leaderCommit as number, this.log.length))
    return { ...answer, success: true, match_index: previous + (entries as PythonEntry[]).length }
  }

  #install({ data, done, last_included_index: index, leader_id: leader }: Json): void {
    this.role = 'follower'
    this.leader = leader as string
    this.#received = Buffer.concat([this.#received, Buffer.from(data as string, 'base64')])
    if (done !== true) return
    this.applied.splice(
      0,
      Number.POSITIVE_INFINITY,
      ...(JSON.parse(this.#received.toString()) as unknown[]),
    )
    this.#received = Buffer.alloc(0)
    this.installed++
    // The log is now empty, and list positions are used as indexes, so entries that follow the
    // snapshot do not fit.
    this.log = []
    this.#lastApplied = index as number
    this.commitIndex = index as number
  }

  /** Starts an election, as if the election timer had expired. */
  campaign(): PythonRequest[] {
    this.term++
    this.votedFor = this.id
    this.role = 'candidate'
    this.leader = null
    this.#votes = new Set([this.id])
    const payload = {
      term: this.term,
      candidate_id: this.id,
      last_log_index: this.log.length,
      last_log_term: this.log.at(-1)?.term ?? 0,
    }
    return this.others.map((to) => ({ to, rpc: 'request_vote', payload }))
  }

  /** Returns the request that a leader would send to a follower now. */
  requestTo(to: string): PythonRequest {
    const next = this.#next.get(to) ?? this.log.length + 1
    const payload = {
      term: this.term,
      leader_id: this.id,
      prev_log_index: next - 1,
      prev_log_term: this.log[next - 2]?.term ?? 0,
      entries: this.log.slice(next - 1, next - 1 + ENTRIES_MAX),
      // The commit index is not limited to the entries that the follower has after this message.
      leader_commit: this.commitIndex,
    }
    return { to, rpc: 'append_entries', payload }
  }

  answered({ payload: request, rpc, to }: PythonRequest, answer: Json): void {
    if ((answer.term as number) > this.term) return this.#follow(answer.term as number)
    if (rpc === 'request_vote') {
      if (this.role !== 'candidate' || request.term !== this.term || answer.vote_granted !== true)
        return
      this.#votes.add(to)
      if (this.#votes.size > this.members.length / 2) this.lead()
      return
    }
    if (this.role !== 'leader' || rpc !== 'append_entries') return
    if (answer.success === true) {
      // The leader does this even if the reply is stale and newer replies have already arrived.
      this.#match.set(
        to,
        (request.prev_log_index as number) + (request.entries as unknown[]).length,
      )
      this.#next.set(to, (this.#match.get(to) as number) + 1)
      this.#commitReplicated()
      return
    }
    const { conflict_index: index, conflict_term: term } = answer as {
      conflict_index: number
      conflict_term: number
    }
    const last = term < 0 ? -1 : this.log.findLastIndex((entry) => entry.term === term)
    // The leader continues after the end of that term, whether or not the follower has all of its
    // entries.
    this.#next.set(to, last === -1 ? Math.max(1, index) : last + 2)
  }

  /** @param noop The no-op entry from a recording. By default, a new one is created. */
  lead(noop?: PythonEntry): void {
    this.role = 'leader'
    this.leader = this.id
    for (const id of this.others) {
      this.#next.set(id, this.log.length + 1)
      this.#match.set(id, 0)
    }
    if (noop === undefined) this.#add('noop', null)
    else this.log.push(noop)
  }

  /** @returns The index of the new entry, or undefined if this member is not the leader. */
  submit(command: unknown): number | undefined {
    return this.role === 'leader' ? this.#add('command', command) : undefined
  }

  #add(type: string, command: unknown): number {
    const index = this.log.length + 1
    const ids = {
      client_id: this.id,
      request_id: `01J9ZC4W7M3T5V6X8Y0A1B${String(index).padStart(4, '0')}`,
      timestamp: 1_760_000_000.5,
    }
    this.log.push({ term: this.term, index, entry_type: type, command, ...ids })
    return index
  }

  #commitReplicated(): void {
    const indexes = this.members
      .map((id) => (id === this.id ? this.log.length : (this.#match.get(id) ?? 0)))
      .sort((a, b) => b - a)
    const index = indexes[Math.floor(this.members.length / 2)] as number
    if (this.log[index - 1]?.term === this.term) this.#commit(index)
  }

  #commit(index: number): void {
    this.commitIndex = Math.max(this.commitIndex, index)
    while (this.#lastApplied < this.commitIndex) {
      const { command, entry_type: type } = this.log[this.#lastApplied++] as PythonEntry
      if (type === 'command' && command !== null) this.applied.push(command)
    }
  }

  #follow(term: number): void {
    this.term = term
    this.votedFor = null
    this.role = 'follower'
    this.leader = null
  }
}
