/** Parses an HTTP request for an action. */
import { Type } from 'typebox'
import { isObject } from '../../../core/base/index.ts'
import { ACTION_PERMISSIONS, frameSchema } from '../../../core/wire/index.ts'
import { type ManagementOrder, RequestRefusal } from '../../../observe/http-api/index.ts'
import { type ActionTable, checkedBody, type ListedAction, parsedBody } from './action-table.ts'
import type { Target } from './action-targets.ts'
import type { ActionOrder } from './order.ts'

export interface ActionRequest {
  readonly action: ListedAction
  readonly order: Omit<ActionOrder, 'at' | 'id' | 'node_id'>
  /**
   * The target's name as the caller typed it to confirm the action, or undefined if it was not
   * given.
   */
  readonly confirm: string | undefined
}

type Body = Readonly<Record<string, unknown>>

const SWITCH = { true: true, '': true, 1: true, false: false, 0: false } as const
/** The command line of 0.8.0 sends this to `drain`, and undrains with `{"enabled": false}`. */
const drainSwitch = frameSchema(Type.Object({ enabled: Type.Optional(Type.Boolean()) }))

/**
 * @throws {RequestRefusal} With status 400 if the request is invalid, or 403 if the actor may not
 *   use `force`.
 */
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
    throw new RequestRefusal(400, 'give a "reason", which other operators will see')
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
      // Prefix the key with the actor, because two people may choose the same key.
      key: idempotencyKey === undefined ? null : `${actor} ${idempotencyKey}`,
    },
  }
}

/**
 * Removes null fields, which count as omitted.
 * @throws {RequestRefusal} With status 400 if the body is not an object.
 */
function withoutNulls(body: unknown): Body {
  if (body === undefined || body === null) return {}
  if (!isObject(body)) throw new RequestRefusal(400, 'the body must be a JSON object')
  return Object.fromEntries(Object.entries(body).filter(([, value]) => value !== null))
}

/**
 * Returns the action that a body requests. A drain request with `enabled` may mean an undrain.
 * @throws {RequestRefusal} With status 400 if `enabled` is not a boolean.
 */
function resolveAction(
  action: ListedAction,
  body: Body,
  table: ActionTable,
): { readonly action: ListedAction; readonly body: Body } {
  const { name, subject } = action.definition
  if (subject !== 'node' || name !== 'drain' || !('enabled' in body)) return { action, body }
  const { enabled, ...others } = body
  const { enabled: isOn = true } = parsedBody(drainSwitch, { enabled })
  return { action: isOn ? action : (table.find('node', 'undrain') ?? action), body: others }
}

/** @throws {RequestRefusal} With status 400 if the value is not a recognised boolean. */
export function isDryRun(asked: unknown = 'false'): boolean {
  const known = SWITCH[String(asked) as keyof typeof SWITCH]
  if (known === undefined)
    throw new RequestRefusal(400, `dry_run is true or false, not ${JSON.stringify(asked)}`)
  return known
}
