/** Summarises the failures in the log of a test run in a few lines. */

import { writeReport } from '../report.ts'
import { defineTool } from '../tool.ts'
import { readRunnerLog } from './runner-log.ts'

const SIGNATURES = [
  'auto_discovery_timeout',
  'leader_election_timeout',
  'unhandled_rejection',
  'transport_connection_error',
  'assertion_error',
] as const

export const logDigest = defineTool({
  options: {
    log: { kind: 'text', value: 'file', help: 'output of Vitest or pytest', isRequired: true },
    jsonOut: { kind: 'text', value: 'file', help: 'also write the report to this file' },
  },
  async run({ jsonOut, log }) {
    const found = await readRunnerLog(log, { signatures: SIGNATURES })
    const { errors, failures, summary_line, total_lines } = found
    const hits = found.pattern_hits.map(({ count, label }) => ({
      label: label === 'leader_election_timeout' ? 'raft_no_leader' : label,
      count,
    }))
    const report = {
      log_path: log,
      total_lines,
      failed_count: failures.length,
      error_count: errors.length,
      failures,
      errors,
      summary_line,
      pattern_hits: hits,
    }
    if (jsonOut !== undefined) writeReport(jsonOut, report)
    return {
      exitCode: 0,
      report,
      lines: [
        `log_path=${log}`,
        `total_lines=${total_lines}`,
        'pattern_hits:',
        ...hits.map(({ count, label }) => `  ${label}=${count}`),
        'failures:',
        ...failures.map(({ detail, nodeid }) => `  ${nodeid} :: ${detail}`),
        'errors:',
        ...errors.map(({ detail, nodeid }) => `  ${nodeid} :: ${detail}`),
        `failed_count=${failures.length}`,
        `error_count=${errors.length}`,
        `summary_line=${summary_line ?? 'none'}`,
      ],
    }
  },
})
