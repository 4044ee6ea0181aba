/**
 * Telemetry is what a node reports about itself. It does all I/O through `Env`, opens no socket,
 * file or HTTP server, and imports only `base`, the records of `wire` and the health part of
 * `transport`.
 *
 * Start reading at log.ts (levels and format) and scopes.ts (the names under which components log).
 * work/ contains the table of measurements, and metrics/ what the monitoring protocol computes from
 * it. doctor/ has the facts and the types with which any module declares a rule, alerts/ has the
 * settings of alerts, and refusals.ts records why something was refused.
 */

/** @internal Tests of other modules use this. */
export { CHANNEL_DEFAULTS, RULE_DEFAULTS } from './alerts/channels.ts'
export * from './alerts/index.ts'
export {
  type AlertLabel,
  DEFAULT_NOTIFIER_CONFIG,
  ESCALATION_LEVELS,
  ESCALATION_MINUTES,
} from './alerts/notification.ts'
export {
  type AlertCause,
  bareAlert,
  higherSeverity,
  problemAlertId,
  severityRank,
} from './alerts/records.ts'
export { DEFAULT_TEMPLATES, plainWording, render } from './alerts/template.ts'
export {
  ALERT_METRICS,
  type AlertBand,
  alertMessage,
  type BandStreaks,
  freshStreaks,
  isAlertMetric,
  stepBand,
} from './alerts/thresholds.ts'
export { type ApplicationLogger, isApplicationLogger } from './application-logger.ts'
export {
  componentOfChannel,
  createDiagnostics,
  type Diagnostics,
  type DiagnosticsDeps,
  fixed,
  flag,
  restOfLine,
  seconds,
  word,
} from './diagnostics.ts'
export { aged } from './doctor/ages.ts'
export {
  CACHE_MISSES_SECONDS,
  type Cases,
  casesPerSecond,
  DELAYED_CASES,
  type ExplainedCases,
  endingOf,
  failedStepIn,
  type LostTime,
  MEASURED_SECONDS_MIN,
  UNSERVED_CASES,
} from './doctor/cases.ts'
export { commands, isKnownCommand } from './doctor/commands.ts'
export { remedyForError } from './doctor/error-remedies.ts'
export {
  asSentence,
  duration,
  type Examination,
  type ExamineOptions,
  examine,
  type KnownFabric,
  type OfferedFunction,
  type PeerSighting,
  type Refused,
  refusalLine,
  timesRefused,
} from './doctor/examination.ts'
export {
  type Evidence,
  type ExplainedCandidate,
  type ExplainedReason,
  type Explanation,
  type ExplanationKind,
  inOrderOfChoice,
} from './doctor/explanation.ts'
export { addressStateIn, addressStateOf } from './doctor/facts/address-state.ts'
export type { ClockOffset } from './doctor/facts/clock-offsets.ts'
export { type FactsOf, factsOf } from './doctor/facts/facts-shape.ts'
export { FailingFunctions, isFailing } from './doctor/facts/failing-functions.ts'
export {
  type AddressState,
  type AlertFacts,
  type BrokenRouteFacts,
  type CertificateFacts,
  type ClusterKeyFacts,
  type ContributorFacts,
  type DestinationFacts,
  type DialFailure,
  type FailureFacts,
  type FunctionFacts,
  type HangingFacts,
  type KeyFacts,
  type LostFunctionFacts,
  type LostNodeFacts,
  type NodeFacts,
  type PeerDialFacts,
  type PeerFacts,
  type PeerLinkFacts,
  type PeerLiveness,
  type ProcessFacts,
  type RouteFacts,
  type SlowConsumerFacts,
  type Stall,
  shapedFacts,
  type UncheckedRoute,
  type UnreachableNode,
} from './doctor/facts/node-facts.ts'
export {
  fromReportedBreak,
  isCauseUnknown,
  isHopLost,
  isKeptOut,
  type RouteBreak,
  routeBreak,
  routeBreakWords,
  toReportedBreak,
} from './doctor/facts/route-break.ts'
export { type Fault, faults, faultText, slowNodesIn, suspected, workAt } from './doctor/faults.ts'
export {
  DETECTOR_CODES,
  FINDING_CODES,
  type Finding,
  type FindingCode,
  type FindingPart,
  findingKey,
  type Harm,
  inOrder,
  type ListedFinding,
  type Period,
  type Severity,
  type SlowPart,
  type StuckWork,
  vagueness,
  WORKER_CODES,
} from './doctor/finding.ts'
export {
  FIRST_LOOK,
  NO_LEAD,
  UNKNOWN_ERROR,
  UNKNOWN_WHY,
  withoutDoubt,
  withTraces,
} from './doctor/first-look.ts'
export type { AcknowledgementTerms } from './doctor/latest-acknowledgement.ts'
export {
  isSaid,
  latestAcknowledgement,
  latestTime,
  timeAfter,
} from './doctor/latest-acknowledgement.ts'
export { isOnLoopback } from './doctor/loopback.ts'
export { pair } from './doctor/pair.ts'
export {
  askAbsentNode,
  type Decision,
  type DecisionWords,
  decisionWords,
  type RefusalReasonName,
  settingOf,
} from './doctor/refusal-reasons.ts'
export { restartLoop } from './doctor/restart-loop.ts'
export { doctorOf, partialRule, type Rule, refusalColumns, rule } from './doctor/rule.ts'
export { graded, severityOf, worstOf } from './doctor/severity.ts'
export { isPastable, shellCommand } from './doctor/shell-command.ts'
export { isCrowdedOut, isStarved, isStarving, starvedMs } from './doctor/stall-causes.ts'
export { subjects } from './doctor/subjects.ts'
export { asSuspicion, readSuspicion, type Suspicion } from './doctor/suspicion.ts'
export type { SystemDoctor } from './doctor/system-doctor.ts'
export {
  ALERT_LASTING_SECONDS,
  ASKED_TIMES,
  BLOCKED_UNNAMED_MS,
  BLOCKING_LOCK_MS,
  BLOCKING_LOCKS_MAX,
  CERTIFICATE_NOTICE_SECONDS,
  CERTIFICATE_URGENT_SECONDS,
  CLOCK_OFFSET_CRITICAL_SECONDS,
  CLOCK_OFFSET_SECONDS,
  CRASH_RESTARTS,
  CRASH_RESTARTS_SECONDS,
  DIAL_FAILURES,
  DIALED_AGAIN_SECONDS,
  FIGURE_OVER_SECONDS,
  FLAPS,
  GOODBYE_RESTARTS,
  GOODBYE_RESTARTS_SECONDS,
  HANGING_SECONDS,
  HEAP_LEFT_SECONDS,
  HEAP_SHARE,
  KEY_EXPIRY_NOTICE_SECONDS,
  LINK_ENDS_MS,
  LINK_LOST_SECONDS,
  LONG_STEP_SECONDS,
  LOST_TOGETHER_SECONDS,
  NAME_SHARED_SECONDS,
  NAME_TOGETHER_SECONDS,
  QUICK_RESTARTS,
  QUICK_RESTARTS_SECONDS,
  RECENT_SECONDS,
  RELEASES_LASTING_SECONDS,
  RETURNS,
  SETTLING_SECONDS,
  STALL_LOADING_SECONDS,
  STALL_MS,
  STALL_OVER_PAUSES,
  STALL_OVER_SECONDS,
  STALL_STARTUP_SECONDS,
  STARVED_LONG_MS,
  STARVED_TOTAL_MS,
  STOPPED_PAUSES,
  UNDER_WAY_SECONDS,
  VERDICT_SECONDS,
} from './doctor/thresholds.ts'
export { uncheckedRouteText } from './doctor/unchecked-route.ts'
export { watchClock } from './doctor/watches/clock-jumps.ts'
export {
  createStallWatch,
  lostToOwnThreadsMs,
  type StallWatch,
  type ThreadTimes,
} from './doctor/watches/event-loop-stalls.ts'
export { HangWatch } from './doctor/watches/hanging-calls.ts'
export {
  createSlowConsumerWatch,
  type Outlet,
  type SlowConsumerWatch,
} from './doctor/watches/slow-consumers.ts'
export {
  ErasedErrors,
  type ErasedWork,
  type ErrorErasure,
  type ErrorSurvey,
  ErrorSurveyor,
  type EvidenceHolder,
} from './errors/erased-errors.ts'
export * from './errors/error-forms.ts'
export { messageOf } from './errors/error-phrases.ts'
export type { RecentErasures } from './errors/recent-erasures.ts'
export { OWN_REASONS, strictErrorText } from './errors/strict-error.ts'
export { EvidenceRefusedError } from './evidence.ts'
export {
  createLog,
  type Log,
  type LogFormat,
  type LogOptions,
  type LogSink,
  type LogSnapshot,
} from './log.ts'
export { type LogFields, logFields, pinoMixin, winstonFormat } from './log-fields.ts'
export { logLevels, parseLogLevel } from './log-levels.ts'
export { LOG_LINES_MAX, type LogLinesQuery, lineMatcher, shortenedLogText } from './log-ring.ts'
export { clusterHealthMap, connectionMetrics, type KnownNode } from './metrics/cluster-health.ts'
export type { ClusterTraffic, CrossCluster } from './metrics/cluster-traffic.ts'
export { EVENT_BYTES_MAX } from './metrics/constants.ts'
export { createCountRates } from './metrics/count-rates.ts'
export type { CrossSystemEvent, EventInput } from './metrics/cross-system-event.ts'
export { EventLog } from './metrics/event-log.ts'
export { FederationLinks } from './metrics/federation-links.ts'
export {
  GaugeHistory,
  type Gauges,
  HOUR_AND_DAY,
  type ScopeHistory,
} from './metrics/gauge-history.ts'
export { HeapGrowth } from './metrics/heap-growth.ts'
export { HeapLevel } from './metrics/heap-level.ts'
export {
  counter,
  counterBy,
  gauge,
  gaugeBy,
  histogramBy,
  info,
  type Metric,
  type MetricReading,
  type MetricSection,
  type MetricValue,
  metricTable,
  type Overflow,
  type Sample,
} from './metrics/metric.ts'
export { systemHealth } from './metrics/overall-health.ts'
export { PerformanceService } from './metrics/performance.ts'
export {
  bottlenecksView,
  clusterPerformanceView,
  performanceSummaryView,
} from './metrics/performance-views.ts'
export type { IntervalUsage, ProcessProbe, ProcessReading } from './metrics/process-probe.ts'
export { SystemReader, type SystemReading, type SystemSource } from './metrics/system-reading.ts'
export {
  UnifiedMonitor,
  type UnifiedMonitorDeps,
  type UnifiedReading,
} from './metrics/unified-monitor.ts'
export { type Verdict, verdictOf, withVerdict } from './metrics/verdict.ts'
export { didYouMean, editDistance, nearestName } from './nearest-name.ts'
export {
  type Deployment,
  DRAINED_LABEL,
  givenName,
  isNodeDrained,
  JUDGE_LABEL,
  labelsOf,
  nodeName,
  reportIn,
} from './node-name.ts'
export { logOncePer, type OncePer } from './once-per.ts'
export { plainError, reasonWords } from './reason-words.ts'
export {
  createRefusalLedger,
  type Refusal,
  type RefusalKind,
  type RefusalLedger,
  type RefusalLedgerOptions,
  type RefusalParticulars,
  remoteCall,
  type WantedFunction,
  wantedSince,
} from './refusals.ts'
export {
  createLogScopes,
  type DiagnosticChannel,
  diagnosticChannels,
  type LogComponent,
  type LogComponents,
  type LogScopes,
} from './scopes.ts'
export * from './tracing/index.ts'
export {
  type Activity,
  jobOfWaitId,
  type OpenWait,
  type WaitFacts,
  type WaitQuestion,
  waitFacts,
  waitIds,
} from './waits/activity.ts'
export {
  type Claimant,
  oldestFirst,
  type RunningCode,
  type WaitReport,
} from './waits/wait-report.ts'
export { WANTED_MAX, type WaitSource } from './waits/wait-sources.ts'
export { AdmissionMeters } from './work/admission-meters.ts'
export {
  ANSWERS,
  addedAnswers,
  addedShapes,
  isNegativeAnswer,
  isShape,
  OTHER_SHAPE,
  SHAPE,
} from './work/answers.ts'
export { noteAnswer, noteFailure, noteShape, noteShapeOfBody } from './work/caller-outcome.ts'
export {
  type CaseSample,
  /** @internal */ CaseSamples,
  type RankedCase,
} from './work/case-samples.ts'
export { groupRows, mergeCells } from './work/cells.ts'
export { explainPauses } from './work/collection-pauses.ts'
export {
  bucketOf,
  bucketStartMs,
  countOf,
  histogramOf,
  mergeDurations,
  quantileMs,
} from './work/durations.ts'
export { OPEN_LABELS, ROW_LABELS } from './work/kind-rows.ts'
export { type LevelReading, OPEN_MS_MIN, type OpenWork, openLevels } from './work/levels.ts'
export { SenderDelay } from './work/loop-waits.ts'
export { measuredError } from './work/measured-error.ts'
export { errorFingerprint, errorKind, errorPattern, NAME_CHARACTERS_MAX } from './work/names.ts'
export type { FailureSource } from './work/noted-failures.ts'
export type { WorkOrigin, WorkOrigins } from './work/origins.ts'
export { type LevelSource, PolledLevels } from './work/polled-levels.ts'
export type { RecentInterval, RecentRows } from './work/recent-rows.ts'
export {
  EXAMPLE_MS_MIN,
  isNamed,
  isSlow,
  matchesFilter,
  outcomeOfSpan,
  SLOW_CALL_MS,
  shownSubject,
} from './work/span-filter.ts'
export { hasDetails, withoutDetails } from './work/span-forms.ts'
export {
  attributeValues,
  idsBelow,
  keptAttributes,
  keptTraceKey,
  type ListedCall,
  type TraceExamples,
} from './work/trace-examples.ts'
export { UsualTimes } from './work/usual-times.ts'
export { WORK_INTERVAL_SECONDS, type WorkFeed } from './work/work-feed.ts'
export type { WorkMeter, WorkSeries } from './work/work-meter.ts'
export { WorkTable } from './work/work-table.ts'
