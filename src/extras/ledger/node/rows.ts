/** Builds the table rows for the ledger's dashboard page. */
import type { SystemTableRow } from '../../../cluster/contract/index.ts'
import type { Chain } from '../chain/chain.ts'
import type { Dao } from '../dao/dao.ts'
import type { Proposal } from '../dao/organisation.ts'

export interface LedgerState {
  readonly chain: Chain
  /** The reason why the latest record could not be stored. */
  readonly problem: string | undefined
  /** Whether the ledger is persisted. If not, it is lost when the node stops. */
  readonly isKept: boolean
  readonly bytes: number | undefined
  /**
   * When the chain was verified, in Unix seconds, or undefined if there was no stored chain to
   * verify.
   */
  readonly checkedAt: number | undefined
  readonly refused: number
}

/** The maximum number of rows in one table. */
const SHOWN_MAX = 200

export function ledgerRow(ledger: LedgerState): SystemTableRow {
  const { chain } = ledger
  return {
    ...stateOfLedger(ledger),
    latest_at: chain.latest.timestamp,
    blocks: chain.height + 1,
    size_bytes: ledger.bytes ?? null,
    checked_at: ledger.checkedAt ?? null,
    refused: ledger.refused,
    chain: chain.id,
  }
}

function stateOfLedger({ isKept, problem }: LedgerState): Pick<SystemTableRow, 'mark' | 'state'> {
  if (problem !== undefined) return { mark: 'critical', state: `cannot be written: ${problem}` }
  if (isKept) return { mark: 'ok', state: 'takes records' }
  return {
    mark: 'info',
    state: 'takes records, but loses them when the node stops: set persistence_config',
  }
}

export function organisationRows(organisations: readonly Dao[]): SystemTableRow[] {
  return organisations.slice(0, SHOWN_MAX).map((dao) => {
    const proposals = [...dao.proposals.values()]
    return {
      name: dao.id,
      open_votes: dao.activeProposals().length,
      members: dao.members.size,
      decided: proposals.filter(({ status }) => status !== 'active').length,
    }
  })
}

/**
 * Lists the proposals that are open or still need action. The oldest come first, because they have
 * waited longest.
 */
export function voteRows(organisations: readonly Dao[], now: number): SystemTableRow[] {
  const rows = organisations.flatMap((dao) =>
    [...dao.proposals.values()].flatMap((proposal) => {
      const stands = stateOf(dao, proposal, now)
      if (stands === undefined) return []
      const { proposal_id: id, proposer_id, title, voting_ends_at } = proposal
      return {
        id,
        ...stands,
        name: title,
        ends_at: voting_ends_at,
        organisation: dao.id,
        proposed_by: proposer_id,
      }
    }),
  )
  return rows.sort((a, b) => a.ends_at - b.ends_at).slice(0, SHOWN_MAX)
}

/** Describes a proposal's state, or returns undefined if it needs no further action. */
function stateOf(
  dao: Dao,
  { execution_time, proposal_id: id, status, voting_ends_at }: Proposal,
  now: number,
) {
  if (status === 'active') {
    const { quorum_reached: hasQuorum, votes_against, votes_for } = dao.result(id)
    const votes = `${votes_for} for and ${votes_against} against${hasQuorum ? '' : ', too few took part'}`
    return now <= voting_ends_at
      ? ({ mark: 'info', state: `open: ${votes}` } as const)
      : ({ mark: 'warning', state: `ended, but not counted yet: ${votes}` } as const)
  }
  if (status !== 'passed') return undefined
  const { error_message: error } = dao.executions.get(id) ?? {}
  if (error)
    return { mark: 'warning', state: `agreed, but could not be carried out: ${error}` } as const
  return {
    mark: 'info',
    state: now < execution_time ? 'agreed, but not due yet' : 'agreed, but not carried out yet',
  } as const
}
