/** Keeps a child from waiting for a slot that its own parent, or an earlier ancestor, has taken. */
import { RUN_ANCESTORS_HEADER, workflowOfQueue } from '../../wire/browser.ts'

/** The number of different pairs of a workflow and a key that a run remembers, the nearest ones. */
const ANCESTORS_MAX = 100

interface Slot {
  readonly queue: string
  readonly fairKey: string | undefined
}

type Headers = Readonly<Record<string, string>>

export interface Ancestry {
  /** They pass the slots of its ancestors on to the job. */
  readonly headers?: Headers
  /** Whether one of those slots is of the kind that the job needs. */
  readonly isNested: boolean
}

/** Describes a job that a run submits. */
export function ancestryOf(parent: Slot & { readonly headers: Headers }, child: Slot): Ancestry {
  const slots = new Set(parent.headers[RUN_ANCESTORS_HEADER]?.split('\n'))
  if (parent.fairKey) slots.add(textOf(parent))
  if (slots.size === 0 || workflowOfQueue(child.queue) === undefined) return { isNested: false }
  const headers = { [RUN_ANCESTORS_HEADER]: [...slots].slice(-ANCESTORS_MAX).join('\n') }
  return { headers, isNested: slots.has(textOf(child)) }
}

function textOf({ fairKey, queue }: Slot): string {
  return JSON.stringify([queue, fairKey?.toWellFormed()])
}
