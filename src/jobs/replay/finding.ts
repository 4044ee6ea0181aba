/** What a replay has found, and how the other runs of its workflow can change the verdict. */

/** A place where the code leaves the history of a run. */
export interface ReplayDifference {
  /**
   * - `throws`: the run would fail.
   * - `repeats`: it would run a new step in the place of a stored one, as after a rename.
   * - `skips-cleanup`: it would not run a step of its cleanup.
   * - `stalls`: it would wait for something that does not come.
   * - `misreads`: it would read a field that a stored result lacks. This is only ever a warning.
   */
  readonly kind: 'throws' | 'repeats' | 'skips-cleanup' | 'stalls' | 'misreads'
  /** The stored step that is concerned, if there is one. */
  readonly step: string | undefined
  /** What would happen, and why. */
  readonly message: string
  readonly remedy: string
  /** The place in the code, such as `src/order.ts:14`, if it is known. */
  readonly line: string | undefined
}

export interface Finding extends ReplayDifference {
  /** It is false if the finding rests on an assumed outcome, or if the harm may be intended. */
  readonly isCertain: boolean
  /** A sentence that says why it is not certain. */
  readonly doubt?: string | undefined
  /** Whether the error is one that correct code could throw on purpose. */
  readonly mayBeIntended?: boolean
  /** Whether a new step has the fingerprint of the stored one that it replaces. */
  readonly isSameWork?: boolean
  /** It tells findings of one kind apart, without the names and values of one run. */
  readonly subject: string
  /** The finding is void if one run has stored all these steps. They then differ in their work. */
  readonly unlessTogether?: readonly string[]
  /** The finding is void if a finished run has failed with this message, which is then not new. */
  readonly unlessFailedWith?: string
  /** The finding is only a warning if the code has completed a run that has all these steps. */
  readonly unlessPassed?: readonly string[]
  /** The finding is only a warning if a run has stored these steps, and has then failed so. */
  readonly unlessFailedAfter?: { readonly message: string; readonly steps: readonly string[] }
  /** The check only warns if the findings of all runs in the group have this flag. */
  readonly needsAnotherRun?: boolean
  /** The finding is certain if some run has stored this step. It is then not new. */
  readonly ifStored?: string
}
