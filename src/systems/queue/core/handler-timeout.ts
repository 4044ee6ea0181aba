/**
 * Gives a subscriber a time limit for each message: a delivery that hangs fails, and the message
 * goes to others.
 */
import { type Env, withTimeLimit } from '../../../base/index.ts'
import { HandlerTimeoutError, type ReceivedQueueMessage } from '../../../wire/index.ts'

/**
 * Takes a message. What it throws, or its promise rejects with, makes the delivery a failed one;
 * what it returns, or its promise resolves to, is of no interest.
 * @param signal aborts when the `timeoutMs` of the subscription is over; undefined: it has none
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
