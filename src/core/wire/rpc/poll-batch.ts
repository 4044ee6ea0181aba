/** One HTTP request that carries several long polls of a browser, and its response. */

export const POLL_BATCH_ROLE = 'polls'
/** With the default limit on connections, one user cannot take all the watchers of a queue. */
export const POLLS_PER_BATCH = 100

/** These functions wait for a change and make none, so a request can be dropped and repeated. */
export const POLL_FUNCTIONS: readonly unknown[] = ['queue_job_output', 'queue_job_status']

export interface PollFrame {
  readonly cmds: readonly [{ readonly fun: string; readonly kwargs: Record<string, unknown> }]
}

export interface PollBatch {
  readonly role: typeof POLL_BATCH_ROLE
  /** How long the node waits for the first answer. It replaces the wait of each poll. */
  readonly wait_ms: number
  readonly polls: readonly PollFrame[]
}

export interface PollAnswers {
  /** The response frame of each poll, or null if the node has dropped it unanswered. */
  readonly answers: readonly (string | null)[]
}

/** Returns whether a parsed request consists of one poll with named arguments. */
export function isPollFrame(frame: unknown): frame is PollFrame {
  const { cmds } = Object(frame)
  return cmds?.length === 1 && POLL_FUNCTIONS.includes(cmds[0]?.fun) && Boolean(cmds[0].kwargs)
}

export function withPollWait(frame: PollFrame, waitMs: number): PollFrame {
  const [command] = frame.cmds
  const kwargs = { ...command.kwargs, wait_seconds: waitMs / 1000 }
  return { ...frame, cmds: [{ ...command, kwargs }] }
}
