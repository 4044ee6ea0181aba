/**
 * A system's contribution to the doctor: the shape of its facts and the rules that find faults in
 * them.
 */
import type { Examination } from './examination.ts'
import type { FactsCheck } from './facts/facts-shape.ts'
import type { Suspicion } from './suspicion.ts'

export interface SystemDoctor<Facts extends object = object> {
  /** The codes of the system's findings, as listed in docs/reference/problems.md. */
  readonly codes: readonly string[]
  /**
   * Validates the system's facts, which may come from a node of another version. Only valid facts
   * are examined.
   */
  readonly facts: FactsCheck
  /** Returns the findings. It must be pure: the same facts give the same findings. */
  examine(exam: Examination<Facts>): readonly Suspicion[]
}
