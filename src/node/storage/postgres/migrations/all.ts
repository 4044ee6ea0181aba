import { LAST_MIGRATION } from '../../../../core/storage/postgres/schema-version.ts'
import { FUNCTIONS } from '../functions/all.ts'
import { queues } from './001-queues.ts'
import { orderKeysAndSchedules } from './002-order-keys-and-schedules.ts'
import { longKeys } from './003-long-keys.ts'
import { fairQueuesAndTransactions } from './004-fair-queues-and-transactions.ts'
import { jobs } from './005-jobs.ts'
import { replicaIdentity } from './006-replica-identity.ts'
import { autovacuum } from './007-autovacuum.ts'
import { replicas } from './010-replicas.ts'
import { coordination } from './011-coordination.ts'
import { jobHistory } from './020-job-history.ts'
import { queueChanges } from './030-queue-changes.ts'
import { jobSteps } from './040-job-steps.ts'
import { jobRestarts } from './041-job-restarts.ts'
import { cheaperTriggerCondition } from './050-cheaper-trigger-condition.ts'
import { announcedWaiters } from './051-announced-waiters.ts'
import { sendsWithoutNotification } from './060-sends-without-notification.ts'
import { plannerHint } from './061-planner-hint.ts'
import { epochs } from './070-epochs.ts'
import { copiedQueues } from './071-copied-queues.ts'
import { markedFetches } from './072-marked-fetches.ts'
import { jobWaits } from './080-job-waits.ts'
import { runSlots } from './090-run-slots.ts'
import { signalsInTransactions } from './100-signals-in-transactions.ts'
import { jobLifeCycle } from './110-job-life-cycle.ts'
import { pausedSchedules } from './112-paused-schedules.ts'
import { runDeadlines } from './113-run-deadlines.ts'
import { partialStateIndex } from './114-partial-state-index.ts'
import { slotAncestors } from './117-slot-ancestors.ts'
import { deliveryTimes } from './119-delivery-times.ts'
import { messageColumns } from './121-message-columns.ts'
import { tags } from './122-tags.ts'
import { parkedMessages } from './131-parked-messages.ts'
import { withoutOlderWriters } from './142-without-older-writers.ts'
import type { Migration } from './migration.ts'

/**
 * Defines all functions and triggers, and comes last. To change one after a release, give this
 * migration a higher number. Keep its former number in the list as a migration without SQL, or a
 * node of that release would apply its own bodies to a newer database.
 */
const functions: Migration = {
  number: LAST_MIGRATION,
  name: 'functions',
  locks: {
    message: 'ACCESS EXCLUSIVE',
    job: 'ACCESS EXCLUSIVE',
    key_change: 'ACCESS EXCLUSIVE',
    queue: 'ACCESS EXCLUSIVE',
    schedule: 'ACCESS EXCLUSIVE',
  },
  sql: FUNCTIONS,
}

/** Every migration, in the order of their numbers. The numbers may have gaps. */
export const MIGRATIONS: readonly Migration[] = [
  queues,
  orderKeysAndSchedules,
  longKeys,
  fairQueuesAndTransactions,
  jobs,
  replicaIdentity,
  autovacuum,
  replicas,
  coordination,
  jobHistory,
  queueChanges,
  jobSteps,
  jobRestarts,
  cheaperTriggerCondition,
  announcedWaiters,
  sendsWithoutNotification,
  plannerHint,
  epochs,
  copiedQueues,
  markedFetches,
  jobWaits,
  runSlots,
  signalsInTransactions,
  jobLifeCycle,
  pausedSchedules,
  runDeadlines,
  partialStateIndex,
  { number: 115, name: 'functions', locks: {}, sql: '' },
  slotAncestors,
  { number: 118, name: 'functions', locks: {}, sql: '' },
  deliveryTimes,
  { number: 120, name: 'functions', locks: {}, sql: '' },
  messageColumns,
  tags,
  { number: 130, name: 'functions', locks: {}, sql: '' },
  parkedMessages,
  { number: 141, name: 'functions', locks: {}, sql: '' },
  withoutOlderWriters,
  functions,
]
