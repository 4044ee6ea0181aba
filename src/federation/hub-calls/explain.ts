/**
 * Presents the hubs as candidates for a message to another cluster: which hub gets the message, and
 * which would take over.
 */

import type { Plan } from '../../core/rpc/index.ts'
import {
  duration,
  type ExplainedCandidate,
  type ExplainedReason,
} from '../../core/telemetry/index.ts'
import type { Hubs } from '../hubs/index.ts'

const IN_USE: ExplainedReason = {
  code: 'chosen',
  text: 'is the hub that this cluster uses: it knows the way to all clusters',
}
const STANDS_BY: ExplainedReason = {
  code: 'stands_by',
  text: 'is linked, and takes over at once if the hub in use fails',
}

/** @param now The current time in Unix seconds. */
export function hubCandidates(
  hubs: Hubs | undefined,
  plan: Plan,
  now: number,
): readonly ExplainedCandidate[] {
  if (hubs?.role !== 'leaf') return []
  const isUsed = plan.steps.some(({ outcome, step }) => step === 'hub' && outcome === 'chosen')
  return hubs
    .explain()
    .filter(({ linked, since }) => linked || since !== null)
    .map(({ failures, health_score, linked, node_id: id, since, url }) => {
      const isChosen = isUsed && id === plan.next_peer_url
      let reason = IN_USE
      if (!isChosen && linked) reason = STANDS_BY
      else if (!isChosen)
        reason = { code: 'hub_lost', text: `is not linked since ${duration(now - (since ?? now))}` }
      return {
        id: `hub ${url}`,
        cluster_id: null,
        qualifies: linked,
        chosen: isChosen,
        reasons: [reason],
        facts: { node_id: id, health_score, signs_missing: failures, since },
      }
    })
}
