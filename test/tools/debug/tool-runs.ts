/** Runs the debug tools directly, without a command line. */
import { type DebugTool, type Finding, flagsWith } from '../../../src/tools/debug/tool.ts'

export const quietly = { say: () => {}, signal: new AbortController().signal }

/**
 * Runs a tool with defaults for all omitted flags, and without the limits that the command line
 * imposes.
 */
export function useTool(
  tool: DebugTool,
  flags: Readonly<Record<string, unknown>>,
): Promise<Finding> {
  return tool.run(flagsWith(tool.options, flags), quietly)
}
