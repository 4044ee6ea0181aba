/**
 * The actions that can be performed on nodes, queues and the resources of other systems, as `GET
 * /mgmt/v1/actions` lists them, and their results.
 *
 * Each action is declared once, by the system that performs it. Its path is `POST
 * /mgmt/v1/{subject}/{id}/{name}`, and its body has the members of its `input` plus those of
 * {@link actionRequest}. With `?dry_run=true`, nothing is changed and the response describes what
 * would happen.
 */
import { Type } from 'typebox'
import {
  anything,
  flag,
  list,
  mapOf,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
} from './monitoring-fields.ts'

/**
 * The permissions that an action can require. `acknowledge` is for actions that change no node, and
 * is available to any user who may acknowledge problems, even without `mgmt_enabled`. `operate` is
 * for operators and admins, and `administer` is for admins only.
 */
export const ACTION_PERMISSIONS = ['acknowledge', 'operate', 'administer'] as const
export type ActionPermission = (typeof ACTION_PERMISSIONS)[number]

/** An entry in the list of actions that the caller is allowed to perform. */
export const offeredAction = record({
  /**
   * The kind of resource that the action applies to, such as `node` or `queue`. The resource's id
   * is as in `subject.id`: the URL for a node, and `CLUSTER/NAME` for a queue.
   */
  subject: text,
  name: text,
  /** The label for a button, such as `Send back`. */
  title: text,
  /** A one-sentence description of the action. */
  description: text,
  permission: oneOf(ACTION_PERMISSIONS),
  /**
   * True if the action removes something permanently. The user must then type the subject's name,
   * which is sent as `confirm`.
   */
  confirm: flag,
  /**
   * The JSON Schema of the action's input object. Each property has a description, and those that
   * are not `required` may be omitted.
   */
  input: mapOf(anything),
  /**
   * The condition under which the action is offered, or null if it always is. The action is offered
   * while `member`, in the subject's own API response, is absent or has one of `values`. For this
   * comparison an object counts as `true` and null as `false`.
   */
  offered_when: nullable(record({ member: text, values: list(Type.Union([text, flag])) })),
  /**
   * The action that undoes this one. It is null if there is none, or if undoing depends on the
   * result, in which case see `undo` in the response.
   */
  undone_by: nullable(text),
  /** If true, the action is refused without a `reason`. If absent, the reason is optional. */
  needs_reason: optional(flag),
  /** If true, the dashboard lists the action among the less common ones. */
  rare: optional(flag),
})
export type OfferedAction = ReadOnly<typeof offeredAction>

/** The refusal reason which means that an administrator can override the refusal with `force`. */
export const FORCE_NEEDED = 'force_needed'
/**
 * Machine-readable reasons for refusals that a client can act on. The dashboard and the CLI check
 * these, never the message text.
 */
export const REFUSAL_REASONS = [FORCE_NEEDED] as const
export type RefusalReason = (typeof REFUSAL_REASONS)[number]

/** The maximum length of a reason, in characters. */
export const REASON_MAX = 500

/**
 * The members that the request body of any action may have. They also apply to `POST
 * /audit/{id}/revert`.
 */
export const actionRequest = {
  /** Why the action is performed. The reason is stored in the audit log. */
  reason: optional(Type.String({ maxLength: REASON_MAX })),
  /**
   * The name of the subject, for actions that require confirmation. Without it, such an action
   * fails with status 428.
   */
  confirm: optional(text),
  /**
   * Performs the action even if that leaves a cluster without a healthy node, a Raft group without
   * a majority, or a cluster without a route. Only admins may use it.
   */
  force: optional(flag),
} as const

/** An action with all its arguments, ready to be sent. */
export const actionCall = record({
  subject: text,
  id: text,
  action: text,
  input: mapOf(anything),
  /** The equivalent CLI command. */
  command: text,
})
export type ActionCall = ReadOnly<typeof actionCall>

export const ACTION_STATUSES = ['applied', 'accepted', 'unchanged', 'dry_run'] as const

export const actionResult = {
  /**
   * `accepted` means that the action continues after the response. `unchanged` means that the
   * subject was already in the requested state.
   */
  status: oneOf(ACTION_STATUSES),
  /** The id of the action's audit record, or null for a dry run, which is not recorded. */
  audit_id: nullable(text),
  /**
   * One sentence, with numbers, about what was done or would be done, such as `95 messages go back
   * to mails`.
   */
  summary: text,
  /** Details specific to the action, mostly numbers. */
  details: mapOf(anything),
  /** The action that undoes this one, or null if there is none or nothing was changed. */
  undo: nullable(actionCall),
  /** The equivalent CLI command. */
  command: text,
  /** The value that must be sent as `confirm`, or null if no confirmation is needed. */
  confirm: nullable(text),
} as const
