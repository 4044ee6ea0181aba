/** Runs tools of the debug suite without a command line. */
import { type DebugTool, type Finding, flagsWith } from '../../src/debug/tool.ts'

export const quietly = { say: () => {}, signal: new AbortController().signal }

/**
 * With the defaults for all that is not given, and without the limits that the command line sets.
 */
export function useTool(
  tool: DebugTool,
  flags: Readonly<Record<string, unknown>>,
): Promise<Finding> {
  return tool.run(flagsWith(tool.options, flags), quietly)
}
