/** Keeps a child from waiting for a slot that its own parent, or an earlier ancestor, has taken. */
import { RUN_ANCESTORS_HEADER, RUN_NESTED_HEADER, workflowOfQueue } from '../../wire/browser.ts'

/** The number of different pairs of a workflow and a key that a run remembers, the nearest ones. */
const ANCESTORS_MAX = 100

interface Slot {
  readonly queue: string
  readonly fairKey: string | undefined
}

type Headers = Readonly<Record<string, string>>

/** Returns the headers for a job that a run submits. */
export function ancestorHeaders(
  parent: Slot & { readonly headers: Headers },
  child: Slot,
): Headers {
  if (workflowOfQueue(child.queue) === undefined) return {}
  const slots = new Set(parent.headers[RUN_ANCESTORS_HEADER]?.split('\n'))
  if (parent.fairKey) slots.add(textOf(parent))
  if (slots.size === 0) return {}
  return {
    [RUN_ANCESTORS_HEADER]: [...slots].slice(-ANCESTORS_MAX).join('\n'),
    ...(slots.has(textOf(child)) && { [RUN_NESTED_HEADER]: '1' }),
  }
}

function textOf({ fairKey, queue }: Slot): string {
  return JSON.stringify([queue, fairKey?.toWellFormed()])
}
