/**
 * The present definition of every function and trigger of the schema. The released migrations still
 * contain earlier bodies, which these replace in the same transaction.
 *
 * During a rolling upgrade, the nodes of the last release keep calling the functions that they
 * know, so those keep their parameters and their results. Give no new function the row type of a
 * table in its signature, because an earlier dump with `--clean` could then not drop that table.
 */

import { ERASURE_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/erasure.ts'
import { JOB_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/jobs.ts'
import { KEPT_RUN_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/kept-runs.ts'
import { MESSAGE_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/messages.ts'
import { ORDER_KEY_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/order-keys.ts'
import { REQUIRED_ENCRYPTION_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/required-encryption.ts'
import { SCHEDULE_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/schedules.ts'
import { SIGNAL_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/signals.ts'
import { SLOT_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/slots.ts'
import { STEP_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/steps.ts'
import { TAG_FUNCTIONS } from '../../../../jobs/storage/postgres/functions/tags.ts'
import { COORDINATION_FUNCTIONS } from './coordination.ts'
import { EPOCH_FUNCTIONS } from './epochs.ts'

export const FUNCTIONS: string = [
  MESSAGE_FUNCTIONS,
  ORDER_KEY_FUNCTIONS,
  JOB_FUNCTIONS,
  STEP_FUNCTIONS,
  SIGNAL_FUNCTIONS,
  KEPT_RUN_FUNCTIONS,
  SLOT_FUNCTIONS,
  TAG_FUNCTIONS,
  ERASURE_FUNCTIONS,
  REQUIRED_ENCRYPTION_FUNCTIONS,
  SCHEDULE_FUNCTIONS,
  COORDINATION_FUNCTIONS,
  EPOCH_FUNCTIONS,
].join('')
