/**
 * Tells errors that answer a call of this process from errors that a program made itself. The mark
 * is a global symbol, because a function may use another copy of this package.
 */
const ANSWERED = Symbol.for('mpreg.answered')

export function markAnswered<E extends Error>(error: E): E {
  return Object.defineProperty(error, ANSWERED, { value: true })
}

/** Never throws, whatever a function has thrown. */
export function isAnswered(error: unknown): error is Error {
  try {
    return error instanceof Error && ANSWERED in error
  } catch {
    return false
  }
}
