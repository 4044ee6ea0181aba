/**
 * An order to perform an action, as sent from the node that received the request to the node that
 * executes it, and the order's possible outcomes.
 */
import { describeThrown } from '../../../core/base/index.ts'
import type {
  ActionCall,
  ActionPermission,
  RefusalReason,
  Subject,
} from '../../../core/wire/index.ts'

export interface ActionOrder {
  /** The id of the order's audit record, which is the same on all nodes involved. */
  readonly id: string
  /** The node that executes the order. */
  readonly node_id: string
  readonly subject: string
  readonly action: string
  /**
   * The target as used in paths and commands: the URL for a node, and `CLUSTER/NAME` for anything
   * else.
   */
  readonly target: string
  readonly cluster_id: string | null
  /** The target's display name, for messages. */
  readonly name: string
  readonly input: Readonly<Record<string, unknown>>
  readonly reason: string | null
  readonly force: boolean
  readonly dry_run: boolean
  readonly actor: string
  readonly address: string
  /** The actor's permissions. */
  readonly permissions: readonly ActionPermission[]
  /**
   * The actor's idempotency key, so that a repeated order is executed only once. Null if the order
   * will not be repeated.
   */
  readonly key: string | null
  /** The id of the audit record of the change that this order undoes. */
  readonly reverts?: string
  /** The time of the order in Unix seconds, by the clock of the executing node. */
  readonly at: number
}

export interface Done {
  readonly status: 'applied' | 'accepted' | 'unchanged' | 'dry_run'
  /** A one-sentence description of the result. */
  readonly summary: string
  readonly details: Readonly<Record<string, unknown>>
  readonly undo: ActionCall | null
  /** The id of the audit record, or null for a dry run. */
  readonly audit_id: string | null
  /** The links for the audit record. By default it links to the target. */
  readonly subjects?: readonly Subject[]
  /** If set, the details are secret and are not stored. */
  readonly is_secret?: boolean
  /** Set if the order was executed earlier and this is the stored result. */
  readonly is_repeated?: boolean
}

export interface Refused {
  readonly refusal: {
    /** The HTTP status code. */
    readonly status: number
    readonly message: string
    /** Values that would have been accepted. */
    readonly suggestions?: readonly string[]
    /** Set if the action may have been performed despite the refusal. */
    readonly is_unknown?: boolean
    /** A machine-readable reason, set if a client can act on it. */
    readonly reason?: RefusalReason
  }
}

export type OrderOutcome = Done | Refused

export function refused(
  status: number,
  message: string,
  more: Omit<Refused['refusal'], 'message' | 'status'> = {},
): Refused {
  return { refusal: { status, message, ...more } }
}

export function isRefused(outcome: OrderOutcome): outcome is Refused {
  return 'refusal' in outcome
}

/** Returns the target of an order as it appears in a sentence. */
export function whatOf({ name, subject }: Pick<ActionOrder, 'name' | 'subject'>): string {
  return subject === 'node' ? name : `${subject} ${name}`
}

/** Returns the first line of an error's message, without the error's name. */
export function reasonOf(error: unknown): string {
  return describeThrown(error).message.split('\n', 1)[0] as string
}
