/**
 * The shape of an entry in the table of queue operations, and the parameters that entries share.
 */
import type { RawJson } from '../../core/wire/codec/json.ts'

export interface QueueOperation {
  readonly summary: string
  /** The parameters, in the order in which positional callers pass them. */
  readonly input: Readonly<Record<string, Parameter<unknown>>>
  readonly output: { readonly type: string }
  /** Set if a call must run on the node that receives it. */
  readonly runsWhereItArrives?: true
  /**
   * The role that an operator needs, if operators use the operation. A client needs the right to
   * call the function instead.
   */
  readonly permission?: 'read' | 'operate' | 'administer'
  /** Completes "queue NAME was" in the audit log. An operation without it is not recorded. */
  readonly done?: string
  /** The name of the action and command that undo the operation. */
  readonly undoneBy?: string
}

/** A parameter as the function's specification lists it. `T` is its type in TypeScript. */
export interface Parameter<T> {
  readonly type: string
  readonly doc: string
  readonly default?: T
  /** Set on a last parameter that takes all remaining arguments, as a list. */
  readonly kind?: 'var_positional'
}

/**
 * An argument of a raw function. An object that contains a number such as 1.0 arrives as unparsed
 * JSON.
 */
export type RawArgument<T> = T | RawJson | null

export const required = <T>(type: string, doc = ''): Parameter<T> => ({ type, doc })
export const optional = <T>(
  type: string,
  doc: string,
  otherwise: NoInfer<T>,
): Parameter<T> & { readonly default: T } => ({ type, default: otherwise, doc })
/** Declares a parameter that is null unless it is given. */
export const nullable = <T>(type: string, doc: string) =>
  optional<T | null>(`${type} | None`, doc, null)

/** `answer` is never set. It only carries the type. */
export const output = <T>(type = 'dict'): { readonly type: string; readonly answer?: T } => ({
  type,
})

export const queue_name = required<string>('str', 'name of the queue')
export const local_only = optional<boolean>(
  'bool',
  'do not ask another node that has the queue',
  false,
)
export const max_bytes = nullable<number>(
  'int',
  'of the answer, for links on the way that carry less',
)
/** It precedes required parameters, so a positional call passes null to get the default. */
export const subscriber_id = optional<string>(
  'str | None',
  'who consumes; the same when acknowledging',
  'client',
)
export const attempt = nullable<number>('int', 'the attempt that is meant; null: whichever runs')
/** It follows `local_only`, so that the positions of the released parameters stay. */
export const token = nullable<string>('str', 'the token of the delivery; null: whichever runs')
export const payload = required<unknown>('Any', 'the message')
export const payloads: Parameter<readonly unknown[]> = {
  type: 'Any',
  kind: 'var_positional',
  doc: 'the messages',
}
export const topic = nullable<string>('str', 'of the message; the name of the queue if left out')
export const options = nullable<RawArgument<object>>(
  'dict',
  'priority, delay_seconds, max_retries, headers, replace_key, fair_key and others',
)

/** The parameters with which a consumer gives a message back. */
export const rejection = {
  queue_name,
  message_id: required<string>('str'),
  subscriber_id,
  attempt,
  requeue: optional<boolean>('bool', 'false: it becomes a dead letter', true),
  delay_seconds: nullable<number>(
    'float',
    'before it is delivered again; null: as after a timeout',
  ),
  detail: nullable<string>('str', 'why; kept with a dead letter'),
}

/** The longest wait in one long poll, because intermediate connections may time out. */
export const QUEUE_WAIT_SECONDS_MAX = 20
