/**
 * The diagnosis module says what is wrong and why. Rules and detectors make findings from facts and
 * measurements, the findings become the list of problems, and alerts follow that list.
 *
 * Start reading at doctor/diagnose.ts, detectors/work-judge.ts and problems/problem-book.ts.
 */

export { childEntries, type Entry, NOTHING, SERVED } from './accounts/entries.ts'
export type { SavedLedger } from './accounts/ledger.ts'
export { Alerts } from './alerts/alerts.ts'
export type { AlertSubscriber } from './alerts/feed.ts'
export type { Incident } from './alerts/incidents.ts'
export { Notifier } from './alerts/notifier.ts'
export { RoundNotifier } from './alerts/round-notifier.ts'
export { ThresholdWatch } from './alerts/threshold-watch.ts'
/** @internal Tests of other modules use this. */
export { upperMedian } from './alerts/throughput-baseline.ts'
export { compareCases, withoutPayloads } from './cases/compare-cases.ts'
export { findingsAbout } from './causes/degradation-findings.ts'
export { ALSO_AFFECTS } from './causes/root-causes.ts'
export type { CountHistory, StepCounts } from './causes/surges/echo.ts'
export { Flows, flowEndOf, hasGrown } from './causes/surges/flows.ts'
export { followSurge, type SurgeOrigin } from './causes/surges/follow-surge.ts'
export { withOrigin } from './causes/surges/with-origin.ts'
export { createAlertBackends } from './channels/index.ts'
export { affectsWork } from './detectors/change-reach.ts'
export { findingsOfCrash, type ProcessCrash } from './detectors/crash-finding.ts'
export type { Degradation } from './detectors/degradation.ts'
export { LimitDetector } from './detectors/limits.ts'
export { ACCEPT } from './detectors/next-steps.ts'
export type { SavedWatch } from './detectors/series-watch.ts'
export { findingOfShortage } from './detectors/shortage-finding.ts'
export { failingPartOf, slowPartOf, withSlowPart } from './detectors/slow-part.ts'
export { seriesKey, WorkJudge } from './detectors/work-judge.ts'
export { /** @internal */ diagnose, findingsOf, nodesToAsk } from './doctor/diagnose.ts'
export { Inquiries } from './doctor/inquiries.ts'
export { Investigator } from './investigation/investigator.ts'
export type { InvestigationSources, QueuedJob } from './investigation/sources.ts'
export { type ComparedFindings, comparedFindings } from './problems/known-findings.ts'
export { withLostCalls } from './problems/lost-calls.ts'
export {
  CONSEQUENCES_MAX,
  type ListedRoot,
  PROBLEMS_KEPT_SECONDS,
  ProblemBook,
} from './problems/problem-book.ts'
export { findingId, readProblemId } from './problems/problem-id.ts'
export { mayCover, type SilencedThing, silenceOf } from './problems/silenced.ts'
export { isStartOf, latestStart, type RolloutHistory, type TimedRow } from './releases/rollout.ts'
export { judgeRelease } from './releases/verdict.ts'
export { canBeMissed, lossOf } from './rules/lost-nodes.ts'
export { chainOf, wantedFor } from './waits/chain-of.ts'
export { chainAfter } from './waits/known-chains.ts'
export { openRowsOf, wantedForRows } from './waits/open-rows.ts'
export { withoutPlannedWaits } from './waits/planned-waits.ts'
export { WaitGraph } from './waits/wait-graph.ts'
export { withChain } from './waits/with-chain.ts'
