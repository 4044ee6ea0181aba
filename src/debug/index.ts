/**
 * debug: the tools that prove a fault, and its repair. They read logs (logs/), run tests under
 * evidence (suite/), and watch fabrics that they start themselves (fabric/). Start at tools.ts, the
 * table of them; tool.ts says what a tool is.
 */

export { reportText, writeReport } from './report.ts'
export { processTable } from './suite/process-table.ts'
export { CannotJudgeError, type DebugTool, type Finding, type ToolOption } from './tool.ts'
export { debugTools, type ToolEntry } from './tools.ts'
