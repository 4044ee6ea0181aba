/**
 * Shows the work that a draining node still has to finish. Once that is done, the node can be
 * stopped without losing anything.
 */
import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type { NodeDetail } from '../../../src/core/wire/monitoring/management.ts'
import { now } from '../data/fabric.ts'
import { clock, counted, visible, whole } from '../words.ts'

/** The nodes that restarted while this page was open, each with its previous start time. */
const restarts = signal<Readonly<Record<string, number | undefined>>>({})

export function Drained({ node }: { readonly node: NodeDetail }) {
  const { drain, node_id: id, started_at: started } = node
  const isRestarting = drain?.restarting === true
  useEffect(() => {
    const known = restarts.peek()
    if (isRestarting) restarts.value = { ...known, [id]: started ?? 0 }
    // The node was put back into service before it restarted, so forget the restart.
    else if (node.answers && drain === null && known[id] !== undefined && started === known[id])
      restarts.value = { ...known, [id]: undefined }
  }, [id, isRestarting, started, node.answers, drain === null])
  const before = restarts.value[id]
  if (drain !== null)
    return (
      <p role="status">{`Out of service since ${clock(drain.since, now.value)}. ${remainingWorkText(drain)}`}</p>
    )
  const isBack = started !== null && started > (before ?? started)
  // If the node came back and then stopped responding again, do not present that as a restart.
  if (before === undefined || node.answers !== isBack) return null
  return (
    <p role="status">
      {isBack
        ? `It was restarted, and is back since ${clock(started, now.value, true)}.`
        : 'It is restarting, and is not back yet.'}
    </p>
  )
}

function remainingWorkText({
  clients,
  left,
  restarting,
}: NonNullable<NodeDetail['drain']>): string {
  const rest = left.map(({ count, what }) => `${whole(count)} ${visible(what)}`).join(', ')
  if (restarting === true) return `It restarts${rest === '' ? ' now' : ` after: ${rest}`}.`
  if (left.length > 0) return `It cannot be stopped yet: ${rest}.`
  return `It can be stopped without loss${clients > 0 ? `; ${counted(clients, 'client')} will look for another node` : ''}.`
}
