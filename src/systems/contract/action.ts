/**
 * An action: what an operator can do to something that a system has. Path, command, button, record
 * and documentation follow from its declaration in {@link SystemDefinition.actions}. It runs on the
 * node that has the thing, whichever node was asked.
 */
import type { Static, TObject, TSchema } from 'typebox'
import type { Catalog } from '../../fabric/index.ts'
import {
  type ActionPermission,
  FORCE_NEEDED,
  MpregError,
  type OfferedAction,
  type Subject,
} from '../../wire/index.ts'

/**
 * An action throws it where others would be harmed: an administrator can do it all the same, with
 * force.
 */
export class NeededError extends MpregError {
  override readonly name = 'NeededError'
  readonly code = FORCE_NEEDED
}

export type ActionMembers = Readonly<Record<string, TSchema>>

/**
 * @template Api of the system: what its `create` returns as `api`
 * @template Members of the input, by name
 */
export interface ActionDefinition<Api = unknown, Members extends ActionMembers = ActionMembers> {
  /** What it is done to: `queue`. */
  readonly subject: string
  /** One word, or several with hyphens; part of the path and of the command. */
  readonly name: string
  /** For a button: `Send back`. */
  readonly title: string
  /** One sentence. */
  readonly description: string
  /** Completes "NAME was": `paused`. */
  readonly done: string
  readonly permission: ActionPermission
  /** What it takes, each with a description. Default: nothing. */
  readonly input?: Members
  /** Refused without a reason: others have to know it. */
  readonly needsReason?: boolean
  /** Something is gone for good: whoever asks has to repeat the name. */
  readonly confirm?: boolean
  /** See {@link OfferedAction}. Default: always. */
  readonly offeredWhen?: NonNullable<OfferedAction['offered_when']>
  /** The action that takes it back, with the same subject and without input. */
  readonly undoneBy?: string
  /** Does the same, followed by the name. Default: `mpreg act SUBJECT NAME`. */
  readonly command?: string
  /** Pages show it among further actions. */
  readonly isRare?: boolean
  /**
   * The node stops working for others: refused for one that they need, unless an admin forces it.
   */
  readonly takesNodeOut?: boolean
  /**
   * All nodes share what it changes: the node that is asked does it, and the name is the same in
   * all clusters.
   */
  readonly isShared?: boolean
  /**
   * What it changes ends with the process. Default: if the node is killed meanwhile, it runs again
   * after the restart.
   */
  readonly endsWithProcess?: boolean
  /**
   * The caller waits however long the action takes, because the answer is the only copy of its
   * result. Other actions answer `accepted` after 8 seconds and continue in the background.
   */
  readonly isAwaited?: boolean
  /**
   * What would be done, as one sentence with numbers: `95 messages go back to mails`.
   * @throws Error with the reason why it can not be done, NeededError
   */
  preview(api: Api, order: ActionOrder<Static<TObject<Members>>>): string | Promise<string>
  /**
   * May be called a second time for one order, after a restart: what was done by then must not be
   * done again.
   * @throws Error with the reason why it was not done, NeededError
   */
  run(
    api: Api,
    order: ActionOrder<Static<TObject<Members>>>,
  ): ActionOutcome | Promise<ActionOutcome>
}

export interface ActionOrder<Input = object> {
  /** Of the thing, without its cluster. */
  readonly name: string
  /** As paths have it: the URL of a node, `CLUSTER/NAME` of other things. */
  readonly target: string
  readonly input: Input
  /** Of its record: the same on all nodes that carry it out, and if it is run again. */
  readonly id: string
  /** When it was given, Unix seconds by the clock of the node that carries it out. */
  readonly at: number
  readonly actor: string
  /** From where. */
  readonly address: string
  /** In the words of the actor; null: none was given. */
  readonly reason: string | null
  readonly isForced: boolean
  /** The node was killed while it ran: some of it may be done. */
  readonly isResumed: boolean
}

export interface ActionOutcome {
  /** One sentence with numbers: what was done. Default: "NAME was DONE". */
  readonly summary?: string
  /** `accepted`: it goes on. `unchanged`: it was so before. Default: `applied`. */
  readonly status?: 'accepted' | 'unchanged'
  readonly details?: object
  /** Links of the record. Default: to the thing. */
  readonly subjects?: readonly Subject[]
  /** What takes it back. Default: {@link ActionDefinition.undoneBy}. */
  readonly undo?: {
    readonly action: string
    readonly input?: object
    /** Of the thing, where it is another one. */
    readonly name?: string
    /** Of the only monitoring service that can do it; default: any. */
    readonly url?: string
  } | null
  /** The details are for the eyes of who asked alone, and are not stored. */
  readonly isSecret?: boolean
}

/** Finds the things that actions are done to. */
export interface ActionSubject<Api = unknown> {
  /** Nodes that announce a thing of this name. Default: all nodes with the system are asked. */
  announcedBy?(catalog: Pick<Catalog, 'queues'>, clusterId: string, name: string): readonly string[]
  /**
   * Whether this node has it. Nodes that answer the same text share one thing, and the action runs
   * on one of them; where they differ, it runs on each. Undefined: it has none.
   */
  partOf(api: Api, name: string, nodeId: string): string | undefined
}

/** Declares the actions on one kind of thing, each with the type of its own input. */
export function actionsOn<Api>(subject: string) {
  return <Members extends ActionMembers>(
    action: Omit<ActionDefinition<Api, Members>, 'subject'>,
  ): ActionDefinition => ({ subject, ...action }) as unknown as ActionDefinition
}
