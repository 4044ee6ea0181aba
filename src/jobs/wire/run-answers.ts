/**
 * Requests to runs. A request is stored as a signal. Its outcome is a field of one of the run's
 * records, which the node copies to a part of the job in the same write. That part outlives the
 * records, which `continueAsNew` deletes. Compare the updates of Temporal.
 */
import { JOB_RELAY_PREFIX } from './job-steps.ts'

/** The name of a request follows it. */
export const REQUEST_SIGNAL_PREFIX = `${JOB_RELAY_PREFIX}request `

export const REQUEST_NAME_CHARACTERS_MAX = 100

/** The value of a request's signal. */
export interface RequestSignal {
  /** It is made of the name and the id of the request. */
  readonly key: string
  readonly input: unknown
}

/** The answer of `queue_job_request`. */
export type RequestReport =
  | { readonly outcome: 'answered'; readonly result?: unknown }
  | { readonly outcome: 'refused' | 'failed' | 'unanswered' | 'unknown'; readonly reason: string }
  /** The caller asks again. `unsent`: the run is about to end, and has not taken the request. */
  | { readonly outcome: 'pending' | 'unsent' }
