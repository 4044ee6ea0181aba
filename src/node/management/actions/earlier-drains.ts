/** Orders to drain a node between this release and 0.2.0, which knows no other action. */
import { type DrainState, FORCE_NEEDED } from '../../../wire/index.ts'
import type { Asking } from '../node-queries.ts'
import {
  type ActionOrder,
  type Done,
  isRefused,
  type Outcome,
  type Refused,
  refused,
} from './order.ts'

export interface DrainOrder {
  readonly node_id: string
  readonly enabled: boolean
  readonly force: boolean
  readonly actor: string
  readonly address: string
}

type DrainOutcome =
  | { readonly status: 'applied' | 'accepted' | 'unchanged'; readonly drain: DrainState | null }
  | Refused

/**
 * Questions that nodes ask each other. A type, not an interface: its members are looked up by the
 * name of a question.
 */
export type DrainAnswers = {
  takeOrder(question: { readonly from: string; readonly id: string }): Promise<DrainOutcome>
  orderGiven(id: string): DrainOrder | undefined
}

export interface EarlierDrainsDeps {
  readonly nodeId: string
  readonly asking: Asking<DrainAnswers>
  /** An order of a node of 0.2.0, without what that knows not. */
  carryOut(
    order: Pick<ActionOrder, 'action' | 'actor' | 'address' | 'force'>,
    via: string,
  ): Promise<Outcome>
}

export class EarlierDrains {
  readonly answers: DrainAnswers
  readonly #deps: EarlierDrainsDeps
  readonly #sentOrders = new Map<string, DrainOrder>()

  constructor(deps: EarlierDrainsDeps) {
    this.#deps = deps
    this.answers = {
      takeOrder: ({ from, id }) => this.#take(from, id),
      orderGiven: (id) => this.#sentOrders.get(id),
    }
  }

  /** Has a node of 0.2.0 do it. Undefined: it cannot, or does not answer. */
  async send(order: ActionOrder, id: string): Promise<Outcome | undefined> {
    const { action, actor, address, force, name, node_id } = order
    if (order.subject !== 'node' || !(action === 'drain' || action === 'undrain')) return undefined
    const { asking, nodeId } = this.#deps
    const enabled = action === 'drain'
    this.#sentOrders.set(id, { node_id, enabled, force, actor, address })
    const outcome = await asking.ask(node_id, 'takeOrder', { from: nodeId, id })
    this.#sentOrders.delete(id)
    if (outcome === undefined) return undefined
    if ('refusal' in outcome) return asNeeded(outcome)
    const { drain, status } = outcome
    return {
      status,
      summary: drainText(name, enabled, status === 'unchanged'),
      details: { node_id, drain },
      undo: null,
      audit_id: order.id,
    }
  }

  async #take(from: string, id: string): Promise<DrainOutcome> {
    const { asking, carryOut, nodeId } = this.#deps
    const sent = await asking.ask(from, 'orderGiven', id)
    if (sent?.node_id !== nodeId) return refused(403, `${from} has given it no such order`)
    const { actor, address, enabled, force } = sent
    const action = enabled ? 'drain' : 'undrain'
    const outcome = await carryOut({ action, actor, address, force }, from)
    if (isRefused(outcome)) return outcome
    const { details, status } = outcome as Done & { readonly status: 'applied' }
    return { status, drain: (details.drain ?? null) as DrainState | null }
  }
}

/** Release 0.2.0 refuses with 409 only what others need. */
function asNeeded({ refusal }: Refused): Refused {
  return refusal.status === 409 ? { refusal: { ...refusal, reason: FORCE_NEEDED } } : { refusal }
}

/** What was done, for the record. */
export function drainText(name: string, isOut: boolean, isUnchanged: boolean): string {
  const text = isOut ? `${name} was taken out of service` : `${name} takes work again`
  return isUnchanged ? `${text}, as before` : text
}
