/** What the statements about jobs have in common with the triggers of migration 5. */

/** How the stored text of a job begins. For JSON it equals the `[` of other messages. */
export const JOB_BODY_START = '[ '

/** What a job no longer needs once it is not blocked. */
export const UNBLOCKED = "message = NULL, after = NULL, results = '{}'"
