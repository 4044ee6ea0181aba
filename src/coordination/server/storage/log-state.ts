/**
 * The record that is written with each change of a stored log. It holds everything that a member
 * must remember, except for the entries and the snapshot's text.
 */
import { DamagedMemberError } from '../errors.ts'
import type { Members, Snapshot } from '../raft/messages.ts'

export interface LogState {
  readonly format: number
  readonly id: string
  readonly term: number
  readonly votedFor: string | null
  readonly members: Members
  /** An entry's Raft index minus its position in the stored log. */
  readonly offset: number
  readonly snapshot: Omit<Snapshot, 'state'> | null
  /**
   * The log has discarded all entries up to this index. If it is absent, the log has discarded
   * those that the snapshot covers.
   */
  readonly coveredIndex?: number
}

/**
 * Parses a stored log state.
 * @throws {DamagedMemberError} If the text cannot be parsed or has an unsupported format.
 */
export function logStateOf(text: string, formats: readonly number[] = [1]): LogState {
  let state: Partial<LogState>
  try {
    state = JSON.parse(text) as Partial<LogState>
  } catch (error) {
    throw new DamagedMemberError('its term and vote cannot be read', { cause: error })
  }
  if (state.format === undefined || !formats.includes(state.format))
    throw new DamagedMemberError(
      `it has format ${state.format}, and this release reads format 1; start a newer release`,
    )
  return state as LogState
}
