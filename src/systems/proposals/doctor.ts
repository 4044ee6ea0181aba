/**
 * The doctor's rule for proposals: one that can not get the votes it needs any more, or did not get
 * them in time.
 */
import {
  commands,
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  rule,
  shellCommand,
} from '../../telemetry/index.ts'

const { listOf, number, optional, orNull, record, text, time } = factsOf

const proposalWithoutVotes = record({
  id: text,
  key: text,
  proposer: text,
  votes: number,
  required: number,
  /** Nodes that have not voted. */
  missing: listOf(text),
  /** Those of them that do not answer. */
  gone: listOf(text),
  /** Null: it is open. */
  ended_at: orNull(time),
  since: time,
})
export type ProposalWithoutVotes = FactsOf<typeof proposalWithoutVotes>

const proposalFacts = record({
  /** Absent: the node has no proposals, or is of an older version. */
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
        ? `The proposal of node ${proposer} for '${key}' can not get its votes: it has ${votes} of ${required}.`
        : `The proposal of node ${proposer} for '${key}' did not get its votes in time: it had ${votes} of ${required}.`,
    evidence: ({ by, missing }) => [
      `${by.node_id}: no vote of ${missing.length === 0 ? 'any further node' : missing.join(', ')}`,
    ],
    remedy: ({ gone, key }) =>
      gone.length > 0
        ? `Start ${gone.join(', ')} again, and repeat the proposal.`
        : `Have the programs on these nodes vote on '${key}' (node.proposals.judge), and repeat the proposal.`,
    command: ({ gone: [first], id }) =>
      first === undefined
        ? shellCommand('mpreg explain proposal', id)
        : commands.explainPeer(first),
    nodes: [],
    effects: ({ gone }) => gone.map((node) => `peer:${node}`),
  }),
])
