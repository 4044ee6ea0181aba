/**
 * Runs an organisation on a ledger that has other writers too. Operations run one at a time, and
 * each takes effect only once it has been stored.
 */
import { describeThrown, type Env, KeyedMutex } from '../../../core/base/index.ts'
import type { Ledger } from '../chain/ledger.ts'
import type { Dao, MemberInit, ProposalInit } from './dao.ts'
import { DaoError } from './errors.ts'
import type { Execution, Proposal, ProposalResult, VoteChoice } from './organisation.ts'

export interface Governance {
  /** The organisation's state as it is stored. */
  readonly dao: Dao
  /**
   * Adds a member. Like every method here, it rejects with DaoError if the rules do not allow the
   * operation, and with StorageError if the operation cannot be stored.
   */
  addMember(member: MemberInit): Promise<void>
  updateVotingPower(memberId: string, power: number): Promise<void>
  propose(proposerId: string, proposal: ProposalInit): Promise<Proposal>
  vote(voterId: string, proposalId: string, choice: VoteChoice, reason?: string): Promise<void>
  /** Closes a vote whose voting period is over, and returns the result. */
  finalize(proposalId: string): Promise<ProposalResult>
  /**
   * Executes a passed proposal once.
   * @param run Performs the action. If it fails, the failure is recorded and the proposal can be
   *   executed again.
   */
  execute(
    proposalId: string,
    executorId: string,
    run: (proposal: Proposal) => unknown,
  ): Promise<Execution>
}

export interface GovernanceDeps {
  readonly env: Pick<Env, 'log'>
  readonly ledger: Ledger
}

const DAO = 'dao'

export function createGovernance({ env, ledger }: GovernanceDeps, initial: Dao): Governance {
  const log = env.log.scope('fabric.blockchain')
  const turns = new KeyedMutex()
  const running = new Set<string>()
  let dao = initial

  function change(step: (dao: Dao) => Dao): Promise<Dao> {
    return turns.run(DAO, async () => {
      const next = step(dao.on(ledger.head))
      await ledger.add(next.chain.latest)
      dao = next
      return next
    })
  }

  async function outcomeOf(
    run: (proposal: Proposal) => unknown,
    proposal: Proposal,
  ): Promise<string | undefined> {
    try {
      await run(proposal)
      return undefined
    } catch (error) {
      return describeThrown(error).message
    }
  }

  return {
    get dao() {
      return dao
    },
    async addMember(member) {
      await change((before) => before.addMember(member))
    },
    async updateVotingPower(memberId, power) {
      await change((before) => before.updateVotingPower(memberId, power))
    },
    async propose(proposerId, proposal) {
      const made = (await change((before) => before.propose(proposerId, proposal)))
        .latestProposal as Proposal
      log.info(`proposal ${made.proposal_id} made by=${proposerId} type=${made.proposal_type}`)
      return made
    },
    async vote(voterId, proposalId, choice, reason) {
      await change((before) => before.vote(voterId, proposalId, choice, reason))
      if (log.debugOn)
        log.debug(`vote recorded proposal=${proposalId} voter=${voterId} vote=${choice}`)
    },
    async finalize(proposalId) {
      const ended = await change((before) => before.finalize(proposalId))
      const result = ended.result(proposalId)
      log.info(
        `proposal ${proposalId} ${result.proposal_passed ? 'passed' : 'rejected'} for=${result.votes_for} against=${result.votes_against}`,
      )
      return result
    },
    async execute(proposalId, executorId, run) {
      const problem = running.has(proposalId)
        ? 'Proposal cannot be executed yet'
        : dao.executionProblem(proposalId, executorId)
      if (problem !== undefined) throw new DaoError(problem)
      running.add(proposalId)
      try {
        const error = await outcomeOf(run, dao.proposals.get(proposalId) as Proposal)
        const done = await change((before) =>
          before.execute(proposalId, executorId, error === undefined ? {} : { error }),
        )
        if (error === undefined) log.info(`proposal ${proposalId} executed by=${executorId}`)
        else log.warn(`proposal ${proposalId} failed by=${executorId}: ${error}`)
        return done.executions.get(proposalId) as Execution
      } finally {
        running.delete(proposalId)
      }
    },
  }
}
