/** The definition of the queue system, which declares what it adds to a node. */

import type { SystemDefinition } from '../../cluster/contract/index.ts'
import { LONG_POLLS, QUEUE_OPERATIONS, type QueueOperation } from '../wire/index.ts'
import { eraseActions } from './actions/erase-actions.ts'
import { eventAction } from './actions/event-action.ts'
import { forkAction } from './actions/fork-action.ts'
import { jobActions } from './actions/job-actions.ts'
import { queueActions, queueSubject } from './actions/queue-actions.ts'
import { clusterSubject, tagActions } from './actions/tag-actions.ts'
import { queueDoctor } from './diagnosis/doctor.ts'
import { queueChanges } from './functions/change-records.ts'
import { type QueueSystemSnapshot, queueMetrics } from './serving/metrics.ts'
import type { QueueApi } from './serving/queue-api.ts'

export const queueSystem: SystemDefinition<QueueApi, QueueSystemSnapshot> = {
  name: 'queue',
  settings: 'queue',
  logScopes: {
    queue: {
      component: 'messages of queues: deliveries, retries, dead letters',
      aliases: ['core.message_queue'],
    },
    'queue.manager': {
      component: 'queues made and ended, topics routed to them',
      aliases: ['core.message_queue_manager'],
    },
    'fabric.queue_federation': {
      component: 'queues of other nodes and clusters: sends, acknowledgements, subscriptions',
      aliases: [],
    },
    'fabric.queue': {
      component: 'messages for several clusters, and their votes',
      aliases: ['fabric.queue_delivery'],
    },
  },
  capability: 'queue',
  metrics: queueMetrics,
  functions: Object.fromEntries(
    Object.entries<QueueOperation>(QUEUE_OPERATIONS).map(([fun, { runsWhereItArrives }]) => [
      fun,
      runsWhereItArrives ? 'where_it_arrives' : 'anywhere',
    ]),
  ),
  changes: queueChanges,
  actions: [
    ...queueActions,
    ...jobActions,
    forkAction,
    ...tagActions,
    ...eraseActions,
    eventAction,
  ],
  subjects: { queue: queueSubject, tags: clusterSubject, event: clusterSubject },
  includedRights: {
    queue_declare: ['queue_update'],
    queue_delete: ['queue_purge_preview'],
    queue_list: ['queue_counts'],
    // The list of limits has the ids of runs.
    queue_job_list: ['queue_limit_list', 'queue_run_list'],
    queue_purge: ['queue_purge_preview'],
    queue_resume: ['queue_limit_resume'],
    queue_send: ['queue_prepare_send', 'queue_send_many'],
    queue_receive: [
      'queue_ack',
      'queue_ack_many',
      'queue_cancel_receive',
      'queue_extend',
      'queue_job_admit',
      'queue_job_answer',
      'queue_job_checkpoint',
      'queue_job_close',
      'queue_job_complete',
      'queue_job_complete_many',
      'queue_job_dependencies',
      'queue_job_fail',
      'queue_job_history',
      'queue_job_lend',
      'queue_job_output',
      'queue_job_output_mark',
      'queue_job_output_publish',
      'queue_job_output_store',
      'queue_job_read',
      'queue_job_restart',
      'queue_job_settle_failure',
      'queue_job_status',
      'queue_job_step',
      'queue_job_suspend',
      'queue_job_take_failure',
      'queue_job_unwound',
      'queue_limit',
      'queue_nack',
      'queue_note_work',
      'queue_progress',
      'queue_triggers',
    ],
    queue_job_details: ['queue_job_export'],
    queue_job_status: ['queue_job_output'],
    queue_job_signal: ['queue_job_prepare_signal'],
    queue_job_start_or_signal: ['queue_job_prepare_start'],
    queue_job_submit: ['queue_job_output', 'queue_job_status', 'queue_job_submit_many'],
  },
  whereNone:
    'declare a queue first (in a program: declareQueue), or start a node with --enable-queue',
  waitingFunctions: LONG_POLLS,
  explains: [
    {
      kind: 'queue',
      subject: 'queue',
      summary:
        'Which nodes have a queue, whom they served, where a message would go, and why messages were given up.',
    },
    {
      kind: 'dispatch',
      subject: 'message id',
      summary:
        'Which clusters agreed to a message for several of them, which have it, and why not the others.',
    },
  ],
  doctor: queueDoctor,

  // The system is loaded even on a node without queues, which forwards the messages of other nodes.
  async load(settings) {
    const { loadOwnQueues, RunningQueues } = await import('./running-queues.ts')
    if (settings?.enableDefaultQueue !== false) await loadOwnQueues(settings)
    // The simulator gives no settings, and cannot load code later.
    if (settings === undefined)
      await (await import('./remote/on-demand-sends.ts')).loadClusterSends()
    return (host) => new RunningQueues(host)
  },
}
