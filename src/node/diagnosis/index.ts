/**
 * Collects the facts and measurements of this node for the diagnosis, and exchanges findings with
 * other nodes. Start reading at fabric-problems/node-problems.ts.
 */

export { leaveCrashNote, takeCrashNote } from './degradations/crash-note.ts'
export { NodeDegradations } from './degradations/node-degradations.ts'
export type { Explainer } from './explain/explainer.ts'
export type { CaseCollector, CaseSupplier } from './fabric-problems/case-exchange.ts'
export { PROBLEMS_NAMESPACE } from './fabric-problems/kept-problems.ts'
export { NodeProblems } from './fabric-problems/node-problems.ts'
export type { DigestAnswers } from './fabric-problems/problem-digest.ts'
export { problemsFunction } from './fabric-problems/problem-exchange.ts'
export type { SelfDiagnosis } from './fabric-problems/self-diagnosis.ts'
export type { SelfExamination } from './fabric-problems/self-examination.ts'
export type { NodeFacts } from './facts/node-facts.ts'
export { loadSelfDiagnosis } from './on-demand.ts'
export { answerHop } from './routes/hop-questions.ts'
export type { HopQuestion } from './routes/hop-report.ts'
export { GroupedAlerts } from './thresholds/grouped-alerts.ts'
export { keepAcknowledgements, keepIncidents } from './thresholds/kept-alerts.ts'
export { type ClaimAnswers, PageClaims } from './thresholds/page-claims.ts'
export { QuietAlerts } from './thresholds/quiet-alerts.ts'
export { NodeTelemetry } from './thresholds/telemetry.ts'
