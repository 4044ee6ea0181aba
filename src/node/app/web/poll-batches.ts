/** Reads a request that carries several long polls, and decides when to answer it. */
import type { Cancel, Env } from '../../../core/base/index.ts'
import {
  decodeRpcRequest,
  FrameError,
  isPollFrame,
  POLLS_PER_BATCH,
  type PollAnswers,
  type PollBatch,
  type RpcRequest,
  withPollWait,
} from '../../../core/wire/index.ts'
import { JOBS_PER_CALL_MAX, QUEUE_WAIT_SECONDS_MAX } from '../../../jobs/wire/index.ts'

export interface DecodedBatch {
  readonly requests: readonly RpcRequest[]
  readonly waitMs: number
  /** How many requests the batch takes from its user's rate, besides the one of its login. */
  readonly cost: number
}

/** The polls outlast their batch, so that an idle one is dropped and not answered with nothing. */
const OUTLAST_MS = 1_000
/** How long the first answer waits for others, in a batch that waits and in one that does not. */
const GATHER_MS = { perWaitingPoll: 2, immediate: 1_000 }
/** Hosts limit the size of a response. The answers that do not fit are requested again. */
const CHARACTERS_MAX = 1_000_000
/**
 * A poll is repeated whenever another one of its batch is answered, so it costs less than a call.
 */
const POLLS_PER_REQUEST = 10

/** @throws {FrameError} If the batch is malformed, or has a request that is no poll. */
export function decodeBatch(frame: object): DecodedBatch {
  const { polls, wait_ms: askedMs } = frame as Record<keyof PollBatch, unknown>
  if (typeof askedMs !== 'number' || askedMs < 0)
    throw new FrameError('wait_ms', 'must be a number that is not negative')
  const isList = Array.isArray(polls) && polls.length > 0 && polls.length <= POLLS_PER_BATCH
  if (!isList || !polls.every(isPollFrame))
    throw new FrameError('polls', `must be a list of 1 to ${POLLS_PER_BATCH} polls of jobs`)
  const waitMs = Math.min(askedMs, 1000 * QUEUE_WAIT_SECONDS_MAX)
  const requests = polls
    .map((poll) => withPollWait(poll, waitMs === 0 ? 0 : waitMs + OUTLAST_MS))
    .map((poll) => decodeRpcRequest(poll, JSON.stringify(poll)))
  const jobs = polls.flatMap(({ cmds: [{ kwargs }] }) => kwargs.job_ids).length
  const cost = Math.floor(polls.length / POLLS_PER_REQUEST + jobs / JOBS_PER_CALL_MAX)
  return { requests, waitMs, cost }
}

/** Resolves shortly after the first answer, or when the wait is over. */
export async function firstAnswers(
  timers: Env['timers'],
  pending: readonly Promise<string>[],
  waitMs: number,
): Promise<PollAnswers> {
  const answers = pending.map((): string | null => null)
  let characters = 0
  const kept = pending.map(async (one, at) => {
    const answer = await one
    if (characters > 0 && characters + answer.length > CHARACTERS_MAX) return
    characters += answer.length
    answers[at] = answer
  })
  const { promise: isOver, resolve: end } = Promise.withResolvers<void>()
  const cancels: Cancel[] = waitMs > 0 ? [timers.after(waitMs, end)] : []
  try {
    await Promise.race([isOver, ...kept])
    const gatherMs = waitMs > 0 ? pending.length * GATHER_MS.perWaitingPoll : GATHER_MS.immediate
    cancels.push(timers.after(gatherMs, end))
    await Promise.race([isOver, Promise.all(kept)])
    return { answers: [...answers] }
  } finally {
    for (const cancel of cancels) cancel()
  }
}
