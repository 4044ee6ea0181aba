/**
 * The actions that the current user may perform on nodes, queues and other resources, and the
 * functions that perform them.
 */
import { signal } from '@preact/signals'
import type {
  ActionCall,
  OfferedAction,
} from '../../../src/core/wire/monitoring/management-actions.ts'
import type { ManagementAnswer } from '../../../src/core/wire/monitoring/management-answers.ts'
import { ask, command } from './api.ts'

/** The available actions. The list is empty if the user may not change anything. */
const actions = signal<readonly OfferedAction[]>([])

export type ActionAnswer = ManagementAnswer<'/{subject}/{id}/{action}'>

/** Incremented after each action, which makes the page reload its data immediately. */
export const actionsDone = signal(0)

/** The result of the most recent action performed in this browser tab, including how to undo it. */
export const done = signal<ActionAnswer | undefined>()

/**
 * The timeout for an action. It is long because another node may have to perform the action first.
 */
const ACTION_TIMEOUT_MS = 45_000

export async function readActions(): Promise<void> {
  actions.value = (await ask('/actions')).actions
}

/**
 * Returns whether any action exists for this kind of resource, regardless of the resource's state.
 */
export function canActOn(subject: string): boolean {
  return actions.value.some((one) => one.subject === subject)
}

/**
 * Returns the actions that apply to a resource in its current state.
 *
 * @param thing The resource, as returned by its own API endpoint.
 */
export function actionsOn(subject: string, thing: object): readonly OfferedAction[] {
  return actions.value.filter(({ offered_when: when, subject: kind }) => {
    if (kind !== subject) return false
    if (when === null) return true
    const member = (thing as Readonly<Record<string, unknown>>)[when.member]
    const state = typeof member === 'object' ? member !== null : member
    // Offer the action if the state is unknown, because nodes of another version may not report it.
    return state === undefined || when.values.includes(state as string)
  })
}

/** Returns the definition of an action, or undefined if the current user may not perform it. */
export function actionOf({ action, subject }: ActionCall): OfferedAction | undefined {
  return actions.value.find((one) => one.subject === subject && one.name === action)
}

export interface Order extends Pick<ActionCall, 'action' | 'id' | 'subject'> {
  readonly input: Readonly<Record<string, unknown>>
  /**
   * The id of the audit record that this action undoes. The node refuses the action if the resource
   * has been changed since.
   */
  readonly reverts?: string | undefined
}

export interface OrderDetails {
  readonly reason?: string | undefined
  /** The name that the user typed as confirmation. */
  readonly confirm?: string | undefined
  readonly force?: boolean
  /**
   * The idempotency key. Requests with the same key are executed only once, however often they are
   * sent.
   */
  readonly key: string
}

/**
 * Performs a dry run and returns what the action would do.
 *
 * @throws {Refusal} If the node answers with an error.
 * @throws {Silence} If the node does not answer.
 */
export function preview(order: Order, signal: AbortSignal, force = false): Promise<ActionAnswer> {
  return send(order, { query: { dry_run: 'true' }, signal }, { force })
}

/**
 * Performs an action.
 *
 * @throws {Refusal} If the node answers with an error.
 * @throws {Silence} If the node does not answer.
 */
export async function carryOut(order: Order, details: OrderDetails): Promise<void> {
  const { key, ...more } = details
  done.value = await send(order, { headers: { 'Idempotency-Key': key } }, more)
  actionsDone.value++
}

function send(
  { action, id, input, reverts, subject }: Order,
  question: NonNullable<Parameters<typeof command>[1]>,
  { confirm, force, reason }: Partial<OrderDetails>,
): Promise<ActionAnswer> {
  const about = {
    ...(reason && { reason }),
    ...(confirm && { confirm }),
    ...(force && { force }),
  }
  const asked = { ...question, patienceMs: ACTION_TIMEOUT_MS }
  return reverts === undefined
    ? command(
        '/{subject}/{id}/{action}',
        { ...asked, parts: { subject, id, action } },
        { ...input, ...about },
      )
    : command('/audit/{id}/revert', { ...asked, parts: { id: reverts } }, about)
}
