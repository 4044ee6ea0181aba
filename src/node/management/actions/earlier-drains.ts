/** Exchanges drain orders with nodes of release 0.2.0, which supports no other action. */

import { type DrainState, FORCE_NEEDED } from '../../../core/wire/index.ts'
import type { Asking } from '../../host/index.ts'
import {
  type ActionOrder,
  type Done,
  isRefused,
  type OrderOutcome,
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
 * The queries that nodes of release 0.2.0 use for drains. This is a type and not an interface,
 * because its members are looked up by query name.
 */
export type DrainAnswers = {
  takeOrder(question: { readonly from: string; readonly id: string }): Promise<DrainOutcome>
  orderGiven(id: string): DrainOrder | undefined
}

export interface EarlierDrainsDeps {
  readonly nodeId: string
  readonly asking: Asking<DrainAnswers>
  /** Executes an order from a 0.2.0 node, which supplies only these fields. */
  carryOut(
    order: Pick<ActionOrder, 'action' | 'actor' | 'address' | 'force'>,
    via: string,
  ): Promise<OrderOutcome>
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

  /**
   * Sends a drain or undrain order to a 0.2.0 node. Resolves with undefined for any other action,
   * or if the node does not respond.
   */
  async send(order: ActionOrder, id: string): Promise<OrderOutcome | undefined> {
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

/**
 * Release 0.2.0 responds with 409 only if other nodes need the node, so that refusal can be
 * overridden with force.
 */
function asNeeded({ refusal }: Refused): Refused {
  return refusal.status === 409 ? { refusal: { ...refusal, reason: FORCE_NEEDED } } : { refusal }
}

/** Returns the summary of a drain or undrain for the audit log. */
export function drainText(name: string, isOut: boolean, isUnchanged: boolean): string {
  const text = isOut ? `${name} was taken out of service` : `${name} takes work again`
  return isUnchanged ? `${text}, as before` : text
}
