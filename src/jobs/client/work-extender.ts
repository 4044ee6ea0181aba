/**
 * Extends the visibility timeout of messages while their consumer works on them. It asks for more
 * time well before the timeout expires, and repeats that until the work is done. One timer serves
 * all messages.
 */
import { type DeadlineHandle, DeadlineQueue, type Env } from '../../core/base/index.ts'

/** Names one delivery of a message. */
export interface DeliveryClaim {
  readonly messageId: string
  readonly attempt: number
  readonly token?: string | undefined
}

export interface Work extends DeliveryClaim {
  /** The time between two extensions. */
  readonly intervalMs: number
  deadline: DeadlineHandle<Work> | undefined
  isDone: boolean
  /** Whether the latest extension has failed. */
  isRetrying: boolean
  /** Set while a handler has the message, so that it can be told when the message is lost. */
  handled: { abort(reason: Error): void } | undefined
}

export type WorkExtender = ReturnType<typeof createWorkExtender>

/** The number of extensions per visibility timeout. There are several because one may get lost. */
const EXTENSIONS = 3

/** A node that has restarted waits twice as long to hear from the consumers of its jobs. */
const INTERVAL_MS_MAX = 10_000

const RETRY_MS = 1_000

/**
 * @param extend Extends one message. Resolves with false if it cannot be extended any more, and
 *   with `retry` if the attempt has failed and should be repeated soon.
 */
export function createWorkExtender(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  extend: (work: Work) => Promise<boolean | 'retry'>,
) {
  const due = new DeadlineQueue<Work>({ clock, timers, onExpire: (work) => void renew(work) })

  function wait(work: Work, sinceMs: number): void {
    work.deadline = due.add(work, sinceMs + work.intervalMs)
  }

  async function renew(work: Work): Promise<void> {
    const askedMs = clock.monotonic()
    const outcome = await extend(work)
    work.isRetrying = outcome === 'retry'
    if (outcome === false || work.isDone) return
    wait(work, askedMs - (work.isRetrying ? Math.max(0, work.intervalMs - RETRY_MS) : 0))
  }

  return {
    /**
     * Starts extending a message.
     * @param timeoutSeconds The visibility timeout: how long the message stays with its consumer
     *   after the delivery, and after each extension.
     * @param askedMs When the consumer asked for the message, in monotonic milliseconds. The answer
     *   may have been late, so the timeout may have been running since then.
     */
    begin(
      { attempt, messageId, token }: DeliveryClaim,
      timeoutSeconds: number,
      askedMs: number = clock.monotonic(),
    ): Work {
      const work: Work = {
        messageId,
        attempt,
        token,
        intervalMs: Math.min(INTERVAL_MS_MAX, (timeoutSeconds * 1000) / EXTENSIONS),
        deadline: undefined,
        isDone: false,
        isRetrying: false,
        handled: undefined,
      }
      wait(work, askedMs)
      return work
    },
    end(work: Work): void {
      work.isDone = true
      if (work.deadline !== undefined) due.remove(work.deadline)
    },
    close: () => due.close(),
  }
}
