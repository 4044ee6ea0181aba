/** The operation that forks a run, and what it says about the fork. */
import {
  local_only,
  nullable,
  optional,
  output,
  type QueueOperation,
  queue_name,
  required,
} from './queue-parameters.ts'

/** What a fork takes over from the original run, and what it does again. */
export interface ForkPlan {
  /** The number of steps whose outcomes are copied. */
  readonly copiedSteps: number
  /**
   * The effects of the original that are not copied, at most 100. If the fork comes to them, they
   * happen again, with new idempotency keys.
   */
  readonly repeats: readonly {
    readonly step: string
    readonly kind: 'step' | 'call' | 'job' | 'child'
  }[]
  /** The number of all such effects. */
  readonly repeatCount: number
  /** What to consider before forking, at most one sentence for each code. */
  readonly warnings: readonly {
    readonly code: 'original_open' | 'cleaned_up' | 'chosen_ids' | 'signals_left'
    readonly message: string
  }[]
  /** Says who goes on addressing the original, if that is open or has a parent. */
  readonly notTold?: string | undefined
  /** With `replace`, the steps of the original whose open jobs and children are cancelled. */
  readonly cancels?: readonly string[] | undefined
}

export interface ForkAnswer {
  readonly job_id: string
  /** It is false for a dry run, and if the fork existed before. */
  readonly is_new: boolean
  /** It is null if the fork existed before. */
  readonly plan: ForkPlan | null
}

export const FORK_OPERATIONS = {
  queue_job_fork: {
    summary: 'Starts a new run with a copy of the steps that a run had ended before a given step.',
    input: {
      queue_name,
      job_id: required<string>('str', 'id of the original run'),
      step: required<string>('str', 'name of the first step that runs again'),
      fork_id: nullable<string>('str', 'id of the new run; default: a new id'),
      copy_signals: optional<boolean>('bool', 'also the signals that no copied step took', false),
      timeout_ms: nullable<number>('float', 'the new run is cancelled after this time'),
      headers: nullable<object>('dict', 'the headers of the new run'),
      dry_run: optional<boolean>('bool', 'store nothing, and only return the plan', false),
      local_only,
      replace: optional<boolean>(
        'bool',
        'the fork takes the id and the place of the original',
        false,
      ),
    },
    output: output<ForkAnswer>(),
  },
} as const satisfies Readonly<Record<string, QueueOperation>>
