/**
 * What is written with each change of a stored log: all that a member must not forget, apart from
 * entries and the text of its snapshot.
 */
import { DamagedMemberError } from '../errors.ts'
import type { Members, Snapshot } from '../raft/messages.ts'

export interface LogState {
  readonly format: number
  readonly id: string
  readonly term: number
  readonly votedFor: string | null
  readonly members: Members
  /** Index of an entry less its position. */
  readonly offset: number
  readonly snapshot: Omit<Snapshot, 'state'> | null
  /** The log has given up all entries up to here. Absent: those that the snapshot covers. */
  readonly coveredIndex?: number
}

/** @throws DamagedMemberError */
export function logStateOf(text: string, formats: readonly number[] = [1]): LogState {
  let state: Partial<LogState>
  try {
    state = JSON.parse(text) as Partial<LogState>
  } catch (error) {
    throw new DamagedMemberError('its term and vote can not be read', { cause: error })
  }
  if (state.format === undefined || !formats.includes(state.format))
    throw new DamagedMemberError(
      `it has format ${state.format}, and this release reads format 1; start a newer release`,
    )
  return state as LogState
}
