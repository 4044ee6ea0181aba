/** Constants for the planner, each with its reason. */

/**
 * The maximum number of path-vector routes examined for one plan. The table keeps four for each
 * destination.
 */
export const PATHS_TRIED_MAX = 4
/** The hop limit for a search whose only purpose is to explain why a path is not used. */
export const UNLIMITED_HOPS = 50
