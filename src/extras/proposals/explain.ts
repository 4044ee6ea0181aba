/**
 * Explains a proposal's current state or outcome. The proposal is chosen by id, or is the latest
 * one for a key.
 */
import { THIS_NODE } from '../../cluster/contract/index.ts'
import {
  commands,
  didYouMean,
  duration,
  type Evidence,
  type ExplainedReason,
  type Explanation,
} from '../../core/telemetry/index.ts'
import { encodeJson } from '../../core/wire/index.ts'
import { type Ballot, isOpen, votesOf } from './ballot.ts'

export interface ProposalExplainerDeps {
  readonly clusterId: string
  /** The current time, in Unix seconds. */
  readonly now: number
  /** The known proposals, oldest first. */
  readonly ballots: readonly Ballot[]
  /** Nodes that can vote. */
  readonly voters: ReadonlySet<string>
  isGone(nodeId: string): boolean
}

/** The maximum number of characters of a value to show. */
const VALUE_SHOWN_MAX = 200
const NAMED_MAX = 10

export function explainProposal(deps: ProposalExplainerDeps, asked: string): Explanation {
  const { ballots, clusterId, isGone, now, voters } = deps
  const ballot =
    ballots.find(({ frame }) => frame.proposal_id === asked) ??
    ballots.findLast(({ frame }) => frame.state_key === asked)
  if (ballot === undefined) return unknown(deps, asked)
  const { endsAt, frame, startedAt, status } = ballot
  const isFor = votesOf(ballot, true)
  const against = votesOf(ballot, false)
  const missing = [...voters].filter((voter) => !ballot.votes.has(voter))
  const votes = `${isFor.length} of ${frame.required_votes} votes it needs`
  const holds = {
    proposal: `${frame.proposal_id}, by ${frame.proposer_node_id}`,
    value: `${frame.state_key} = ${encodeJson(frame.proposed_value.value).slice(0, VALUE_SHOWN_MAX)}`,
    for: isFor.join(', ') || 'nobody',
    against: against.join(', ') || 'nobody',
    'no vote':
      missing.map((node) => (isGone(node) ? `${node} (does not answer)` : node)).join(', ') ||
      'no node is left',
  }
  const reasons = {
    pending: `it has none of the ${frame.required_votes} votes it needs, and ends in ${duration(endsAt - now)}`,
    proposed: `it has ${votes}, and ends in ${duration(endsAt - now)}`,
    committed: `it got the ${frame.required_votes === 1 ? 'vote' : `${frame.required_votes} votes`} it needed`,
    rejected: `so many nodes voted against it that it could not get its ${frame.required_votes} votes`,
    timeout: `it had ${votes} when it timed out`,
  }
  return {
    kind: 'proposal',
    name: asked,
    verdict: status,
    reason: reasons[status],
    since: isOpen(ballot) ? startedAt : endsAt,
    evidence: Object.entries(holds).map(([what, text]): Evidence => ({ what, at: null, text })),
    candidates: [...new Set([...ballot.votes.keys(), ...voters])].sort().map((node) => {
      const vote = ballot.votes.get(node)
      return {
        id: node,
        cluster_id: clusterId,
        qualifies: vote !== false,
        chosen: vote === true,
        reasons: [reasonOf(vote)],
        facts: {},
      }
    }),
    next:
      isOpen(ballot) || status === 'timeout'
        ? missing.filter(isGone).slice(0, 3).map(commands.explainPeer)
        : [],
  }
}

function unknown({ ballots }: ProposalExplainerDeps, asked: string): Explanation {
  const names = ballots.flatMap(({ frame }) => [frame.proposal_id, frame.state_key])
  const latest = ballots
    .slice(-NAMED_MAX)
    .map(({ frame, status }) => `${frame.proposal_id} for ${frame.state_key} (${status})`)
  return {
    kind: 'proposal',
    name: asked,
    verdict: 'unknown',
    reason: `${THIS_NODE} knows no proposal with this id or key${didYouMean(asked, names)}${
      latest.length === 0 ? '' : `. The latest: ${latest.join(', ')}`
    }`,
    since: null,
    candidates: [],
    next: [],
  }
}

function reasonOf(vote: boolean | undefined): ExplainedReason {
  if (vote === undefined) return { code: 'no_vote', text: 'has not voted' }
  return vote
    ? { code: 'for', text: 'voted for it' }
    : { code: 'against', text: 'voted against it' }
}
