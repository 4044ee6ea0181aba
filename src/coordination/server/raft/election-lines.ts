/**
 * Writes the MPREG_DEBUG_RAFT lines that show how a group's leader was elected, in the format of
 * the Python implementation.
 */
import type { Env } from '../../../core/base/index.ts'
import { type Diagnostics, fixed, flag, seconds, word } from '../../../core/telemetry/index.ts'
import type { ElectionEvent } from './election-event.ts'
import { majorityOf } from './leadership.ts'
import type { Member } from './member.ts'
import type { Timing } from './timing.ts'

export class ElectionLines {
  readonly #clock: Env['clock']
  readonly #diagnostics: Pick<Diagnostics, 'enabled' | 'line'>
  readonly #timing: Timing

  constructor(
    clock: Env['clock'],
    diagnostics: Pick<Diagnostics, 'enabled' | 'line'>,
    timing: Timing,
  ) {
    this.#clock = clock
    this.#diagnostics = diagnostics
    this.#timing = timing
  }

  started(member: Member): void {
    if (!this.#diagnostics.enabled('raft')) return
    const { log, role, term } = member
    const { biasMs, electionMaxMs, electionMinMs } = this.#timing
    const window = `election_timeout_min=${seconds(electionMinMs / 1000, 4)} election_timeout_max=${seconds(electionMaxMs / 1000, 4)}`
    this.#write(
      member,
      `coordinator_started ${window} timeout_bias=${seconds(biasMs / 1000, 4)}`,
      `start_complete state=${role} term=${term} log_entries=${log.lastIndex - log.base.index} ${window}`,
    )
  }

  observe(member: Member, event: ElectionEvent, nowMs: number): void {
    if (this.#diagnostics.enabled('raft'))
      this.#write(member, ...this.#linesOf(member, event, nowMs))
  }

  #linesOf(member: Member, event: ElectionEvent, nowMs: number): readonly string[] {
    const { lostElections, members, term } = member
    const { length } = members.voters
    const majority = majorityOf(length)
    switch (event.type) {
      case 'campaign':
        return [
          `start_election term=${term} members=${length} majority=${majority} last_heartbeat=${this.#leaderContactAt(member, nowMs)}`,
        ]
      case 'lost':
        return [
          `election_result result=failed term=${term} votes=${event.votes} majority=${majority}`,
        ]
      case 'won':
        return [
          `become_leader term=${term} members=${length}`,
          `coordinator_stopped_for_leader term=${term}`,
          `heartbeat_started term=${term} noop_index=${member.log.lastIndex}`,
          `election_result result=leader_during_collection term=${term} votes=${event.votes} majority=${majority}`,
        ]
      case 'followed': {
        const resigned = [
          `leader_tasks_stopped old_state=leader term=${term}`,
          `coordinator_restarted_after_stepdown term=${term} restart_timer=true`,
        ]
        return [
          ...(event.was === 'leader' ? resigned : []),
          `converted_to_follower term=${term} reset_backoff=${flag(lostElections === 0)} restart_timer=true last_heartbeat_time=${this.#leaderContactAt(member, nowMs)}`,
        ]
      }
    }
  }

  #write({ id }: Member, ...actions: readonly string[]): void {
    for (const action of actions)
      this.#diagnostics.line('raft', `[DIAG_RAFT] node=${word(id)} action=${action}`)
  }

  /**
   * Formats the time of the last contact with a leader as Unix seconds, or as 0 if there was none.
   */
  #leaderContactAt({ leaderContactMs: atMs }: Member, nowMs: number): string {
    const isKnown = atMs !== Number.NEGATIVE_INFINITY
    return fixed(isKnown ? this.#clock.wall() - (nowMs - atMs) / 1000 : 0, 6)
  }
}
