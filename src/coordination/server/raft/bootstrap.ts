/**
 * Bootstraps the coordination group, which happens only once. The first node in
 * `coordination_members` asks all others whether their storage is empty. If it is, that node sends
 * them the list of members, and becomes a candidate once all have stored the list. No other node
 * starts a group, so there can never be two.
 */
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import type { FoundingMessage, Members } from './messages.ts'

/** Builds a member id from the node's URL and an id for its storage. */
export function memberId(node: string, storage: string): string {
  return `${node}#${storage}`
}

export function nodeOf(member: string): string {
  return member.slice(0, member.lastIndexOf('#'))
}

export interface BootstrapDeps {
  readonly env: Env
  readonly id: string
  /** The nodes in the order of `coordination_members`. The first one starts the group. */
  readonly nodes: readonly string[]
  /** Returns whether this member has ever taken part in a group. */
  readonly isUsed: () => boolean
  send(node: string, message: FoundingMessage): void
  /** Stores the group's initial membership. */
  found(members: Members): Promise<void>
  /** Called on the first node once all members have stored the initial membership. */
  begin(): void
}

const ASK_EVERY_MS = 500

export class Bootstrap {
  readonly #deps: BootstrapDeps
  readonly #log: LogScope
  readonly #self: string
  readonly #others: readonly string[]
  /** The ids of the other members, by node. */
  readonly #members = new Map<string, string>()
  /** The reason why each ineligible node cannot join the group. */
  readonly #problems = new Map<string, string>()
  /** Nodes that have stored the list of members. */
  readonly #ready = new Set<string>()
  /** The list of members, which is set once all nodes have answered. */
  #voters: readonly string[] | undefined
  #cancel: Cancel = () => {}

  constructor(deps: BootstrapDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('raft.impl')
    this.#self = nodeOf(deps.id)
    this.#others = deps.nodes.filter((node) => node !== this.#self)
  }

  start(): void {
    if (this.#deps.isUsed() || !this.#isFirst) return
    this.#cancel = this.#deps.env.timers.every(ASK_EVERY_MS, () => this.#ask())
    this.#ask()
  }

  stop(): void {
    this.#cancel()
  }

  /**
   * Returns the nodes that have not answered yet or cannot join the group. The list is empty except
   * on the first node.
   */
  missing(): readonly string[] {
    if (!this.#isFirst || this.#deps.isUsed()) return []
    return this.#others.filter((node) => !this.#members.has(node) || this.#problems.has(node))
  }

  /**
   * Returns why the group is not starting, or undefined if no obstacle is known or it has already
   * started.
   */
  problem(): string | undefined {
    if (this.#deps.isUsed()) return undefined
    if (this.#isFirst) return this.#problems.values().next().value
    return `the group is founded by ${this.#deps.nodes[0]}: ask that node why it is waiting`
  }

  receive(node: string, message: FoundingMessage): void {
    const { found, id, isUsed, nodes, send } = this.#deps
    switch (message.founding) {
      case 'ask':
        return send(node, { founding: 'answer', member: id, isEmpty: !isUsed(), nodes })
      case 'answer':
        return this.#handleAnswer(node, message)
      case 'found':
        if (isUsed() || !message.voters.includes(id)) return
        void found({ voters: message.voters, learners: [] }).then(() =>
          send(node, { founding: 'founded', member: id }),
        )
        return
      case 'founded':
        if (this.#voters?.includes(message.member) !== true) return
        this.#ready.add(node)
        if (this.#ready.size === this.#others.length) this.#finish()
    }
  }

  get #isFirst(): boolean {
    return this.#self === this.#deps.nodes[0]
  }

  /** Sends the current bootstrap request again to the nodes that may still need it. */
  #ask(): void {
    if (this.#deps.isUsed()) return this.#cancel()
    for (const node of this.#others) {
      if (this.#voters === undefined) this.#deps.send(node, { founding: 'ask' })
      else if (!this.#ready.has(node))
        this.#deps.send(node, { founding: 'found', voters: this.#voters })
    }
    if (this.#others.length === 0) void this.#propose()
  }

  #handleAnswer(node: string, answer: Extract<FoundingMessage, { founding: 'answer' }>): void {
    if (this.#voters !== undefined) return
    const problem = this.#problemOf(node, answer)
    if (problem === undefined) this.#problems.delete(node)
    else if (this.#problems.get(node) !== problem) {
      this.#problems.set(node, problem)
      this.#log.error(`no coordination group: ${problem}`)
    }
    this.#members.set(node, answer.member)
    void this.#propose()
  }

  #problemOf(
    node: string,
    { isEmpty, nodes: there }: Extract<FoundingMessage, { founding: 'answer' }>,
  ): string | undefined {
    const { nodes } = this.#deps
    if (!isEmpty)
      return `${node} belongs to one already, and the storage of this node is empty: run mpreg raft replace ${this.#self}`
    // Different member lists could create two groups that both grant the same lock. Earlier
    // releases do not send their list.
    if (
      there === undefined ||
      (there.length === nodes.length && nodes.every((url) => there.includes(url)))
    )
      return undefined
    return `coordination_members is ${there.join(', ')} on ${node}, and ${nodes.join(', ')} here: set the same on all members`
  }

  async #propose(): Promise<void> {
    const isComplete = this.#members.size >= this.#others.length && this.#problems.size === 0
    if (this.#voters !== undefined || !isComplete) return
    this.#voters = [this.#deps.id, ...this.#others.map((node) => this.#members.get(node) as string)]
    await this.#deps.found({ voters: this.#voters, learners: [] })
    if (this.#others.length === 0) this.#finish()
    else this.#ask()
  }

  #finish(): void {
    this.#cancel()
    this.#log.info(`coordination group founded members=${this.#deps.nodes.join(',')}`)
    this.#deps.begin()
  }
}
