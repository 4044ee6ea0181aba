/**
 * The debug module contains tools that demonstrate a fault and verify its fix. They analyse logs
 * (logs/), run tests while collecting evidence (suite/), and observe fabrics that they start
 * themselves (fabric/). Start reading at tools.ts, which lists the tools. tool.ts defines what a
 * tool is.
 */

export { reportText, writeReport } from './report.ts'
export { processTable } from './suite/process-table.ts'
export {
  CannotJudgeError,
  type DebugTool,
  type Finding,
  nameOnLine,
  type ToolOption,
} from './tool.ts'
export { debugTools, type ToolEntry } from './tools.ts'
