/**
 * Keeps messages with their consumer while it works on them: asks for more time well before it is
 * over, again and again until the work is done. One timer serves all messages.
 */
import { type DeadlineHandle, DeadlineQueue, type Env } from '../../base/index.ts'

export interface Work {
  readonly messageId: string
  readonly attempt: number
  /** Between two extensions. */
  readonly intervalMs: number
  deadline: DeadlineHandle<Work> | undefined
  isDone: boolean
  /** Set while a handler has the message, so that it can be told when the message is lost. */
  handled: { abort(reason: Error): void } | undefined
}

export type WorkExtender = ReturnType<typeof createWorkExtender>

/** Extensions in the time of a message: one may get lost. */
const EXTENSIONS = 3

/** @param extend false when the message can not be kept */
export function createWorkExtender(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  extend: (work: Work) => Promise<boolean>,
) {
  const due = new DeadlineQueue<Work>({ clock, timers, onExpire: (work) => void renew(work) })

  function wait(work: Work): void {
    work.deadline = due.add(work, clock.monotonic() + work.intervalMs)
  }

  async function renew(work: Work): Promise<void> {
    if ((await extend(work)) && !work.isDone) wait(work)
  }

  return {
    /**
     * @param timeoutSeconds how long the message is with its consumer without an extension, and
     *   after each one
     */
    begin(messageId: string, attempt: number, timeoutSeconds: number): Work {
      const work: Work = {
        messageId,
        attempt,
        intervalMs: (timeoutSeconds * 1000) / EXTENSIONS,
        deadline: undefined,
        isDone: false,
        handled: undefined,
      }
      wait(work)
      return work
    },
    end(work: Work): void {
      work.isDone = true
      if (work.deadline !== undefined) due.remove(work.deadline)
    },
    close: () => due.close(),
  }
}
