/**
 * What can be done to nodes, queues and whatever systems have, as `GET /mgmt/v1/actions` lists it,
 * and what comes back.
 *
 * An action is declared once, by the system that does it. Its path is `POST
 * /mgmt/v1/{subject}/{id}/{name}`, and its body has the members of its `input` beside those of
 * {@link actionRequest}. With `?dry_run=true` nothing is changed, and the answer says what would
 * be.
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
 * `acknowledge`: whoever may acknowledge, also without `mgmt_enabled`; for what changes no node.
 * `operate`: operators and admins may. `administer`: admins only.
 */
export const ACTION_PERMISSIONS = ['acknowledge', 'operate', 'administer'] as const
export type ActionPermission = (typeof ACTION_PERMISSIONS)[number]

/** One row of the table of actions, for whoever may do it. */
export const offeredAction = record({
  /**
   * What it is done to: `node`, `queue`, … Its id is that of `subject.id`: a node's URL,
   * `CLUSTER/NAME` for a queue.
   */
  subject: text,
  name: text,
  /** For a button: `Send back`. */
  title: text,
  /** One sentence. */
  description: text,
  permission: oneOf(ACTION_PERMISSIONS),
  /**
   * Removes something for good: the name of the subject has to be typed, and is sent as `confirm`.
   */
  confirm: flag,
  /**
   * JSON Schema of an object. Each property has a description; those that are not `required` can be
   * left out.
   */
  input: mapOf(anything),
  /**
   * Offered while this member of the subject, as its own path answers it, has one of the values, or
   * is absent. An object counts as `true`, null as `false`. Null: always.
   */
  offered_when: nullable(record({ member: text, values: list(Type.Union([text, flag])) })),
  /**
   * Another action that takes it back. Null: there is none, or what it takes depends on the result:
   * see `undo` of the answer.
   */
  undone_by: nullable(text),
  /** Refused without a `reason`. Absent: it can be left out. */
  needs_reason: optional(flag),
  /** True: pages show it among further actions. */
  rare: optional(flag),
})
export type OfferedAction = ReadOnly<typeof offeredAction>

/** An administrator can do it all the same, with `force`. */
export const FORCE_NEEDED = 'force_needed'
/**
 * Why something was refused, where a program can do something about it. Page and commands read it,
 * never the message.
 */
export const REFUSAL_REASONS = [FORCE_NEEDED] as const
export type RefusalReason = (typeof REFUSAL_REASONS)[number]

/** Characters. */
export const REASON_MAX = 500

/** Members that the body of every action can have, and that of `POST /audit/{id}/revert`. */
export const actionRequest = {
  /** Kept in the record. */
  reason: optional(Type.String({ maxLength: REASON_MAX })),
  /** The name of the subject, where the action asks for it. Without it the answer is 428. */
  confirm: optional(text),
  /**
   * Also if that leaves a cluster without a healthy node, a group without a majority, or a cluster
   * without a route. Admins only.
   */
  force: optional(flag),
} as const

/** An action with all that it takes, ready to be sent. */
export const actionCall = record({
  subject: text,
  id: text,
  action: text,
  input: mapOf(anything),
  /** The same for a terminal. */
  command: text,
})
export type ActionCall = ReadOnly<typeof actionCall>

export const ACTION_STATUSES = ['applied', 'accepted', 'unchanged', 'dry_run'] as const

export const actionResult = {
  /** `accepted`: it goes on after the answer. `unchanged`: it was so before. */
  status: oneOf(ACTION_STATUSES),
  /** Of its record; null for a dry run, which has none. */
  audit_id: nullable(text),
  /** One sentence with numbers: what was done, or what would be: `95 messages go back to mails`. */
  summary: text,
  /** What the action itself reports, numbers first of all. */
  details: mapOf(anything),
  /** Takes it back; null: nothing does, or nothing was changed. */
  undo: nullable(actionCall),
  /** The equal command. */
  command: text,
  /** What must be sent as `confirm`; null: nothing. */
  confirm: nullable(text),
} as const
