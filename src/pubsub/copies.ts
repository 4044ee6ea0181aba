/** The copies of one message that a node sends, and for which nodes. */
import type { FabricHeaders, Message } from '../wire/index.ts'
import { servedText } from './served-nodes.ts'
import type { TopicPlan, TopicTarget } from './topic-plan.ts'

export class Copies {
  readonly message: Message
  readonly plan: TopicPlan
  readonly headers: FabricHeaders
  /** Tokens of the nodes that had the message before; undefined: it does not name them. */
  readonly servedBefore: ReadonlySet<string> | undefined

  /** Peers that only deliver the message. */
  readonly direct: string[] = []
  /** Peers that also pass it on, with the tokens of the nodes they lead to. */
  readonly hops = new Map<string, string[]>()
  /** Nodes that need a link first. */
  readonly unlinked: TopicTarget[] = []
  /** Tokens of nodes that can not be reached from here. */
  readonly unserved: string[] = []

  readonly #from: string | undefined
  #served: string | undefined

  /** @param from the peer that the message came from; undefined: it was published here */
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

  /** Whether there is one receiver in all: it has no other node to forward to. */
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

  /** A node that has had the message does not get it again. */
  hasPassed(nodeId: string): boolean {
    return nodeId === this.#from || this.headers.routing_path.includes(nodeId)
  }

  /** The nodes that have the message once these copies have arrived, as {@link servedText}. */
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
