/**
 * Remembers the errors with which steps have failed for good. The run or the outer step that then
 * fails with the same error has no failure of its own to report.
 */
const errors = /* @__PURE__ */ new WeakSet<object>()

export function markErrorOfStep<E>(error: E): E {
  if (Object(error) === error) errors.add(error as object)
  return error
}

export function isErrorOfStep(error: unknown): boolean {
  return errors.has(error as object)
}
