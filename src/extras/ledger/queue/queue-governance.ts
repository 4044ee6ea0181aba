/**
 * Lets a queue's members decide on its fees, fairness and routes. A passed proposal becomes a
 * policy, which applies from then on.
 */
import type { Env } from '../../../core/base/index.ts'
import { float } from '../../../core/wire/index.ts'
import type { Governance } from '../dao/governance.ts'
import { LedgerQueueError } from './errors.ts'
import { type Policies, type PolicyType, policyOf, type QueuePolicy, specOf } from './policy.ts'
import type { RecordInBlock } from './record.ts'

/**
 * A proposed policy. It contains values for any of the {@link PolicyParameters}, plus any custom
 * parameters that the queue recognizes.
 */
export interface PolicySpec extends Readonly<Record<string, unknown>> {
  readonly name: string
  readonly description: string
}

export interface QueueGovernance extends Omit<Governance, 'addMember' | 'execute'> {
  addMember(memberId: string, power: number, tokens: number): Promise<void>
  /**
   * Proposes a routing policy. Like the other methods here, it rejects with DaoError or
   * LedgerQueueError if the request is refused.
   * @returns The proposal's id.
   */
  proposeRouting(
    proposerId: string,
    spec: PolicySpec,
    metadata?: Readonly<Record<string, unknown>>,
  ): Promise<string>
  proposeFees(proposerId: string, spec: PolicySpec): Promise<string>
  proposePriorities(proposerId: string, spec: PolicySpec): Promise<string>
  /** Proposes limits on the number of waiting messages and on retries. */
  proposeCapacity(proposerId: string, spec: PolicySpec): Promise<string>
  /** Applies a passed proposal as a policy. Each proposal can be applied only once. */
  decide(proposalId: string): Promise<QueuePolicy>
  activePolicies(type?: PolicyType): readonly QueuePolicy[]
}

export interface QueueGovernanceDeps {
  readonly env: Pick<Env, 'clock' | 'random'>
  readonly governance: Governance
  readonly policies: Policies
  readonly record: RecordInBlock
}

type Metadata = Readonly<Record<string, unknown>>

export function createQueueGovernance(deps: QueueGovernanceDeps): QueueGovernance {
  const { governance, policies } = deps

  /**
   * Creates the function that submits one kind of proposal.
   * @param metadataOf Returns the metadata that identifies the policy's type and scope.
   */
  function proposing(
    title: string,
    description: string,
    metadataOf: (spec: PolicySpec) => Metadata,
  ): QueueGovernance['proposeRouting'] {
    return async (proposerId, spec, metadata) => {
      if (!spec.name || !spec.description)
        throw new LedgerQueueError('a policy must have a name and a description')
      const made = await governance.propose(proposerId, {
        proposal_type: 'parameter_change',
        data: spec,
        title: `${title}: ${spec.name}`,
        description: `${description}: ${spec.description}`,
        metadata: { ...metadataOf(spec), ...metadata },
      })
      return made.proposal_id
    }
  }

  return {
    get dao() {
      return governance.dao
    },
    updateVotingPower: governance.updateVotingPower,
    propose: governance.propose,
    vote: governance.vote,
    finalize: governance.finalize,
    addMember: (member_id, voting_power, token_balance) =>
      governance.addMember({ member_id, voting_power, token_balance }),
    proposeRouting: proposing('Routing Policy', 'Update message routing', (spec) => ({
      policy_type: 'routing',
      affects_routes: spec.routes ?? [],
      scope: spec.scope ?? 'local',
      affected_hubs: spec.affected_hubs ?? [],
    })),
    proposeFees: proposing('Fee Structure Update', 'Update message processing fees', (spec) => ({
      policy_type: 'fees',
      progressive: spec.progressive ?? true,
    })),
    proposePriorities: proposing('Priority Algorithm', 'Update message prioritization', (spec) => ({
      policy_type: 'prioritization',
      fairness_score: spec.fairness ?? 0.8,
    })),
    proposeCapacity: proposing('Capacity', 'Update queue capacity', () => ({
      policy_type: 'capacity',
    })),
    decide: decisionsBy(deps),
    activePolicies: policies.active,
  }
}

/** Creates `decide`, which turns each passed proposal into a policy at most once. */
function decisionsBy(deps: QueueGovernanceDeps): QueueGovernance['decide'] {
  const { env, governance, policies, record } = deps
  /** The ids of the proposals that have already been applied. */
  const decided = new Set<string>()
  return async (proposalId) => {
    const proposal = governance.dao.proposals.get(proposalId)
    if (proposal === undefined) throw new LedgerQueueError(`Proposal ${proposalId} not found`)
    if (proposal.status !== 'passed')
      throw new LedgerQueueError('Only passed proposals can be executed')
    if (decided.has(proposalId))
      throw new LedgerQueueError(`Proposal ${proposalId} is already in force`)
    decided.add(proposalId)
    const policy = policyOf(env, proposal, specOf(proposal))
    const step = {
      sender: policy.created_by,
      receiver: 'message_queue_governance',
      type: 'smart_contract',
      fee: 0,
      miner: 'queue_governance',
    } as const
    const data = {
      action: 'policy_change',
      policy_id: policy.policy_id,
      policy_name: policy.policy_name,
      policy_type: policy.policy_type,
      approved: policy.approved_by_dao,
      effective_from: float(policy.effective_from),
    }
    try {
      await record(step, data)
    } catch (error) {
      decided.delete(proposalId)
      throw error
    }
    policies.add(policy)
    return policy
  }
}
