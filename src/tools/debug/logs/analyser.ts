/**
 * An analyser receives the diagnostic lines of a log one by one, and keeps only what its report
 * needs.
 */
import type { Finding } from '../tool.ts'
import { type DiagnosticLine, parseDiagnosticLine } from './diagnostic-line.ts'
import { eachLine } from './each-line.ts'

export interface Analyser<Report> {
  add(line: DiagnosticLine): void
  report(): Report
}

/**
 * Feeds the diagnostic lines of a log file to an analyser and returns its report.
 *
 * @throws {CannotJudgeError} If the log cannot be read.
 */
export async function analysed<Report extends object>(
  file: string,
  analyser: Analyser<Report>,
  linesOf: (report: Report) => readonly string[],
): Promise<Finding> {
  await eachLine(file, (text) => {
    const line = parseDiagnosticLine(text)
    if (line !== undefined) analyser.add(line)
  })
  const report = analyser.report()
  return { exitCode: 0, report: { log: file, ...report }, lines: linesOf(report) }
}
