/**
 * What a new job needs, because the database refuses erased jobs and the children of erased runs.
 */
import { storableText } from '../../../../core/storage/index.ts'
import {
  ERASED_REFUSAL,
  JOB_WAITER_HEADER,
  LATE_FORK_REFUSAL,
  type QueueSendOptions,
} from '../../../wire/index.ts'
import type { BlockAnswer } from '../../front/jobs/job-store.ts'

/** Returns the value of the column `parent`. */
export function parentOf({ headers }: QueueSendOptions): string | undefined {
  const waiter = headers?.[JOB_WAITER_HEADER]
  return waiter ? storableText(waiter.toWellFormed()) : undefined
}

/** Turns the error with which the database refuses an erased job into an answer. */
export async function unlessErased(blocking: Promise<boolean>): Promise<BlockAnswer> {
  try {
    return { isNew: await blocking }
  } catch (error) {
    const problem = [ERASED_REFUSAL, LATE_FORK_REFUSAL].find((text) => String(error).includes(text))
    if (problem === undefined) throw error
    return { isNew: false, problem }
  }
}
