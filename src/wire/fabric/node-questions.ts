/**
 * Functions by which nodes ask each other about themselves. People have the management API, which
 * has roles of its own.
 */

export const REPORT_FUNCTION = 'node_report'
export const PROBLEMS_FUNCTION = 'node_problems'

/** They are none of the work that a node is measured by, and no listing has them. */
export const NODE_QUESTIONS: ReadonlySet<string> = new Set([REPORT_FUNCTION, PROBLEMS_FUNCTION])
