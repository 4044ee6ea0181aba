/** The hooks of one node or client at one time. Consumers ask it for the attempts of their work. */
import type { JobFailure } from '../../wire/browser.ts'
import { JobMessage } from '../job-message.ts'
import { HandledMessage } from '../queued-message.ts'
import { type HookDeps, HookedAttempt } from './hooked-attempt.ts'
import { HookedDelivery } from './hooked-delivery.ts'
import { infoOf } from './work-info.ts'

/** What the hooks need of a consumer. */
export interface HookedConsumer extends Pick<HookDeps, 'hold'> {
  readonly calls: {
    readonly env: HookDeps['env']
    readonly queue: string
    ask(fun: 'queue_extend', kwargs: Readonly<Record<string, unknown>>): Promise<unknown>
  }
}

/** What the queue has said about the attempts of a delivered message. */
export interface ReceivedAttempt {
  readonly message_id: string
  readonly attempt: number
  readonly token?: string
  readonly deliveries_max?: number
  readonly options?: { readonly max_retries?: number }
}

interface RetriesAnswer {
  readonly is_last?: boolean
  readonly postpones_seconds?: number
}

/** Runs `onFailed` or `onCancelled` inside the hooks. */
export type AroundEnded = (handle: () => unknown) => Promise<void>

export class WorkHooks {
  readonly entries: HookDeps['entries']

  constructor(entries: HookDeps['entries']) {
    this.entries = entries
  }

  /** Gives the message its hooks. A promise, which never rejects, means that this takes time. */
  prepare(
    consumer: HookedConsumer,
    message: HandledMessage<unknown>,
    received: ReceivedAttempt,
  ): Promise<void> | undefined {
    const { attempt, headers, messageId: id } = message
    const { queue } = consumer.calls
    const { clock } = consumer.calls.env
    const finish = ({
      is_last: isLastAttempt = true,
      postpones_seconds,
    }: RetriesAnswer): undefined => {
      const info = infoOf({ kind: 'job', queue, id, attempt, isLastAttempt, headers })
      if (!(message instanceof JobMessage))
        Object.assign(info, { kind: 'message', user: undefined })
      else if (info.workflow !== undefined) info.kind = 'run'
      const delivered = {
        abortReason: () => HandledMessage.abortReasonOf(message),
        isOver: () => message instanceof JobMessage && message.isOver,
        postponesUntilMs:
          clock.monotonic() + 1000 * (postpones_seconds ?? Number.POSITIVE_INFINITY),
      }
      HandledMessage.setHooks(message, new HookedDelivery(this.#depsOf(consumer), delivered, info))
    }
    const retriesMax = received.options?.max_retries ?? Number.POSITIVE_INFINITY
    const mayBeLast = attempt >= (received.deliveries_max ?? retriesMax + 1)
    if (!mayBeLast) return finish({ is_last: false })
    // The queue postpones no job that allows only one attempt.
    if (attempt === 1) return finish({ postpones_seconds: 0 })
    return askForRetries(consumer, received).then(finish)
  }

  /** The queue hands a failure out until it has been handled, so no attempt is the last one. */
  aroundEnded(consumer: HookedConsumer, failure: JobFailure<unknown>): AroundEnded {
    const { headers = {}, job_id: id, state } = failure
    const kind = state === 'cancelled' ? 'onCancelled' : 'onFailed'
    const { queue } = consumer.calls
    const info = infoOf({ kind, queue, id, attempt: 1, isLastAttempt: false, headers })
    const attempt = new HookedAttempt(this.#depsOf(consumer), info)
    return async (handle) => {
      try {
        await attempt.run(handle)
        attempt.end({ status: 'completed' })
      } catch (error) {
        attempt.end({ error, isFinal: false })
        throw error
      }
    }
  }

  #depsOf({ calls, hold }: HookedConsumer): HookDeps {
    return { env: calls.env, entries: this.entries, hold }
  }
}

/**
 * Only the queue knows how many of the earlier attempts have used no retry, as after `Retry-After`.
 * If it does not answer, all of them are taken to have used one.
 */
async function askForRetries(
  { calls }: HookedConsumer,
  { attempt, message_id, token }: ReceivedAttempt,
): Promise<RetriesAnswer> {
  const kwargs = { message_id, attempt, token, tell_last: true }
  return (await calls.ask('queue_extend', kwargs).catch(() => ({}))) as RetriesAnswer
}
