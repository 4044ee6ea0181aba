/**
 * Formats an RPC error from a node: its code, message and details, and why no function matched the
 * call.
 */
import type { RpcError } from '../../../client.ts'
import { indentJson, jsonLine } from './json-output.ts'
import { indentedLines } from './lines.ts'

/** Returns the lines to print for an RPC error. */
export function rpcFailureLines(error: RpcError): string[] {
  const { code, details, explanation, message } = error.toObject()
  // Avoid printing the message twice. The details of "Command not found" repeat it, followed by the
  // command name.
  const isSaidTwice = typeof details === 'string' && details.startsWith(`${message}: `)
  const lines = isSaidTwice ? [] : [`Error ${code}: ${message}`]
  if (typeof details === 'string')
    lines.push(...indentedLines(isSaidTwice ? `Error ${code}: ${details}` : details))
  else if (details !== null && details !== undefined)
    lines.push(...indentJson(jsonLine(details)).split('\n'))
  return [...lines, ...explanationLines(explanation).map((line) => `  ${line}`)]
}

/**
 * The fields of an explanation that are printed. It comes from another node, so any field may be
 * missing.
 */
interface Explanation {
  readonly summary?: string
  readonly candidates?: readonly {
    function_id?: string
    version?: string
    node_id?: string
    reasons?: readonly string[]
  }[]
}

/** Returns one line per candidate, or the summary if there are no candidates. */
export function explanationLines(explanation: unknown): string[] {
  if (typeof explanation !== 'object' || explanation === null) return []
  const { candidates = [], summary } = explanation as Explanation
  if (candidates.length === 0) return summary === undefined ? [] : [summary]
  return candidates.map(
    (c) => `${c.function_id} ${c.version} on ${c.node_id}: ${c.reasons?.join('; ') ?? ''}`,
  )
}
