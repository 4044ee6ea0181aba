/**
 * Explains a multi-cluster send: which clusters agreed, which have the message, and why the others
 * do not.
 */

import { THIS_NODE } from '../../../../cluster/contract/index.ts'
import {
  commands,
  type ExplainedReason,
  type Explanation,
  inOrderOfChoice,
} from '../../../../core/telemetry/index.ts'
import type { DispatchRecord, Target } from './dispatch.ts'

/** @param record The dispatch's record, or undefined if this node has none. */
export function explainDispatch(
  record: DispatchRecord | undefined,
  id: string,
  nodeId: string,
): Explanation {
  if (record === undefined) {
    const reason = `${THIS_NODE} has not sent it to several clusters, or has forgotten it: only the node that sent a message knows its votes`
    return {
      kind: 'dispatch',
      name: id,
      verdict: 'unknown',
      reason,
      since: null,
      candidates: [],
      next: [],
    }
  }
  const { failure, queue, rules, startedAt, state } = record
  const targets = [...record.targets.values()]
  const contradictory = targets.filter(({ vote }) => vote === 'contradictory')
  const arrived = targets.filter(({ delivered }) => delivered === true).length
  return {
    kind: 'dispatch',
    name: id,
    verdict: state !== 'over' ? WAITS_FOR[state] : (failure?.code ?? 'delivered'),
    reason:
      failure?.text ??
      `a message for queue ${queue}: ${arrived} of ${targets.length} clusters have it`,
    since: startedAt,
    candidates: inOrderOfChoice(
      targets.map((target) => ({
        id: target.cluster_id,
        cluster_id: null,
        qualifies: target.delivered === true || target.vote === 'yes',
        chosen: target.delivered === true,
        reasons: reasonsOf(target, rules !== undefined),
        facts: rules === undefined ? {} : { weight: target.weight },
      })),
    ),
    next: [
      commands.queueInfo(queue, nodeId),
      ...contradictory.map(({ cluster_id }) => commands.trustCluster(cluster_id, nodeId)),
    ],
  }
}

const WAITS_FOR = {
  waits: 'waits_for_others',
  votes: 'waits_for_votes',
  delivers: 'waits_for_acknowledgments',
} as const

function reasonsOf({ delivered, problem, vote }: Target, isVote: boolean): ExplainedReason[] {
  const why = problem === null ? '' : `: ${problem}`
  const answer = {
    code: `vote_${vote ?? 'missing'}`,
    text: `${VOTES[vote ?? 'missing']}${delivered === null ? why : ''}`,
  }
  const place =
    delivered === true
      ? { code: 'delivered', text: 'its queue has the message' }
      : { code: 'not_delivered', text: `its queue does not have the message${why}` }
  return [...(isVote ? [answer] : []), ...(delivered === null ? [] : [place])]
}

const VOTES = {
  yes: 'agreed',
  no: 'did not agree',
  contradictory: 'does not count',
  missing: 'has not answered',
} as const
