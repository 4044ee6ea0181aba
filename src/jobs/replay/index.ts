/**
 * Runs the function of a workflow on the history of a run, without any effect, and says where the
 * code leaves that history. It uses the real engine, with a queue that only reads an export.
 *
 * Start reading at replay-run.ts. A rehearsal (rehearsal.ts) is one call of the function, and
 * thrown-findings.ts and step-findings.ts judge what the rehearsals have shown. deploy-check.ts
 * does that for many runs.
 */
export { lineIn } from './code-lines.ts'
export { checkDeploy, type DeployCheck, type FindingGroup } from './deploy-check.ts'
export { RunExportError } from './errors.ts'
export { readExport } from './export-file.ts'
export { type ReplayDifference, type ReplayReport, replayReport } from './report.ts'
export { exportRun, exportText, type RunExport, type RunSource } from './run-export.ts'
export { type NodeOptions, WorkflowCode } from './workflow-code.ts'
