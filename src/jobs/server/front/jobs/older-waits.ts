/**
 * Reads what a run waits for from the words of a wait that was stored without its kind.
 */
import { WAIT_FOR_SLOT, WAIT_FOR_TIMER, workflowQueue } from '../../../../core/wire/index.ts'
import type { WaitCause } from '../../../storage/index.ts'

type Kind = NonNullable<WaitCause['kind']>

/** The words before and after the name. */
const FORMS: readonly (readonly [Kind, before: string, after: string])[] = [
  ['signal', "signal '", "'"],
  ['request', "request '", "'"],
  ['job', "job of queue '", "'"],
  ['job', "workflow '", "'"],
  ['retry', "a retry of step '", "'"],
  ['limit', "limit '", "', which was "],
  ['code', "a worker whose code has the change '", "'"],
  ['queue', "queue '", "', which does not exist"],
]

/** Returns the words alone if they are none of those that a run stores. */
export function causeInWords(reason: string): WaitCause {
  if (reason === WAIT_FOR_SLOT) return { reason, kind: 'slot', names: [] }
  if (reason === WAIT_FOR_TIMER) return { reason, kind: 'timer', names: [] }
  const form = FORMS.find(([, before]) => reason.startsWith(before))
  if (form === undefined) return { reason }
  const [kind, before, after] = form
  const rest = reason.slice(before.length)
  // The ending is missing if a limit has no trouble, or if the words were cut.
  const end = kind === 'limit' ? rest.lastIndexOf(after) : rest.length - after.length
  const name = end >= 0 && rest.startsWith(after, end) ? rest.slice(0, end) : rest.replace(/'$/, '')
  if (kind === 'signal') return { reason, kind, names: name.split("' or '") }
  return { reason, kind, names: [before === "workflow '" ? workflowQueue(name) : name] }
}
