/** Lists the actions of operators with their inputs, so that a new action is tried by itself. */
import { definitions } from '../../../../src/node/host/systems/definitions.ts'
import { nodeActions } from '../../../../src/node/management/actions/node-actions.ts'
import { problemActions } from '../../../../src/node/management/actions/problem-actions.ts'
import { silenceActions } from '../../../../src/node/management/actions/silence-actions.ts'
import { clientActions } from '../../../../src/node/management/clients/client-actions.ts'
import { STRANGER } from './other-values.ts'

export interface OtherAction {
  readonly subject: string
  readonly action: string
  readonly input: Readonly<Record<string, unknown>>
}

/** In an input, these stand for the cluster of the far node and for a neighbour of the odd one. */
export const FAR_CLUSTER = '(far cluster)'
export const NEIGHBOR = '(neighbour)'

const IS_NOTICE = 'It only decides who hears of a problem.'
const NEEDS_JOBS = 'It concerns single jobs, and the traffic has only messages.'

/** The actions that are not tried, each with its reason. A subject covers all its actions. */
const EXEMPT_ACTIONS: Readonly<Record<string, string>> = {
  problem: IS_NOTICE,
  kind: IS_NOTICE,
  cluster: IS_NOTICE,
  client: 'The client connects again at once, so nothing lasts.',
  token: 'The traffic has no signed token. `test/cluster/tokens` checks what a revoked one gets.',
  tags: NEEDS_JOBS,
  event: NEEDS_JOBS,
  'queue job-retry': NEEDS_JOBS,
  'queue job-cancel': NEEDS_JOBS,
  'queue job-signal': NEEDS_JOBS,
  'queue job-fork': NEEDS_JOBS,
  'queue job-erase': NEEDS_JOBS,
  'queue move': 'It needs a second queue, and ends with the messages that it has moved.',
  'node restart': 'It needs a supervisor. The situation `returns` restarts a node.',
  'node reload-settings': 'It needs a file. Each setting that it can change is tried by itself.',
}

/** An action that is missing here is tried without inputs, and fails the check if it needs any. */
const INPUTS: Readonly<Record<string, readonly OtherAction['input'][]>> = {
  'node silence': [{ minutes: 5 }],
  'node log': [{ level: 'ERROR' }],
  'node dial': [{ url: NEIGHBOR }],
  'node disconnect': [{ peer: NEIGHBOR }],
  'node withdraw-routes': [{ destination_cluster: FAR_CLUSTER }],
  'node link-state': [{ mode: 'disabled' }, { mode: 'prefer' }, { mode: 'only' }],
  'node route-policy': ['import', 'export'].flatMap((direction) => [
    { direction, allowed_destinations: [STRANGER] },
    { direction, max_hops: 1 },
  ]),
  'node namespace-policy': [{ enabled: true, default_allow: false }],
  'queue update': [{ option: 'max_size', value: '1' }],
  'queue delete-messages': [{ message_ids: ['none'] }],
}

export function otherActions(): OtherAction[] {
  const ofSystems = definitions.flatMap(({ actions = [] }) => actions)
  const all = [...problemActions, ...silenceActions, ...nodeActions, ...clientActions, ...ofSystems]
  return all.flatMap(({ name: action, subject }) => {
    const name = `${subject} ${action}`
    if (subject in EXEMPT_ACTIONS || name in EXEMPT_ACTIONS) return []
    return (INPUTS[name] ?? [{}]).map((input) => ({ subject, action, input }))
  })
}
