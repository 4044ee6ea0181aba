/** Names activities as their users know them. */
import { callerLabel } from '../../../core/base/index.ts'
import type { Activity } from '../../../core/telemetry/index.ts'
import { type WorkKind, workflowOfQueue } from '../../../core/wire/index.ts'
import { countText } from '../detectors/amounts.ts'
import { operationsOf } from '../detectors/wording.ts'

const NAMED_MAX = 2
const OUTSIDE = 'outside of any route, function or handler'

export function countOf(activities: readonly Activity[]): number {
  return activities.reduce((sum, { count = 1 }) => sum + count, 0)
}

/** Names the largest groups, and counts the rest. */
export function activitiesText(activities: readonly Activity[]): string {
  const groups = [...Map.groupBy(activities, callerLabel).values()].sort(
    (a, b) => countOf(b) - countOf(a),
  )
  const named = groups.slice(0, NAMED_MAX).map((alike) => {
    const [first, count] = [alike[0] as Activity, countOf(alike)]
    return count === 1 ? singularOf(first) : `${countText(count)} ${pluralOf(first)}`
  })
  const rest = countOf(groups.slice(NAMED_MAX).flat())
  return rest === 0 ? named.join(' and ') : `${named.join(', ')} and ${countText(rest)} more`
}

function singularOf({ job, kind, name, text }: Activity): string {
  if (text !== undefined) return text
  const step = `step '${name.slice(name.indexOf('/') + 1)}'`
  if (job !== undefined) {
    const workflow = workflowOfQueue(job.queue)
    if (workflow === undefined) return `message ${job.id} of queue '${job.queue}'`
    return `${kind === 'step' ? `${step} in ` : ''}run ${job.id} of workflow '${workflow}'`
  }
  if (kind === 'route') return `a request for '${name}'`
  if (kind === 'publication') return `a subscriber of '${name}'`
  if (kind === 'step') return `an attempt of step '${name}'`
  return kind === 'code' ? `code ${OUTSIDE}` : `a ${kind} of '${name}'`
}

function pluralOf({ kind, name, text }: Activity): string {
  if (text !== undefined) return `${kind}s of ${name}`
  if (kind === 'code') return `operations ${OUTSIDE}`
  if (kind === 'publication') return `handlers of topic '${name}'`
  return operationsOf({ kind: kind as WorkKind, name, operation: undefined })
}
