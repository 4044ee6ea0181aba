import type { InOrder } from '../../base/index.ts'
import type { Conforming } from '../../wire/browser.ts'
import { TooManyPendingError } from '../errors.ts'

const WAITING_MAX = 10_000

/**
 * Starts `check` immediately, and calls `pass` once it has been called for all earlier messages.
 * @throws Any error of `check` or `pass`, or TooManyPendingError if too many messages are waiting.
 */
export function checkInOrder<T>(
  order: InOrder,
  check: () => Conforming | Promise<Conforming>,
  pass: (checked: Conforming) => T,
): T | Promise<T> {
  if (order.waiting >= WAITING_MAX)
    throw new TooManyPendingError(`${WAITING_MAX} messages wait for an asynchronous schema`)
  return order.pass(check(), pass)
}
