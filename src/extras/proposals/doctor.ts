/**
 * The doctor rule for proposals. It reports a proposal that can no longer get enough votes, or that
 * timed out.
 */
import {
  commands,
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  shellCommand,
} from '../../core/telemetry/index.ts'

const { listOf, number, optional, orNull, record, text, time } = factsOf

const proposalWithoutVotes = record({
  id: text,
  key: text,
  proposer: text,
  votes: number,
  required: number,
  /** Nodes that have not voted. */
  missing: listOf(text),
  /** The nodes in `missing` that are not responding. */
  gone: listOf(text),
  /** When the proposal timed out, or null if it is still open. */
  ended_at: orNull(time),
  since: time,
})
export type ProposalWithoutVotes = FactsOf<typeof proposalWithoutVotes>

const proposalFacts = record({
  /** This is absent if the node does not run proposals. */
  proposals_without_votes: optional(listOf(proposalWithoutVotes)),
})
export type ProposalFacts = FactsOf<typeof proposalFacts>

export const proposalsDoctor = doctorOf(proposalFacts, [
  rule({
    code: 'proposal_without_votes',
    find: (exam: Examination<ProposalFacts>) =>
      exam.nodes.flatMap((by) =>
        (by.proposals_without_votes ?? [])
          .filter(({ ended_at: at }) => at === null || exam.isRecent(by, at))
          .map((proposal) => ({ ...proposal, by })),
      ),
    severity: 'warning',
    node: ({ proposer }) => proposer,
    subject: ({ id }) => id,
    place: ({ by }) => by.cluster_id,
    since: ({ since }) => since,
    summary: ({ ended_at: endedAt, key, proposer, required, votes }) =>
      endedAt === null
        ? `The proposal of node ${proposer} for '${key}' cannot get its votes: it has ${votes} of ${required}.`
        : `The proposal of node ${proposer} for '${key}' did not get its votes in time: it had ${votes} of ${required}.`,
    evidence: ({ by, missing }) => [
      `${by.node_id}: no vote from ${missing.length === 0 ? 'any further node' : missing.join(', ')}`,
    ],
    remedy: ({ gone, key }) =>
      gone.length > 0
        ? `Start ${gone.join(', ')} again, and repeat the proposal.`
        : `Make the applications on these nodes vote on '${key}' (node.proposals.judge), and repeat the proposal.`,
    command: ({ gone: [first], id }) =>
      first === undefined
        ? shellCommand('mpreg explain proposal', id)
        : commands.explainPeer(first),
    nodes: [],
    effects: ({ gone }) => gone.map(faults.nodeUnavailable),
  }),
])
