/** Records the sends that an application makes through `node.queues`. */
import { type Clock, isThenable } from '../../../base/index.ts'
import type { QueueSendResult, WorkLabels } from '../../../wire/index.ts'
import type { NodeQueues } from '../local/node-queues.ts'
import type { MessageMeters } from './message-meters.ts'

type Answer = Pick<QueueSendResult, 'error_message'>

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
    meters.sent(queue, origin, answer.error_message, clock.monotonic() - startedMs, bytes)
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

/** Returns the queues as applications see them. The node's own parts use the unmeasured ones. */
export function withSendsMeasured(
  queues: NodeQueues,
  meters: MessageMeters,
  clock: Clock,
  origin: () => WorkLabels | undefined,
): NodeQueues {
  const measured =
    <Rest extends unknown[], T extends Answer | Promise<Answer>>(
      send: (queue: string, ...rest: Rest) => T,
    ) =>
    (queue: string, ...rest: Rest): T =>
      measuredSend(meters, clock, { queue: String(queue), origin: origin() }, () =>
        send(queue, ...rest),
      )
  return {
    ...queues,
    send: measured(queues.send),
    submit: measured(queues.submit),
    sendAnywhere: measured(queues.sendAnywhere),
    durable: { ...queues.durable, send: measured(queues.durable.send) },
  }
}
