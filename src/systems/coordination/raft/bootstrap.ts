/**
 * Bootstrap of the coordination group, which happens once. The node that the setting names first
 * asks all others whether their storage is empty. If so, it sends them the list of members. It
 * becomes a candidate when all have stored the list. No other node begins a group, so there are
 * never two.
 */
import type { Cancel, Env, LogScope } from '../../../base/index.ts'
import type { FoundingMessage, Members } from './messages.ts'

/** The id of a member: its node, and which storage it has. */
export function memberId(node: string, storage: string): string {
  return `${node}#${storage}`
}

export function nodeOf(member: string): string {
  return member.slice(0, member.lastIndexOf('#'))
}

export interface BootstrapDeps {
  readonly env: Env
  readonly id: string
  /** As the setting has them: the first one begins the group. */
  readonly nodes: readonly string[]
  /** Whether this member has taken part in a group. */
  readonly isUsed: () => boolean
  send(node: string, message: FoundingMessage): void
  /** Stores the members with which the group begins. */
  found(members: Members): Promise<void>
  /** Called on the first node when all members have stored that. */
  begin(): void
}

const ASK_EVERY_MS = 500

export class Bootstrap {
  readonly #deps: BootstrapDeps
  readonly #log: LogScope
  readonly #self: string
  readonly #others: readonly string[]
  /** Ids of the other members, by their nodes. */
  readonly #members = new Map<string, string>()
  /** Why a node can not be in the group. */
  readonly #problems = new Map<string, string>()
  /** Nodes that have stored the list of members. */
  readonly #ready = new Set<string>()
  /** The list, once all nodes have answered. */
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

  /** Nodes that did not answer yet, or can not be in the group. Only the first node knows. */
  missing(): readonly string[] {
    if (!this.#isFirst || this.#deps.isUsed()) return []
    return this.#others.filter((node) => !this.#members.has(node) || this.#problems.has(node))
  }

  /** Why the group does not begin; undefined: nothing is known against it, or it has begun. */
  problem(): string | undefined {
    if (this.#deps.isUsed()) return undefined
    if (this.#isFirst) return this.#problems.values().next().value
    return `the group is begun by ${this.#deps.nodes[0]}: ask that node why it waits`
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

  /** Repeats what has no answer yet. */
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
    // Different lists could make two groups, and each would grant the same lock. Earlier releases
    // do not send theirs.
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
