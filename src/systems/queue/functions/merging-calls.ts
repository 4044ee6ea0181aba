/** Calls for a queue whose messages are being moved: several nodes may have a part of it. */
import { RawJson } from '../../../wire/index.ts'
import type { QUEUE_FUNCTIONS } from './function-parts.ts'

/** Functions about a message that a consumer has. */
export const SETTLING: ReadonlySet<string> = new Set([
  'queue_ack',
  'queue_ack_many',
  'queue_extend',
  'queue_job_complete',
  'queue_job_complete_many',
  'queue_nack',
  'queue_progress',
] satisfies (keyof typeof QUEUE_FUNCTIONS)[])

type Kwargs = Readonly<Record<string, unknown>>

/**
 * Asks other nodes, too, until each message was found.
 * @param first what this node has answered
 */
export async function settleAnywhere(
  first: unknown,
  kwargs: Kwargs,
  nodes: readonly string[],
  ask: (node: string, kwargs: Kwargs) => Promise<unknown>,
): Promise<unknown> {
  let answer = await first
  let left = leftOf(answer, kwargs)
  for (const node of nodes) {
    if (left === undefined) break
    const next = await ask(node, left)
    answer = next instanceof RawJson ? next.parse() : next
    left = leftOf(answer, left)
  }
  return answer
}

/** What another node is to be asked; undefined: nothing. */
function leftOf(answer: unknown, kwargs: Kwargs): Kwargs | undefined {
  const { not_acknowledged: late, ...single } = answer as { not_acknowledged?: readonly string[] }
  if (late === undefined) return Object.values(single).includes(false) ? kwargs : undefined
  if (late.length === 0) return undefined
  const messages = kwargs.messages as readonly (readonly [string, number])[]
  return { ...kwargs, messages: messages.filter(([id]) => late.includes(id)) }
}
