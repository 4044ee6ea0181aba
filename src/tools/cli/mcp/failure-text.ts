/** Turns a failure into the result of a tool, which tells the agent what to do next. */
import { maskCredentials } from '../../../core/base/index.ts'
import { AnswerFailure } from '../monitoring/answers.ts'
import { MonitorTimeoutError } from '../monitoring/client.ts'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { dataText } from './data-text.ts'

/** A failure whose message is advice for the agent. Text from a node belongs in its `cause`. */
export class ToolFailure extends Error {
  readonly code = 'tool_failure'
}

const REASON_CHARACTERS_MAX = 2_000

const ADVICE_BY_STATUS: Readonly<Record<number, string>> = {
  400: 'The node refused the arguments. Correct them, and call again.',
  401: 'The node does not accept the token. Ask the user to give mpreg mcp a valid one, with --token-file or MPREG_MONITORING_TOKEN.',
  403: 'The token of mpreg mcp lacks the right to do this. Go on without it, or ask the user for a token with a higher role.',
  404: 'The node does not know this name or id. The tools problems, work, jobs and trace list the current ones when you call them without arguments.',
  429: 'The node limits the rate of requests. Wait a minute, and call again.',
}

export function failureText(error: unknown): string {
  const reason = error instanceof ToolFailure ? error.cause : error
  if (reason === undefined) return adviceOn(error)
  const message = maskCredentials(reason instanceof Error ? reason.message : String(reason))
  const data = {
    error: message.replace(/^Error: /, '').slice(0, REASON_CHARACTERS_MAX),
    ...(message.length > REASON_CHARACTERS_MAX && { is_cut: true }),
  }
  return `${adviceOn(error)}\n${dataText(data)}`
}

function adviceOn(error: unknown): string {
  if (error instanceof ToolFailure) return error.message
  if (error instanceof AnswerFailure)
    return ADVICE_BY_STATUS[error.status] ?? 'The node could not do this, for the reason below.'
  if (error instanceof MonitorTimeoutError)
    return 'The node did not answer in time. Call again, or ask the user to name another node.'
  if (error instanceof CommandFailure || error instanceof UsageError)
    return 'No node could be asked. Ask the user to check that the application runs, and that mpreg mcp is started with its MPREG_URL and a token. search_manual works without a node.'
  return 'The tool failed unexpectedly. Check the arguments, or use the mpreg command instead.'
}
