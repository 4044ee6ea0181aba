/** Why the code of a worker must not continue a run. */
export interface Misfit {
  readonly change: string
  /** Why the code does not fit, in words that follow "because". */
  readonly reason: string
  /**
   * A `doubt` holds up the run only for a while. So does `blind`, for which no other answer of
   * `patched` could be checked either. With `reading`, it is only the execution's reading of the
   * open answers that does not fit.
   */
  readonly kind: 'certain' | 'doubt' | 'blind' | 'reading'
}
