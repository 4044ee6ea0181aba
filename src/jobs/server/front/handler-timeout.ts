/**
 * Applies a timeout to a subscriber's handling of each message. A delivery that hangs fails, and
 * the message goes to other consumers.
 */
import { type Env, withTimeLimit } from '../../../core/base/index.ts'
import { HandlerTimeoutError } from '../../../core/wire/index.ts'
import type { ReceivedQueueMessage } from '../../wire/index.ts'

/**
 * Handles a message. The delivery fails if the function throws or its promise rejects. Its return
 * value is ignored.
 * @param signal Aborts when the subscription's `timeoutMs` has passed. It is undefined if the
 *   subscription has no timeout.
 */
export type DeliverMessage = (message: ReceivedQueueMessage, signal?: AbortSignal) => unknown

export function limitedDelivery(
  timers: Env['timers'],
  deliver: DeliverMessage,
  timeoutMs: number,
): DeliverMessage {
  return (message) => {
    const controller = new AbortController()
    return withTimeLimit(
      timers,
      timeoutMs,
      () => deliver(message, controller.signal),
      () => {
        const error = new HandlerTimeoutError(timeoutMs)
        controller.abort(error)
        return error
      },
    )
  }
}
