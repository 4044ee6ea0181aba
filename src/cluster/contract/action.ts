/**
 * An action is something that an operator can do to a resource of a system. Its HTTP path, CLI
 * command, dashboard button, audit record and documentation are all derived from its declaration in
 * {@link SystemDefinition.actions}. It runs on the node that has the resource, whichever node
 * received the request.
 */
import type { Static, TObject, TSchema } from 'typebox'
import {
  type ActionPermission,
  FORCE_NEEDED,
  MpregError,
  type OfferedAction,
  type Subject,
} from '../../core/wire/index.ts'
import type { Catalog } from '../fabric/index.ts'

/**
 * An action throws this if other parts of the fabric depend on its target and would be harmed. An
 * administrator can still force the action.
 */
export class NeededError extends MpregError {
  override readonly name = 'NeededError'
  readonly code = FORCE_NEEDED
}

export type ActionMembers = Readonly<Record<string, TSchema>>

/**
 * The declaration of an action.
 * @template Api The system's API, which its `create` returns as `api`.
 * @template Members The schemas of the input's members, by name.
 */
export interface ActionDefinition<Api = unknown, Members extends ActionMembers = ActionMembers> {
  /** The kind of resource that the action applies to, such as `queue`. */
  readonly subject: string
  /**
   * The name of the action: one word, or several joined by hyphens. It is part of the HTTP path and
   * the CLI command.
   */
  readonly name: string
  /** The label of the action's button, such as `Send back`. */
  readonly title: string
  /** A one-sentence description of the action. */
  readonly description: string
  /** The past participle that completes the sentence "NAME was …", such as `paused`. */
  readonly done: string
  readonly permission: ActionPermission
  /**
   * The schemas of the action's input members, each with a description. By default the action takes
   * no input.
   */
  readonly input?: Members
  /**
   * Whether the action is refused unless a reason is given, because other operators need to know
   * why it was done.
   */
  readonly needsReason?: boolean
  /**
   * Whether the operator must confirm the action by repeating the resource's name. Set this if the
   * action destroys something permanently.
   */
  readonly confirm?: boolean
  /**
   * The condition under which the action is offered. See {@link OfferedAction}. By default it is
   * always offered.
   */
  readonly offeredWhen?: NonNullable<OfferedAction['offered_when']>
  /**
   * The name of the action that undoes this one. It must have the same subject and take no input.
   */
  readonly undoneBy?: string
  /**
   * The CLI command that performs the action when the resource's name is appended. Defaults to
   * `mpreg act SUBJECT NAME`.
   */
  readonly command?: string
  /**
   * Whether the action is rarely used, so that the dashboard lists it among the additional actions.
   */
  readonly isRare?: boolean
  /**
   * Whether the action takes the node out of service. It is then refused for a node that others
   * depend on, unless an administrator forces it.
   */
  readonly takesNodeOut?: boolean
  /**
   * Returns the setting whose value the action replaces, so that the doctor can name the action.
   */
  replaces?(input: Readonly<Record<string, unknown>>): string
  /**
   * Whether the action changes state that all nodes share. It then runs on the node that receives
   * the request, and the resource's name is the same in all clusters.
   */
  readonly isShared?: boolean
  /**
   * The functions that the action calls. Another cluster may order the action only if it may call
   * these, and also the function `SUBJECT_NAME`.
   */
  readonly calls?: readonly string[]
  /**
   * Whether the action's effect ends with the process. By default, an action that is interrupted
   * because the node is killed runs again after the restart.
   */
  readonly endsWithProcess?: boolean
  /**
   * The inputs that hold a customer's data. With `withholdErrorMessages`, an order that has one of
   * them is not written to disk, so it is not resumed after a restart.
   */
  readonly privateInputs?: readonly string[] | undefined
  /**
   * The caller waits however long the action takes, because the answer is the only copy of its
   * result. Other actions answer `accepted` after 8 seconds and continue in the background.
   */
  readonly isAwaited?: boolean
  /**
   * Describes what the action would do, in one sentence with numbers, such as `95 messages go back
   * to mails`.
   * @throws {Error} With the reason, if the action cannot be done.
   * @throws {NeededError} If the action must be forced.
   */
  preview(api: Api, order: ActionOrder<Static<TObject<Members>>>): string | Promise<string>
  /**
   * Performs the action. After a restart it may be called again for the same order, and must then
   * not repeat the work that was already done.
   * @throws {Error} With the reason, if the action was not done.
   * @throws {NeededError} If the action must be forced.
   */
  run(
    api: Api,
    order: ActionOrder<Static<TObject<Members>>>,
  ): ActionOutcome | Promise<ActionOutcome>
}

export interface ActionOrder<Input = object> {
  /** The name of the resource, without its cluster. */
  readonly name: string
  /**
   * The resource as it appears in HTTP paths: the URL for a node, and `CLUSTER/NAME` for anything
   * else.
   */
  readonly target: string
  readonly input: Input
  /**
   * The id of the action's audit record. It is the same on all nodes that perform the action, and
   * when the action is run again.
   */
  readonly id: string
  /** When the order was given, in Unix seconds by the clock of the node that performs it. */
  readonly at: number
  readonly actor: string
  /** The network address from which the order came. */
  readonly address: string
  /** The reason that the actor gave, or null if there was none. */
  readonly reason: string | null
  readonly isForced: boolean
  /**
   * Whether the action is being run again because the node was killed during an earlier run. Part
   * of the work may already be done.
   */
  readonly isResumed: boolean
}

export interface ActionOutcome {
  /**
   * What was done, in one sentence with numbers. Defaults to "NAME was DONE", with the definition's
   * `done`.
   */
  readonly summary?: string
  /**
   * `accepted` means that the work continues in the background. `unchanged` means that the resource
   * was already in the requested state. If this is omitted, the status is `applied`.
   */
  readonly status?: 'accepted' | 'unchanged'
  readonly details?: object
  /** The resources that the audit record links to. Defaults to the action's target. */
  readonly subjects?: readonly Subject[]
  /** The action that undoes this one. Defaults to {@link ActionDefinition.undoneBy}. */
  readonly undo?: {
    readonly action: string
    readonly input?: object
    /**
     * The name of the resource to run the undo action on, if it differs from this action's target.
     */
    readonly name?: string
    /**
     * The URL of the only monitoring service that can perform the undo. By default any of them can.
     */
    readonly url?: string
  } | null
  /**
   * Whether the details are secret. They are then shown only to the requester, and are not stored.
   */
  readonly isSecret?: boolean
}

/** Locates the resources that actions apply to. */
export interface ActionSubject<Api = unknown> {
  /**
   * Returns the nodes that announce a resource of this name. By default, all nodes that run the
   * system are asked.
   */
  announcedBy?(
    catalog: Pick<Catalog, 'list' | 'queues'>,
    clusterId: string,
    name: string,
  ): readonly string[]
  /**
   * Returns a key for this node's part of a resource, or undefined if this node does not have the
   * resource. Nodes that return the same key share one resource, and the action runs on only one of
   * them. If their keys differ, it runs on each.
   */
  partOf(api: Api, name: string, nodeId: string): string | undefined
}

/**
 * Returns a function that declares actions for one kind of resource, and infers the input type of
 * each action.
 */
export function actionsOn<Api>(subject: string) {
  return <Members extends ActionMembers>(
    action: Omit<ActionDefinition<Api, Members>, 'subject'>,
  ): ActionDefinition => ({ subject, ...action }) as unknown as ActionDefinition
}
