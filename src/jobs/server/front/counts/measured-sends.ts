/** Records a send in the table of measurements, whether it succeeds, is refused or throws. */
import { type Clock, isThenable } from '../../../../core/base/index.ts'
import type { WorkLabels } from '../../../../core/wire/index.ts'
import type { QueueSendResult } from '../../../wire/index.ts'
import { isRepeat } from '../send-result.ts'
import type { MessageMeters } from './message-meters.ts'

type Answer = Pick<QueueSendResult, 'error_message'> & { readonly is_new?: boolean }

/** Runs a send, records it, and returns its answer or throws its error. */
export function measuredSend<T extends Answer | Promise<Answer>>(
  meters: MessageMeters | undefined,
  clock: Clock,
  {
    bytes,
    origin,
    queue,
  }: { readonly queue: string; readonly origin: WorkLabels | undefined; readonly bytes?: number },
  send: () => T,
): T {
  if (meters === undefined) return send()
  const startedMs = clock.monotonic()
  const answered = <A extends Answer>(answer: A): A => {
    meters.sent(
      queue,
      origin,
      answer.error_message,
      clock.monotonic() - startedMs,
      bytes,
      answer.is_new === false || isRepeat(answer),
    )
    return answer
  }
  const failed = (error: unknown): never => {
    meters.sendFailed(queue, origin, error)
    throw error
  }
  try {
    const answer = send()
    return (
      isThenable(answer)
        ? (answer as Promise<Answer>).then(answered, failed)
        : answered(answer as Answer)
    ) as T
  } catch (error) {
    return failed(error)
  }
}
