/**
 * What people change of queues, for the record of who changed what. Creating and sending is the
 * work of programs.
 */
import { memberAt } from '../../../base/index.ts'
import { shellCommand, subjects } from '../../../telemetry/index.ts'
import { RawJson } from '../../../wire/index.ts'
import type { ChangesOf, PeoplesChange } from '../../contract/index.ts'
import type { QUEUE_FUNCTIONS } from './function-parts.ts'

/**
 * @param undo a command that takes the name of the queue.
 * @param action the equal one for operators
 */
function changed(done: string, undo?: string, action?: PeoplesChange['action']): ChangesOf {
  return (args, clusterId) => {
    const [queue] = args as readonly [string]
    const [cluster, isLocal] = args.slice(-2) as [string | null, boolean]
    // A node passes it on, and has recorded it.
    if (isLocal) return undefined
    return {
      what: `queue ${queue}`,
      done,
      subject: subjects.queue(cluster ?? clusterId, queue),
      ...(undo !== undefined && { undo: shellCommand(undo, queue) }),
      ...(action !== undefined && { action }),
      nodeIn,
      isUnchanged: (answer) => memberIn(answer, 'unchanged') === true,
    }
  }
}

/** Another node may have done it, and its answer may still be text. */
function nodeIn(answer: unknown): string | undefined {
  const id = memberIn(answer, 'node_id')
  return typeof id === 'string' ? id : undefined
}

function memberIn(answer: unknown, name: string): unknown {
  return memberAt(answer instanceof RawJson ? answer.parse() : answer, name)
}

export const queueChanges = {
  queue_delete: changed('deleted'),
  queue_merge: changed('merged with those of its name at other nodes'),
  queue_pause: changed('paused', 'mpreg queue resume', { name: 'pause', undoneBy: 'resume' }),
  queue_purge: changed('emptied'),
  queue_redrive: changed('given its dead letters again'),
  queue_resume: changed('resumed', 'mpreg queue pause', { name: 'resume', undoneBy: 'pause' }),
  queue_trust_cluster: ([cluster]) => ({
    what: `cluster ${cluster}`,
    done: 'trusted again with votes on messages',
  }),
} satisfies Partial<Record<keyof typeof QUEUE_FUNCTIONS, ChangesOf>>
