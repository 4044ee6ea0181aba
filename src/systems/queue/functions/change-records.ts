/** Describes the calls that change a queue, for the audit log. Sends are not recorded. */
import { shellCommand, subjects } from '../../../telemetry/index.ts'
import {
  QUEUE_OPERATIONS,
  type QueueDeclared,
  type QueueOperation,
  type QueueOperationName,
  RawJson,
} from '../../../wire/index.ts'
import type { ChangesOf, PeoplesChange } from '../../contract/index.ts'
import { changesText } from '../registry/option-changes.ts'

/** The fields of a call's result that the audit log needs. */
type Answer = Partial<QueueDeclared> & { readonly unchanged?: true }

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

export const queueChanges: Readonly<Record<string, ChangesOf>> = {
  ...Object.fromEntries(
    Object.entries<QueueOperation>(QUEUE_OPERATIONS).flatMap(([fun, { done }]) =>
      done === undefined ? [] : [[fun, changeOf(fun as QueueOperationName, done)]],
    ),
  ),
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
