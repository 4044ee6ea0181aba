import { isThenable } from '../../../core/base/index.ts'

/**
 * Calls `next` with a value that may be a promise. In-memory queues return plain values, and this
 * avoids allocating a promise for each of their messages.
 */
export function andThen<T, R>(
  answer: T | Promise<T>,
  next: (value: T) => R | Promise<R>,
): R | Promise<R> {
  return isThenable(answer) ? (answer as Promise<T>).then(next) : next(answer)
}
