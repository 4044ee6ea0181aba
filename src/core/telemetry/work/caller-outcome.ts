/** Ties what a request has got to the outcome of the work that made it. */
import type { WorkScope } from '../../base/index.ts'
import { shapeOf } from './shapes.ts'
import type { WorkMeter } from './work-meter.ts'

/** Further failures within one caller count as if they had made it fail. */
const FAILURES_MAX = 1_000
/** This leaves most of a caller's list to real failures. Further answers count as tolerated. */
const ANSWERS_MAX = 100

/** Lets the caller say, when it ends, whether it has succeeded despite this failure. */
export function noteFailure({ nested }: WorkScope, meter: WorkMeter): void {
  if (nested === undefined) return
  nested.failures ??= []
  if (nested.failures.length < FAILURES_MAX) nested.failures.push(meter)
}

/** Counts the kind of an answer. The caller may fail on a negative one. */
export function noteAnswer(meter: WorkMeter, scope: WorkScope | undefined, kind: string): void {
  if (meter.answered(kind)) awaitOutcome(meter, scope, kind, 1)
}

/**
 * Counts the shape of a parsed answer, if it is in the sample. Call this before the caller gets the
 * answer, which it may change.
 */
export function noteShape(meter: WorkMeter, scope: WorkScope | undefined, answer: unknown): void {
  const weight = meter.drawShape()
  if (weight > 0) countShape(meter, scope, { parsed: () => answer }, weight)
}

/** Like {@link noteShape}, for an answer that is parsed only if it is in the sample. */
export function noteShapeOfBody(meter: WorkMeter, scope: WorkScope | undefined, body: Body): void {
  const weight = meter.drawShape()
  if (weight > 0) countShape(meter, scope, body, weight)
}

interface Body {
  parsed(): unknown
}

function countShape(meter: WorkMeter, scope: WorkScope | undefined, body: Body, weight: number) {
  let shape: string
  try {
    shape = shapeOf(body.parsed())
  } catch {
    // The body is invalid, or a getter of the application has thrown.
    return
  }
  meter.answeredInShape(shape, weight)
  awaitOutcome(meter, scope, shape, weight)
}

function awaitOutcome(
  meter: WorkMeter,
  scope: WorkScope | undefined,
  kind: string,
  weight: number,
): void {
  // A caller that has ended has not waited for the answer, so it cannot have failed on it.
  const nested = scope?.site && scope.nested
  if (nested === undefined || (nested.failures?.length ?? 0) >= ANSWERS_MAX)
    meter.toleratedAnswer(kind, weight)
  else {
    nested.failures ??= []
    nested.failures.push({ tolerated: () => meter.toleratedAnswer(kind, weight) })
  }
}
