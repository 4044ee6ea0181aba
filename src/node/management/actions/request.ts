/** Reads what somebody asks for by HTTP. */
import { Type } from 'typebox'
import { isObject } from '../../../base/index.ts'
import { type ManagementOrder, RequestRefusal } from '../../../http-api/index.ts'
import { ACTION_PERMISSIONS, frameSchema } from '../../../wire/index.ts'
import { type ActionTable, checkedBody, type ListedAction, parsedBody } from './action-table.ts'
import type { Target } from './action-targets.ts'
import type { ActionOrder } from './order.ts'

export interface ActionRequest {
  readonly action: ListedAction
  readonly order: Omit<ActionOrder, 'at' | 'id' | 'node_id'>
  /** The name of the thing, as typed by whoever asks; undefined: it was not typed. */
  readonly confirm: string | undefined
}

type Body = Readonly<Record<string, unknown>>

const SWITCH = { true: true, '': true, 1: true, false: false, 0: false } as const
/** Programs of release 0.2.0 take a drained node back with `{"enabled": false}`. */
const earlierDrain = frameSchema(Type.Object({ enabled: Type.Optional(Type.Boolean()) }))

/** @throws RequestRefusal 400 or 403 */
export function actionRequest(
  listed: ListedAction,
  asked: ManagementOrder,
  target: Target,
  table: ActionTable,
): ActionRequest {
  const { actor, address, idempotencyKey, permissions } = asked
  const { action, body } = resolveAction(listed, withoutNulls(asked.body), table)
  const { confirm, force = false, reason, ...input } = checkedBody(action, body)
  if (force && !permissions.includes('administer'))
    throw new RequestRefusal(403, `${actor} may not use force: it needs the permission administer`)
  const isDry = isDryRun(asked.query.dry_run)
  const why = reason?.trim() || null
  if (action.definition.needsReason && why === null && !isDry)
    throw new RequestRefusal(400, 'say why as "reason": others see it')
  return {
    action,
    confirm,
    order: {
      subject: action.definition.subject,
      action: action.definition.name,
      ...target,
      input,
      reason: why,
      force,
      dry_run: isDry,
      actor,
      address,
      permissions: ACTION_PERMISSIONS.filter((one) => permissions.includes(one)),
      // Two people may take the same key.
      key: idempotencyKey === undefined ? null : `${actor} ${idempotencyKey}`,
    },
  }
}

/**
 * Members that are null count as left out.
 * @throws RequestRefusal 400
 */
function withoutNulls(body: unknown): Body {
  if (body === undefined || body === null) return {}
  if (!isObject(body)) throw new RequestRefusal(400, 'the body must be a JSON object')
  return Object.fromEntries(Object.entries(body).filter(([, value]) => value !== null))
}

/**
 * The action that a body asks for: a drain of release 0.2.0 may be an undrain.
 * @throws RequestRefusal 400
 */
function resolveAction(
  action: ListedAction,
  body: Body,
  table: ActionTable,
): { readonly action: ListedAction; readonly body: Body } {
  const { name, subject } = action.definition
  if (subject !== 'node' || name !== 'drain' || !('enabled' in body)) return { action, body }
  const { enabled, ...others } = body
  const { enabled: isOn = true } = parsedBody(earlierDrain, { enabled })
  return { action: isOn ? action : (table.find('node', 'undrain') ?? action), body: others }
}

/** @throws RequestRefusal 400 */
function isDryRun(asked: unknown = 'false'): boolean {
  const known = SWITCH[String(asked) as keyof typeof SWITCH]
  if (known === undefined)
    throw new RequestRefusal(400, `dry_run is true or false, not ${JSON.stringify(asked)}`)
  return known
}
