/** Whether `await` would wait for a value. Reads `then`, which may be a getter that throws. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    typeof value === 'object' &&
    value !== null &&
    typeof (value as { readonly then?: unknown }).then === 'function'
  )
}

/**
 * Passes a value to `take` as soon as there is one. Unlike `await`, it lets no other code run first
 * if the value is not a promise.
 */
export function onceResolved<T>(value: unknown, take: (resolved: unknown) => T): T | Promise<T> {
  return isThenable(value) ? Promise.resolve(value).then(take) : take(value)
}
