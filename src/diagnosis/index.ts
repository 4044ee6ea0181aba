/**
 * The diagnosis module says what is wrong and why. Rules and detectors make findings from facts and
 * measurements, the findings become the list of problems, and alerts follow that list.
 *
 * Start reading at doctor/diagnose.ts, detectors/work-judge.ts and problems/problem-book.ts.
 */

/** @internal Tests of other modules use this. */
export { upperMedian } from './alerts/throughput-baseline.ts'
export { compareCases, withoutPayloads } from './cases/compare-cases.ts'
export { NodeDegradations } from './degradations/node-degradations.ts'
export { /** @internal */ diagnose, findingsOf, nodesToAsk } from './doctor/diagnose.ts'
export { createExplainer, type Explainer } from './explain/explainer.ts'
export type { CaseCollector, CaseSupplier } from './fabric-problems/case-exchange.ts'
export { NodeProblems } from './fabric-problems/node-problems.ts'
export { problemsFunction } from './fabric-problems/problem-exchange.ts'
export { createSelfExamination, type SelfExamination } from './fabric-problems/self-examination.ts'
export {
  type FactSources,
  type FactsWanted,
  type NodeFacts,
  nodeFacts,
} from './facts/node-facts.ts'
export { Investigator } from './investigation/investigator.ts'
export type { InvestigationSources, QueuedJob } from './investigation/sources.ts'
export { type ComparedFindings, comparedFindings } from './problems/known-findings.ts'
/** @internal Tests of other modules use this. */
export { ProblemBook } from './problems/problem-book.ts'
export { type SilencedThing, silenceOf } from './problems/silenced.ts'
export { isStartOf, latestStart, type RolloutHistory, type TimedRow } from './releases/rollout.ts'
export { judgeRelease } from './releases/verdict.ts'
export { canBeMissed, lossOf } from './rules/lost-nodes.ts'
export { keepAcknowledgements, keepIncidents } from './thresholds/kept-alerts.ts'
export { QuietAlerts } from './thresholds/quiet-alerts.ts'
export { NodeTelemetry } from './thresholds/telemetry.ts'
