/**
 * The functions that nodes call to query each other's state. Operators use the management API
 * instead, which has its own roles.
 */

export const REPORT_FUNCTION = 'node_report'
export const PROBLEMS_FUNCTION = 'node_problems'

/**
 * Calls to these functions are excluded from a node's workload metrics, and the functions appear in
 * no listing.
 */
export const NODE_QUESTIONS: ReadonlySet<string> = new Set([REPORT_FUNCTION, PROBLEMS_FUNCTION])
