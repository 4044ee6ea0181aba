/**
 * Judges the runs that wait for a child workflow by what that child waits for. Their own rows do
 * not say whether it hangs, sleeps or waits for an approval, but their chain of waits does.
 */
import type { Finding } from '../../../core/telemetry/index.ts'
import { isChildWait, isSignalWait, WAIT_FOR_TIMER } from '../../../core/wire/index.ts'

export function withoutPlannedWaits(findings: readonly Finding[]): Finding[] {
  return findings.flatMap((finding): Finding | [] => {
    const { cases, waits } = finding
    if (!isChildWait(cases?.wait)) return finding
    // A sleeper that has the child's slot is in its way, and is no part of its plan.
    const end = waits?.end === 'edge' && !waits.is_contended ? waits.subject : null
    if (end === WAIT_FOR_TIMER) return []
    const isStuck = waits?.is_cause === true && !isSignalWait(end)
    return isStuck ? finding : { ...finding, harm: undefined }
  })
}
