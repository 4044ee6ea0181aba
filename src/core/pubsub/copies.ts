/** Collects the copies of one message that a node sends, and the nodes that each copy is for. */
import type { FabricHeaders, Message } from '../wire/index.ts'
import { servedText } from './served-nodes.ts'
import type { TopicPlan, TopicTarget } from './topic-plan.ts'

export class Copies {
  readonly message: Message
  readonly plan: TopicPlan
  readonly headers: FabricHeaders
  /**
   * The tokens of the nodes that already had the message, or undefined if the message does not list
   * them.
   */
  readonly servedBefore: ReadonlySet<string> | undefined

  /** The peers that only deliver the message to their own subscribers. */
  readonly direct: string[] = []
  /** The peers that also relay the message, each with the tokens of the nodes that it relays to. */
  readonly hops = new Map<string, string[]>()
  /** The nodes to which a link must be opened first. */
  readonly unlinked: TopicTarget[] = []
  /** The tokens of the nodes that cannot be reached from this node. */
  readonly unserved: string[] = []

  readonly #from: string | undefined
  #served: string | undefined

  /**
   * @param from The peer that the message came from, or undefined if it was published on this node.
   */
  constructor(
    message: Message,
    plan: TopicPlan,
    headers: FabricHeaders,
    from: string | undefined,
    servedBefore: ReadonlySet<string> | undefined,
  ) {
    this.message = message
    this.plan = plan
    this.headers = headers
    this.#from = from
    this.servedBefore = servedBefore
  }

  get count(): number {
    return this.direct.length + this.hops.size + this.unlinked.length
  }

  /**
   * Whether the message has exactly one receiver, which therefore has no other node to forward it
   * to.
   */
  get hasOneReceiver(): boolean {
    const { targets } = this.plan
    const isOnly =
      targets.length === 0 || (targets.length === 1 && targets[0]?.nodeId === this.direct[0])
    return this.servedBefore === undefined && isOnly && this.direct.length === 1
  }

  /** The node with this token gets its copy through a neighbour. */
  addHop(peer: string, token: string): void {
    const tokens = this.hops.get(peer)
    if (tokens === undefined) this.hops.set(peer, [token])
    else tokens.push(token)
  }

  /**
   * Returns whether the message has already passed through a node. Such a node does not get it
   * again.
   */
  hasPassed(nodeId: string): boolean {
    return nodeId === this.#from || this.headers.routing_path.includes(nodeId)
  }

  /**
   * Returns the nodes that will have the message once these copies have arrived, encoded by
   * {@link servedText}.
   */
  served(): string {
    this.#served ??= this.#servedText()
    return this.#served
  }

  #servedText(): string {
    const { plan, servedBefore, unserved } = this
    if (servedBefore === undefined && unserved.length === 0) return plan.everyone
    const tokens = new Set(servedBefore)
    if (plan.ownToken !== undefined) tokens.add(plan.ownToken)
    for (const { token } of plan.targets) tokens.add(token)
    for (const token of unserved) if (servedBefore?.has(token) !== true) tokens.delete(token)
    return servedText(tokens)
  }
}
