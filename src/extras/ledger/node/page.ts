/**
 * The dashboard page for ledgers. It shows how many records there are, but never their contents.
 */
import type { SystemPage } from '../../../cluster/contract/index.ts'

export const ledgerPage: SystemPage = {
  path: 'ledger',
  title: 'Ledger',
  about:
    'Whether nodes can add records, and what is being voted on. Each node has a ledger of its own.',
  tables: [
    {
      type: 'ledgers',
      title: 'Ledgers',
      row: 'ledger',
      columns: {
        state: 'Whether the node can add records',
        latest_at: 'When the latest block was made',
        blocks: 'Number of blocks, including the genesis block',
        size_bytes: 'Size of the ledger file',
        checked_at:
          'When the node last verified all blocks. It does so at start, and does not start if a block was changed',
        refused: 'Records from applications that the node has refused since it started',
        chain: 'The id of the chain, as used by mpreg ledger verify',
      },
      none: 'No node keeps a ledger: mpreg server start --enable-ledger creates one.',
      explain: {
        kind: 'block',
        question: 'What does a block contain, and was it changed?',
        example: '17',
      },
    },
    {
      type: 'organisations',
      title: 'Organisations',
      row: 'organisation',
      columns: {
        name: 'Its id on the ledger',
        open_votes: 'Proposals on which members can vote now',
        members: 'Number of members who may vote',
        decided: 'Proposals whose vote has ended',
      },
      none: 'No application votes on a ledger. Call node.ledger.govern() to start.',
    },
    {
      type: 'ledger_votes',
      title: 'Votes',
      row: 'vote',
      columns: {
        name: 'What is proposed',
        state: 'The state of the vote, or what remains to be done',
        ends_at: 'When it ends, or ended',
        organisation: 'Who votes',
        proposed_by: 'Who proposed it',
      },
      none: 'Nothing is being voted on, and nothing that was agreed is left to do.',
    },
  ],
  charts: [
    { metric: 'ledger_transactions', title: 'Records a second', of: 'sum' },
    { metric: 'ledger_refusals', title: 'Refused a second', of: 'sum' },
  ],
}
