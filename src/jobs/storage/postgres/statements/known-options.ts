/**
 * A node deletes by the options of its last poll, and a frozen node may have polled long ago. Each
 * such statement therefore does nothing if the options have changed. The next round has the new
 * ones.
 */

export interface KnownOptions {
  /** The stored text of the options that the limits come from, or undefined if none decide. */
  readonly options?: string | undefined
}

export const HAS_KNOWN_OPTIONS = `(@options::text IS NULL
      OR @options = (SELECT config FROM mpreg.queue WHERE number = @queue))`
