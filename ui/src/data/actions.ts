/** What whoever asks may do to nodes, queues and other things, and how it is done. */
import { signal } from '@preact/signals'
import type { ActionCall, OfferedAction } from '../../../src/wire/monitoring/management-actions.ts'
import type { ManagementAnswer } from '../../../src/wire/monitoring/management-answers.ts'
import { ask, command } from './api.ts'

/** Empty where nothing may be changed. */
const actions = signal<readonly OfferedAction[]>([])

export type ActionAnswer = ManagementAnswer<'/{subject}/{id}/{action}'>

/** Rises with each: what is on the page is asked anew at once. */
export const actionsDone = signal(0)

/** The latest thing that was done from this page, with what takes it back. */
export const done = signal<ActionAnswer | undefined>()

/** Another node may have to do it first. */
const PATIENCE_MS = 45_000

export async function readActions(): Promise<void> {
  actions.value = (await ask('/actions')).actions
}

/** Whether there is anything to do to things of a kind, whatever their state. */
export function canActOn(subject: string): boolean {
  return actions.value.some((one) => one.subject === subject)
}

/**
 * Those that fit the state of a thing.
 * @param thing as its own path answers it
 */
export function actionsOn(subject: string, thing: object): readonly OfferedAction[] {
  return actions.value.filter(({ offered_when: when, subject: kind }) => {
    if (kind !== subject) return false
    if (when === null) return true
    const member = (thing as Readonly<Record<string, unknown>>)[when.member]
    const state = typeof member === 'object' ? member !== null : member
    // Nodes of another version may not say how it is.
    return state === undefined || when.values.includes(state as string)
  })
}

/** Undefined: whoever asks may not do it. */
export function actionOf({ action, subject }: ActionCall): OfferedAction | undefined {
  return actions.value.find((one) => one.subject === subject && one.name === action)
}

export interface Order extends Pick<ActionCall, 'action' | 'id' | 'subject'> {
  readonly input: Readonly<Record<string, unknown>>
  /** Id of the record of what it takes back: the node refuses it if that was changed since. */
  readonly reverts?: string | undefined
}

export interface OrderDetails {
  readonly reason?: string | undefined
  /** The name, as it was typed. */
  readonly confirm?: string | undefined
  readonly force?: boolean
  /** The same for the same order: it is done once, however often it is sent. */
  readonly key: string
}

/**
 * What would be done.
 * @throws Refusal, Silence
 */
export function preview(order: Order, signal: AbortSignal, force = false): Promise<ActionAnswer> {
  return send(order, { query: { dry_run: 'true' }, signal }, { force })
}

/** @throws Refusal, Silence */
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
  const asked = { ...question, patienceMs: PATIENCE_MS }
  return reverts === undefined
    ? command(
        '/{subject}/{id}/{action}',
        { ...asked, parts: { subject, id, action } },
        { ...input, ...about },
      )
    : command('/audit/{id}/revert', { ...asked, parts: { id: reverts } }, about)
}
