/**
 * Assembles the coordination system of a node that is a member of the group. Other nodes do not
 * load this file.
 */

import type { FabricHost, FabricPart, System, SystemHost } from '../../cluster/contract/index.ts'
import { type Coordination, comparableNodeUrl, createCoordination } from '../../core/base/index.ts'
import { type Call, forNodes } from '../../core/rpc/index.ts'
import { errorLine, OutcomeUnknownError } from '../../core/wire/index.ts'
import { CoordinationMember, pythonProblem } from './coordination-member.ts'
import { NotLeaderError } from './errors.ts'
import { explainLeader, explainLock } from './explain.ts'
import { declare, FunctionContext } from './functions/function-context.ts'
import { groupFunctions } from './functions/group-functions.ts'
import { keyValueFunctions } from './functions/key-value-functions.ts'
import { lockFunctions } from './functions/lock-functions.ts'
import { Rights } from './functions/rights.ts'
import { coordinationService } from './functions/service.ts'
import { MemberReport } from './member-report.ts'
import type { RaftSnapshot } from './metrics.ts'
import { COORDINATION_TOPICS } from './raft/transport.ts'
import { type Ask, createLeaderClient } from './requests/leader-client.ts'
import { AT_LEADER, type LeaderAnswer, OtherMembers } from './requests/other-members.ts'
import type { CoordinationRequest } from './requests/requests.ts'

const EXPLAIN_MS = 5_000

export function createRunningCoordination(host: SystemHost): System<Coordination, RaftSnapshot> {
  const { env, settings } = host
  const others = new OtherMembers(env, settings.clusterId)
  const member = new CoordinationMember(host, others)
  const report = new MemberReport(host, member, others)
  const ask = withLocksMeasured(createLeaderClient(env, member, others), host, member)
  // If no rules are configured, every caller may do everything.
  const { coordinationRights: rules } = settings
  const rights = rules.length === 0 ? undefined : new Rights(rules)
  const context = new FunctionContext(ask, env.random, settings.clusterId, rights)
  let isLeaving = false

  function join(fabric: FabricHost): FabricPart {
    others.join(fabric)
    member.join(fabric)
    return {
      messages: [
        {
          type: 'control',
          topicPrefix: COORDINATION_TOPICS,
          receive: (_from, message) => member.receive(message),
        },
      ],
      linked(nodeId, isUp) {
        const node = comparableNodeUrl(nodeId)
        if (isUp && member.nodes.includes(node) && others.isPython(node))
          env.log.scope('raft.impl').error(`no coordination group: ${pythonProblem(node)}`)
      },
      explanations: {
        lock: async (name) => explainLock(name, await ask({ ask: 'lock', name }, EXPLAIN_MS)),
        leader: () => explainLeader(report.status(), member.leaders),
      },
    }
  }

  return {
    api: createCoordination(
      env,
      coordinationService(env, ask, () => member.node),
    ),
    functions: [
      ...keyValueFunctions(context),
      ...lockFunctions(context),
      ...groupFunctions(context, member, report),
      ...memberFunctions(member, others),
    ],
    restore: () => member.restore(),
    join,
    start: () => member.start(),
    takeOut(isOut) {
      isLeaving = isOut
    },
    majorities: () => [
      {
        what: 'the coordination group',
        members: member.nodes,
        missing: member.unreachable().missing,
      },
    ],
    drain: () => member.drain(),
    stop: () => member.stop(),
    rows: (type) => report.rows(type),
    snapshot: () => report.snapshot(),
    facts: () => ({ coordination: report.facts(isLeaving) }),
  }
}

/** Labels the node's own requests for locks, and records the requests that no leader answers. */
function withLocksMeasured(ask: Ask, host: SystemHost, { lockMeters }: CoordinationMember): Ask {
  if (lockMeters === undefined) return ask
  return (request, timeoutMs) => {
    if (request.ask !== 'acquire') return ask(request, timeoutMs)
    const origin = request.origin ?? host.ownOrigin?.().text
    const answer = ask({ ...request, origin }, timeoutMs)
    answer.catch((error: unknown) => lockMeters.failed(request.name, origin, errorLine(error)))
    return answer
  }
}

/** Returns the RPC functions that only other members call. */
function memberFunctions(member: CoordinationMember, others: OtherMembers) {
  const atLeader = async (call: Call, text: string): Promise<LeaderAnswer> => {
    try {
      const request = JSON.parse(text) as CoordinationRequest
      return { value: await member.answer(request, call.remainingMs()) }
    } catch (error) {
      if (error instanceof NotLeaderError || error instanceof OutcomeUnknownError)
        return { moved: error.message }
      throw error
    }
  }
  return [
    declare(
      AT_LEADER,
      'For other members: a request for the leader of the group.',
      'dict',
      { request: 'str' },
      atLeader,
      { authorize: forNodes((connectionId) => others.isLink(connectionId)) },
    ),
    declare('raft_member', 'The name of the member that this node has.', 'dict', {}, () => ({
      member: member.id,
      isEmpty: !member.isUsed,
    })),
  ]
}
