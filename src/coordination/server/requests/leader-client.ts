/**
 * Delivers a request to the current leader of the coordination group, and retries until it is
 * answered or times out.
 */
import type { Env } from '../../../core/base/index.ts'
import {
  NoMajorityError,
  OutcomeUnknownError,
  UNREACHED_MEMBERS_TEXT,
} from '../../../core/wire/index.ts'
import type { CoordinationMember } from '../coordination-member.ts'
import { NodeStoppedError, NotLeaderError } from '../errors.ts'
import { checkRequest } from './check-request.ts'
import type { OtherMembers } from './other-members.ts'
import type { AnswerTo, CoordinationRequest } from './requests.ts'

/** This node's member, which may itself be the leader. */
type OwnMember = Pick<
  CoordinationMember,
  'answer' | 'isStopped' | 'leader' | 'node' | 'unreachable'
>

export type Ask = <Request extends CoordinationRequest>(
  request: Request,
  timeoutMs: number,
) => Promise<AnswerTo<Request>>

/** The pause between two attempts. An election takes about a second. */
const RETRY_MS = 50
/** The time reserved for the answer to travel back. */
const ANSWER_MS = 200
/**
 * The requests that may have changed something even if no answer arrived. All others only read, or
 * are safe to repeat.
 */
const CHANGES: ReadonlySet<CoordinationRequest['ask']> = new Set(['write', 'release', 'replace'])

/**
 * @returns A function that sends a request and retries while there is no leader. Each write has an
 *   id, so it is applied only once.
 */
export function createLeaderClient(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  member: OwnMember,
  others: Pick<OtherMembers, 'callLeader'>,
): Ask {
  /**
   * Makes one attempt.
   * @returns The answer, or the error that explains why there was none.
   */
  async function attempt(
    request: CoordinationRequest,
    timeoutMs: number,
  ): Promise<{ readonly value: unknown } | OutcomeUnknownError | NotLeaderError> {
    const { leader } = member
    if (leader === undefined) return new NotLeaderError(null)
    try {
      return {
        value: await (leader === member.node
          ? member.answer(request, timeoutMs)
          : others.callLeader(leader, request, timeoutMs)),
      }
    } catch (error) {
      if (error instanceof OutcomeUnknownError || error instanceof NotLeaderError) return error
      throw error
    }
  }

  return async (request, timeoutMs) => {
    checkRequest(request)
    const deadlineMs = clock.monotonic() + timeoutMs
    /** The error of the first attempt that may have changed something. */
    let unknown: OutcomeUnknownError | undefined
    do {
      // Give up once the node has stopped, because further attempts would keep the process alive.
      if (member.isStopped)
        throw unknown !== undefined && CHANGES.has(request.ask) ? unknown : new NodeStoppedError()
      const leftMs = Math.max(ANSWER_MS, deadlineMs - clock.monotonic() - ANSWER_MS)
      const outcome = await attempt(request, leftMs)
      if ('value' in outcome) return outcome.value as AnswerTo<typeof request>
      if (outcome instanceof OutcomeUnknownError) unknown ??= outcome
      await new Promise<void>((resolve) => void timers.after(RETRY_MS, resolve))
    } while (clock.monotonic() < deadlineMs - ANSWER_MS)
    const reason = noAnswerReason(member, timeoutMs)
    if (unknown !== undefined && CHANGES.has(request.ask))
      throw new OutcomeUnknownError(
        `${unknown.message}, and no leader has answered since (${reason}): read the value to see whether it has changed`,
      )
    throw new NoMajorityError(`${reason}; mpreg raft status shows each member`)
  }
}

function noAnswerReason(member: OwnMember, timeoutMs: number): string {
  const { leader } = member
  const { members, missing } = member.unreachable()
  const lost = missing.length === 0 ? '' : UNREACHED_MEMBERS_TEXT.write(missing)
  if (leader === undefined)
    return `no majority of the ${members} members of coordination_members has a leader ${lost || '(all can be reached, and have not elected one yet)'}`
  return `${leader} leads, and has not answered within ${timeoutMs / 1000} seconds: it may be overloaded${lost && ` ${lost}`}`
}
