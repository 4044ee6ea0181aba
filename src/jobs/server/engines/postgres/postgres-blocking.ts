import { ERASED_REFUSAL } from '../../../wire/index.ts'
import type { BlockAnswer } from '../../front/jobs/job-store.ts'

/** Turns the error with which the database refuses an erased job into an answer. */
export async function unlessErased(blocking: Promise<boolean>): Promise<BlockAnswer> {
  try {
    return { isNew: await blocking }
  } catch (error) {
    if (!String(error).includes(ERASED_REFUSAL)) throw error
    return { isNew: false, problem: ERASED_REFUSAL }
  }
}
