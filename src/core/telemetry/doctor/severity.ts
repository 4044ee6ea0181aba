/**
 * Gives a problem its severity from the harm that has been measured. What a rule states is only a
 * minimum. Nothing here needs a node, so it can also rate the work of a worker.
 */
import { SEVERITIES } from '../../wire/index.ts'
import type { Finding, Harm, Severity } from './finding.ts'

const OUTAGE_SHARE = 0.5
/** An outage lasts down to this share, because each return to `critical` pages again. */
const LASTING_SHARE = 0.35
const ONE_NODE_OUTAGE_SHARE = 0.9
const WARNING_SHARE = 0.1
/** A loss is no accident once it has hit this many operations, or has lasted this long. */
const CERTAIN_COUNT = 10
const CERTAIN_SECONDS = 20

export function severityOf(minimum: Severity, harms: readonly (Harm | undefined)[]): Severity {
  return worstOf([minimum, ...harms.map((harm) => (harm ? severityOfHarm(harm) : 'info'))])
}

/** Returns the finding with the severity that its own harm calls for. */
export function graded(finding: Finding): Finding {
  const severity = severityOf(finding.severity, [finding.harm])
  return severity === finding.severity ? finding : { ...finding, severity }
}

export function worstOf(severities: readonly Severity[]): Severity {
  return SEVERITIES.find((one) => severities.includes(one)) ?? 'info'
}

function severityOfHarm({ count, isOfOneNode, seconds, share, wasOutage }: Harm): Severity {
  // One node may get few operations of work that is frequent, so its time proves nothing.
  const isCertain = count >= CERTAIN_COUNT || (!isOfOneNode && seconds >= CERTAIN_SECONDS)
  if (!isCertain || share < WARNING_SHARE) return 'info'
  const isOutage = isOfOneNode
    ? share >= ONE_NODE_OUTAGE_SHARE
    : share > (wasOutage ? LASTING_SHARE : OUTAGE_SHARE)
  return isOutage ? 'critical' : 'warning'
}
