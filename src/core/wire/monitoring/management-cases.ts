/** What separates the failed or slow cases of some work from its good ones. */
import { Type } from 'typebox'
import { ATTRIBUTE_SOURCES } from './attribute-sources.ts'
import { workCoverage } from './management-work.ts'
import {
  amount,
  count,
  flag,
  list,
  nullable,
  oneOf,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

const caseAttribute = record({
  source: oneOf(ATTRIBUTE_SOURCES),
  name: text,
  value: Type.Union([text, amount, flag]),
})

/** One request, call, delivery of a message, attempt of a step, or run. */
const workCase = record({
  /** The id of the request, message or run. */
  id: text,
  /** When it ended. */
  at: time,
  ms: amount,
  /** It is empty if the case succeeded. */
  error: text,
  attributes: list(caseAttribute),
})
export type WorkCase = ReadOnly<typeof workCase>

/** A condition on one attribute, which bad cases meet far more often than good ones. */
const caseDifference = record({
  ...caseAttribute.properties,
  /** How the attribute of a case is compared with `value`. */
  relation: oneOf(['is', 'at_least', 'at_most']),
  /** How many of how many bad cases meet the condition, and the same for the good ones. */
  bad: count,
  bad_of: count,
  good: count,
  good_of: count,
  /** The chance of such a difference by luck, corrected for all the conditions that were tried. */
  p_value: amount,
  /** Whether nearly all bad cases meet the condition, and nearly no good one. */
  is_clear: flag,
  summary: text,
})
export type CaseDifference = ReadOnly<typeof caseDifference>

export const caseComparison = record({
  ...workCoverage,
  /** What makes a case bad. It is null if no case is. */
  symptom: nullable(oneOf(['failed', 'slow'])),
  /**
   * The numbers of sampled cases that were compared. They say nothing about the rate of failures.
   */
  bad_count: count,
  good_count: count,
  /** The strongest first. */
  differences: list(caseDifference),
  /** A typical case of each group. */
  bad_case: nullable(workCase),
  good_case: nullable(workCase),
  /** Whether attributes were left out, because the reader may not see payloads. */
  is_withheld: flag,
})
export type CaseComparison = ReadOnly<typeof caseComparison>
