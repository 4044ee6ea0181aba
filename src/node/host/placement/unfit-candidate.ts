import type { ExplainedCandidate } from '../../../core/telemetry/index.ts'

/** Builds a candidate that is disqualified for the given reason. */
export function unfitCandidate(
  id: string,
  code: string,
  text: string,
  facts: ExplainedCandidate['facts'],
): ExplainedCandidate {
  const reasons = [{ code, text }]
  return { id, cluster_id: null, qualifies: false, chosen: false, reasons, facts }
}
