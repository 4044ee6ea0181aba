/**
 * What the doctor knows of one system: what its facts look like, and what is wrong with a fabric by
 * them.
 */
import type { Examination } from './examination.ts'
import type { FactsCheck } from './facts/facts-shape.ts'
import type { Suspicion } from './finding.ts'

export interface SystemDoctor<Facts extends object = object> {
  /** Codes of its findings, as docs/operate/operations.md lists them. */
  readonly codes: readonly string[]
  /** Facts come from other nodes, maybe of another version: only those that pass are judged. */
  readonly facts: FactsCheck
  /** Pure: the same facts give the same findings. */
  examine(exam: Examination<Facts>): readonly Suspicion[]
}
