/** The dashboard page for proposals. */

import type { SystemPage, SystemTableRow } from '../../cluster/contract/index.ts'
import { encodeJson } from '../../core/wire/index.ts'
import type { ProposalView } from './ballot.ts'

export const proposalsPage: SystemPage = {
  path: 'proposals',
  title: 'Proposals',
  about: 'Values that the nodes of a cluster vote on: what is open, and how the latest ones ended.',
  tables: [
    {
      type: 'proposals',
      title: 'Proposals',
      row: 'proposal',
      columns: {
        name: 'The key that gets the value',
        state: 'Its current state or outcome',
        value: 'What is proposed',
        votes_for: 'Nodes that voted for it',
        votes_against: 'Nodes that voted against it',
        proposed_by: 'The node that made it',
        ends_at: 'Its deadline, or when it ended',
      },
      none: 'Nothing has been proposed since the nodes started.',
      explain: {
        kind: 'proposal',
        question: 'Which votes does a proposal have, and which does it lack?',
        example: 'colour',
      },
      isOfCluster: true,
    },
  ],
}

const SHOWN_MAX = 200
const VALUE_CHARACTERS_MAX = 80

/**
 * Builds the table rows for the most recent proposals.
 * @param all The proposals, with the most recent last.
 */
export function proposalRows(all: readonly ProposalView[]): SystemTableRow[] {
  return all.slice(-SHOWN_MAX).map((proposal) => {
    const { endsAt, id, key, proposer, status, value, votesAgainst, votesFor } = proposal
    const isOpen = status === 'pending' || status === 'proposed'
    const text = encodeJson(value ?? null)
    return {
      id,
      ...(isOpen ? { mark: 'info' as const } : status === 'committed' && { mark: 'ok' as const }),
      name: key,
      state: stateOf(proposal),
      value: text.length > VALUE_CHARACTERS_MAX ? `${text.slice(0, VALUE_CHARACTERS_MAX)}…` : text,
      votes_for: votesFor,
      votes_against: votesAgainst,
      proposed_by: proposer,
      ends_at: endsAt,
    }
  })
}

function stateOf({ status, votesFor, votesRequired }: ProposalView): string {
  const votes = `${votesFor.length} of ${votesRequired} votes`
  if (status === 'committed') return 'agreed'
  if (status === 'rejected') return 'rejected'
  return status === 'timeout' ? `ended with ${votes}` : `open, with ${votes}`
}
