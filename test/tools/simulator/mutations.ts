/**
 * Bugs to plant. Each is a single edit of the sources, like a mistake in a hurried change. The
 * explorer must find every one of them.
 */
export interface Mutation {
  readonly component: string
  /** A description of the resulting bug. */
  readonly bug: string
  /** The kinds of violation by which the bug may be detected. */
  readonly kinds: readonly string[]
  readonly file: string
  /** The source text to replace. It must occur exactly once in the file. */
  readonly original: string
  readonly planted: string
  /**
   * The first seed that exposes the bug with six nodes. A change of the sources may shift it, in
   * which case later seeds are tried.
   */
  readonly seed: number
}

export const mutations: readonly Mutation[] = [
  {
    component: 'catalog',
    bug: 'what a node takes back leaves no trace that others could hear of',
    kinds: ['not_converged'],
    file: 'src/cluster/fabric/catalog/owner-record.ts',
    original: 'this.removals.push({ kind, key, version } as OwnerRemoval)',
    planted: 'if (version < 0) this.removals.push({ kind, key, version } as OwnerRemoval)',
    seed: 1,
  },
  {
    component: 'membership',
    bug: 'a wrong suspicion is answered without an incarnation that outdoes it',
    kinds: ['not_converged', 'call_failed'],
    file: 'src/cluster/fabric/membership/membership.ts',
    original: 'incarnation = event.incarnation + 1\n    const answer',
    planted: 'incarnation = event.incarnation\n    const answer',
    seed: 1,
  },
  {
    component: 'peers',
    bug: 'the list of linked nodes is not made anew when one is added',
    kinds: ['message_lost', 'not_converged', 'call_failed', 'departed_listed'],
    file: 'src/cluster/fabric/peers/links.ts',
    original: 'this.#peers.set(nodeId, peer)\n    this.#listsChanged()',
    planted: 'this.#peers.set(nodeId, peer)',
    seed: 6,
  },
  {
    component: 'sync',
    bug: 'what a node lacks is not asked for',
    kinds: ['not_converged'],
    file: 'src/cluster/fabric/sync/sync.ts',
    original: 'if (this.#requests.add(stamp, from)) wanted.push(this.#requestFor(owner, epoch))\n',
    planted: '\n',
    seed: 1,
  },
  {
    component: 'rpc',
    bug: 'a request that was sent is sent again elsewhere when the link is lost',
    kinds: ['executed_twice'],
    file: 'src/core/rpc/forwarding/outgoing-calls.ts',
    original: 'this.#fail(call, new NodeLostError(message, call.target, call.hop))',
    planted: "this.#notExecuted(call, 'unsent', forwardFailed(call, why))",
    seed: 8,
  },
  {
    component: 'pubsub',
    bug: 'the nodes a topic goes to are remembered when subscriptions have changed',
    kinds: ['message_lost'],
    file: 'src/core/pubsub/topic-plan.ts',
    original:
      'if (this.#generation !== this.#catalog.generation || nowMs - this.#sinceMs >= PLAN_AGE_MAX_MS) {',
    planted: 'if (nowMs - this.#sinceMs >= PLAN_AGE_MAX_MS) {',
    seed: 1,
  },
]
