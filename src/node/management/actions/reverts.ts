/**
 * Undoes the change in an audit record by running the undo action that the record names. The action
 * runs only once, on whichever node it concerns.
 */
import { Type } from 'typebox'
import { isObject } from '../../../core/base/index.ts'
import {
  type ActionCall,
  type AuditRecord,
  actionRequest as bodyMembers,
  managementAnswers,
} from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import { changedSince } from '../../../observe/audit/index.ts'
import {
  type ManagementCommand,
  type ManagementOrder,
  RequestRefusal,
} from '../../../observe/http-api/index.ts'
import type { ActionOrders } from './action-orders.ts'
import type { ActionTable } from './action-table.ts'
import type { ActionTargets } from './action-targets.ts'
import { actionRequest, isDryRun } from './request.ts'

export interface RevertsDeps {
  readonly table: ActionTable
  readonly targets: Pick<ActionTargets, 'resolve'>
  readonly orders: Pick<ActionOrders, 'perform'>
  readonly audit: Pick<Audit, 'record'>
  /** Returns the audit records of all nodes in the cluster, newest first. */
  records(): Promise<readonly AuditRecord[]>
}

export function revertCommand(deps: RevertsDeps): ManagementCommand {
  const refuse = async ({ actor, address, params }: Refused, why: string): Promise<void> => {
    const text = `Change ${params.id} was not undone: ${why}`
    await deps.audit.record({ actor, address, outcome: 'refused', text })
  }
  return {
    method: 'POST',
    path: '/audit/{id}/revert',
    description:
      'Undo a change by the id of its audit record, unless its subject has changed again since. Requires permission for the action that undoes it',
    // The undo action itself may require a higher permission.
    permission: 'acknowledge',
    query: { dry_run: 'true: change nothing, and answer what would be done' },
    body: Type.Object({ ...bodyMembers }),
    answer: managementAnswers['/audit/{id}/revert'],
    async run(asked) {
      const { id = '' } = asked.params
      const records = await deps.records()
      const at = records.findIndex((one) => one.id === id)
      const record = records[at]
      if (record === undefined)
        throw new RequestRefusal(
          404,
          `no reachable node has a recent record ${id}: mpreg audit list shows the ids`,
        )
      const found = undoCallFor(record, records.slice(0, at))
      if ('why' in found) {
        if (!isDryRun(asked.query.dry_run)) await refuse(asked, found.why)
        throw new RequestRefusal(409, found.why)
      }
      return runUndo(deps, asked, id, found.call)
    },
    denied: (asked, why) => void refuse(asked, why),
  }
}

type Refused = Pick<ManagementOrder, 'actor' | 'address' | 'params'>

/**
 * Returns the call that undoes a record, or the reason why it cannot be undone.
 * @param after The later records, newest first.
 */
function undoCallFor(
  record: AuditRecord,
  after: readonly AuditRecord[],
): { readonly call: ActionCall } | { readonly why: string } {
  const { outcome, taken_back: by, undo, undo_call: call } = record
  if (outcome === 'refused') return { why: 'it was refused, so there is nothing to undo' }
  if (by !== undefined) return { why: `${by.actor} has already undone it` }
  if (!call)
    return {
      why:
        undo === null
          ? `it cannot be undone: ${record.text}`
          : `only this command undoes it: ${undo}`,
    }
  const since = changedSince(record, after)
  return since === undefined
    ? { call }
    : { why: `${since.actor} has changed it since: ${since.text}` }
}

/**
 * Runs the undo action. Rejects with `RequestRefusal` if it is refused or there is nothing left to
 * undo.
 */
async function runUndo(
  { orders, table, targets }: RevertsDeps,
  asked: ManagementOrder,
  id: string,
  { action, command, id: target, input, subject }: ActionCall,
): Promise<object> {
  const { body } = asked
  const listed = table.find(subject, action)
  if (listed === undefined)
    throw new RequestRefusal(
      409,
      `this node has no action ${subject} ${action}: ask another one, or run: ${command}`,
    )
  const wrong = isObject(body) && Object.keys(body).find((name) => !(name in bodyMembers))
  if (wrong)
    throw new RequestRefusal(
      400,
      `the body has "${wrong}". It can have ${Object.keys(bodyMembers).join(', ')}`,
    )
  const whole = { ...asked, body: isObject(body) ? { ...input, ...body } : (body ?? input) }
  const request = actionRequest(listed, whole, targets.resolve(subject, target), table)
  // The key depends only on the record, so the undo runs once, regardless of the actor and the node
  // that is asked.
  const order = { ...request.order, key: `revert ${id}`, reverts: id }
  const { is_repeated: isRepeated, ...answer } = await orders.perform({ ...request, order })
  if (answer.status === 'unchanged')
    throw new RequestRefusal(409, `there is nothing left to undo: ${answer.summary}`)
  if (isRepeated === true) throw new RequestRefusal(409, 'it was already undone')
  return answer
}
