/** Describes the calls that change a queue, for the audit log. Sends are not recorded. */

import type { ChangesOf, PeoplesChange } from '../../../cluster/contract/index.ts'
import { shellCommand, subjects } from '../../../core/telemetry/index.ts'
import { RawJson, workflowOfQueue } from '../../../core/wire/index.ts'
import {
  type ForkAnswer,
  QUEUE_OPERATIONS,
  type QueueDeclared,
  type QueueOperation,
  type QueueOperationName,
} from '../../wire/index.ts'
import { changesText } from '../registry/option-changes.ts'

/** The fields of a call's result that the audit log needs. */
type Answer = Partial<QueueDeclared & ForkAnswer> & {
  readonly unchanged?: true
  readonly changed?: boolean
}

/** Replicas declare their queues at every start, so only a real change of options is recorded. */
const ofOptions: Pick<PeoplesChange, 'doneIn' | 'isPending'> = {
  isPending(answer) {
    const { is_recorded: isRecorded, status } = read(answer)
    return isRecorded === true || (status !== 'created' && status !== 'updated')
  },
  doneIn(answer) {
    const { changes = {}, status } = read(answer)
    return status === 'created' ? 'created' : `updated (${changesText(changes)})`
  },
}

function changeOf(fun: QueueOperationName, done: string): ChangesOf {
  const { input, undoneBy }: QueueOperation = QUEUE_OPERATIONS[fun]
  const names = Object.keys(input)
  return (args, clusterId) => {
    const [queue, cluster, isLocal] = ['queue_name', 'target_cluster', 'local_only'].map(
      (name) => args[names.indexOf(name)],
    ) as [string, string | null, boolean]
    // The node that passed the call on records it.
    if (isLocal) return undefined
    return {
      what: `queue ${queue}`,
      done,
      subject: subjects.queue(cluster ?? clusterId, queue),
      ...(undoneBy !== undefined && {
        undo: shellCommand(`mpreg queue ${undoneBy}`, queue),
        action: { name: fun.slice('queue_'.length), undoneBy },
      }),
      ...('config' in input && ofOptions),
      nodeIn: (answer) => read(answer).node_id ?? undefined,
      isUnchanged: (answer) => read(answer).unchanged === true,
    }
  }
}

/** A result from another node may still be unparsed JSON. */
function read(answer: unknown): Answer {
  return ((answer instanceof RawJson ? answer.parse() : answer) ?? {}) as Answer
}

/** @param undoneBy The command of `mpreg workflow` that undoes the change. */
function scheduleChange(done: string, undoneBy?: string): ChangesOf {
  return (args) => {
    const [queue, schedule] = args as [string, string]
    const workflow = workflowOfQueue(queue)
    // The last argument is `local_only`.
    if (args.at(-1) === true) return undefined
    return {
      what: `schedule ${schedule} of queue ${queue}`,
      done,
      ...(undoneBy &&
        workflow &&
        !/^-/.test(workflow) &&
        !/^-/.test(schedule) && {
          undo: shellCommand(`mpreg workflow ${undoneBy}`, workflow, [schedule]),
        }),
      isUnchanged: (answer) => read(answer).changed === false || read(answer).is_new === false,
    }
  }
}

const forkChange: ChangesOf = ([queue, id, step, , , , , isDryRun, isLocal, replaces]) =>
  isDryRun || isLocal
    ? undefined
    : {
        what: `run ${id} of queue ${queue}`,
        done: `forked at step '${step}'`,
        doneIn: (answer) =>
          `forked at step '${step}' ${replaces ? 'in its own place' : `as run ${read(answer).job_id}`}`,
        isUnchanged: (answer) => read(answer).is_new === false,
      }

export const queueChanges: Readonly<Record<string, ChangesOf>> = {
  ...Object.fromEntries(
    Object.entries<QueueOperation>(QUEUE_OPERATIONS).flatMap(([fun, { done }]) =>
      done === undefined ? [] : [[fun, changeOf(fun as QueueOperationName, done)]],
    ),
  ),
  queue_job_fork: forkChange,
  queue_schedule_pause: scheduleChange('paused', 'resume'),
  queue_schedule_resume: scheduleChange('resumed', 'pause'),
  queue_schedule_trigger: scheduleChange('triggered'),
  queue_schedule_backfill: scheduleChange('backfilled'),
  queue_limit_resume: ([name, , isLocal]) =>
    isLocal
      ? undefined
      : {
          what: `limit ${name}`,
          done: 'resumed',
          isUnchanged: (answer) => read(answer).unchanged === true,
        },
  queue_trust_cluster: ([cluster]) => ({
    what: `cluster ${cluster}`,
    done: 'trusted again with votes on messages',
  }),
}
