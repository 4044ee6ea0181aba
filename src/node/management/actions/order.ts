/**
 * An order to do something, as it goes from the node that was asked to the one that it concerns,
 * and what became of it.
 */
import { describeThrown } from '../../../base/index.ts'
import type { ActionCall, ActionPermission, RefusalReason, Subject } from '../../../wire/index.ts'

export interface ActionOrder {
  /** Of its record, at all nodes that take part. */
  readonly id: string
  /** That carries it out. */
  readonly node_id: string
  readonly subject: string
  readonly action: string
  /** The thing, for paths and commands: a node's URL, `CLUSTER/NAME` of anything else. */
  readonly target: string
  readonly cluster_id: string | null
  /** For sentences. */
  readonly name: string
  readonly input: Readonly<Record<string, unknown>>
  readonly reason: string | null
  readonly force: boolean
  readonly dry_run: boolean
  readonly actor: string
  readonly address: string
  /** What the actor may do. */
  readonly permissions: readonly ActionPermission[]
  /** Of the actor for this order: repeated, it is done once. Null: it will not be repeated. */
  readonly key: string | null
  /** Id of the record of what it takes back. */
  readonly reverts?: string
  /** Unix seconds, by the clock of the node that carries it out. */
  readonly at: number
}

export interface Done {
  readonly status: 'applied' | 'accepted' | 'unchanged' | 'dry_run'
  /** One sentence. */
  readonly summary: string
  readonly details: Readonly<Record<string, unknown>>
  readonly undo: ActionCall | null
  /** Of the record; null for a dry run. */
  readonly audit_id: string | null
  /** Links of the record, if not to the thing. */
  readonly subjects?: readonly Subject[]
  /** The details are not stored. */
  readonly is_secret?: boolean
  /** It was done before: this is the answer of then. */
  readonly is_repeated?: boolean
}

export interface Refused {
  readonly refusal: {
    /** Of HTTP. */
    readonly status: number
    readonly message: string
    /** What would have been accepted. */
    readonly suggestions?: readonly string[]
    /** It may have been done all the same. */
    readonly is_unknown?: boolean
    /** For programs, where there is something that they can do about it. */
    readonly reason?: RefusalReason
  }
}

export type Outcome = Done | Refused

export function refused(
  status: number,
  message: string,
  more: Omit<Refused['refusal'], 'message' | 'status'> = {},
): Refused {
  return { refusal: { status, message, ...more } }
}

export function isRefused(outcome: Outcome): outcome is Refused {
  return 'refusal' in outcome
}

/** What it is done to, as it stands in a sentence. */
export function whatOf({ name, subject }: Pick<ActionOrder, 'name' | 'subject'>): string {
  return subject === 'node' ? name : `${subject} ${name}`
}

/** Why something was not done, for people: without the name of the error. */
export function reasonOf(error: unknown): string {
  return describeThrown(error).message.split('\n', 1)[0] as string
}
