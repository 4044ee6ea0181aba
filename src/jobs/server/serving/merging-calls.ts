/**
 * Handles calls for a queue whose messages are being moved, so that several nodes may each have a
 * part of it.
 */

import { RawJson } from '../../../core/wire/index.ts'
import type { QueueOperationName } from '../../wire/index.ts'

/** The functions that refer to a message in flight. */
export const SETTLING: ReadonlySet<string> = new Set([
  'queue_ack',
  'queue_ack_many',
  'queue_extend',
  'queue_job_answer',
  'queue_job_checkpoint',
  'queue_job_close',
  'queue_job_complete',
  'queue_job_complete_many',
  'queue_job_fail',
  'queue_job_output_mark',
  'queue_job_output_store',
  'queue_job_read',
  'queue_job_restart',
  'queue_job_step',
  'queue_job_suspend',
  'queue_job_unwound',
  'queue_nack',
  'queue_progress',
] satisfies QueueOperationName[])

type Kwargs = Readonly<Record<string, unknown>>

/**
 * Repeats a call on other nodes until every message has been found.
 * @param first The result of the call on this node.
 */
export async function settleAnywhere(
  first: unknown,
  kwargs: Kwargs,
  nodes: readonly string[],
  ask: (node: string, kwargs: Kwargs) => Promise<unknown>,
): Promise<unknown> {
  let answer = await first
  let left = remainingKwargs(answer, kwargs)
  for (const node of nodes) {
    if (left === undefined) break
    const next = await ask(node, left)
    answer = next instanceof RawJson ? next.parse() : next
    left = remainingKwargs(answer, left)
  }
  return answer
}

/** Returns the arguments for the next node, or undefined if every message has been found. */
function remainingKwargs(answer: unknown, kwargs: Kwargs): Kwargs | undefined {
  const { not_acknowledged: late, ...single } = answer as { not_acknowledged?: readonly string[] }
  if (late === undefined) return isMissed(single) ? kwargs : undefined
  if (late.length === 0) return undefined
  const messages = kwargs.messages as readonly (readonly [string, number])[]
  return { ...kwargs, messages: messages.filter(([id]) => late.includes(id)) }
}

/** Returns whether an answer says that the message is not in flight on that node. */
function isMissed(answer: Kwargs): boolean {
  if ('is_held' in answer) return answer.is_held === false
  return answer.outcome === 'lost' || Object.values(answer).includes(false)
}
