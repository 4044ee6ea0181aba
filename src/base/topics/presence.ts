/**
 * Presence as programs see it, at a client or at a node: the members of a topic, and each join and
 * leave.
 */

/** A subscription that was made with the option `presence`. */
export interface Member<T = unknown> {
  /**
   * Stays the same across reconnects, and when a cluster client moves. Each subscription has its
   * own: a user with two tabs is two members.
   */
  readonly id: string
  /**
   * The name of its token. Null: it has none, it is the program of a node, or its node has not
   * proved to be one (docs/rights.md).
   */
  readonly identity: string | null
  /** What it passed as `presence`. Nothing checks whether this is true. */
  readonly data: T
}

/**
 * The first event of a watch is `present`; all others are `join` or `leave`. `members` is the list
 * after the event.
 */
export type PresenceEvent<T = unknown> =
  | { readonly type: 'present'; readonly members: readonly Member<T>[] }
  | {
      readonly type: 'join' | 'leave'
      readonly member: Member<T>
      readonly members: readonly Member<T>[]
    }

export interface PresenceWatch<T = unknown> {
  /** The members after the latest event. */
  readonly members: readonly Member<T>[]
  unsubscribe(): Promise<void>
}

/** Who listens to a topic, on all nodes of the cluster. Clients and nodes have these methods. */
export interface Presence {
  /**
   * The members of a topic. It takes the right to subscribe to the topic, and does not make the
   * caller a member.
   */
  presence<T = unknown>(topic: string): Promise<readonly Member<T>[]>
  /**
   * Reports the present members, and then each join and leave once. Resolves after the first event.
   * After a reconnect it reports the difference: a member that came and went meanwhile is not
   * reported.
   * @example await client.watchPresence<{ name: string }>('room.7', ({ members }) => show(members))
   */
  watchPresence<T = unknown>(
    topic: string,
    receive: (event: PresenceEvent<T>) => unknown,
    options?: WatchPresenceOptions,
  ): Promise<PresenceWatch<T>>
}

export interface WatchPresenceOptions {
  /**
   * Called once when a client's watch ends without `unsubscribe`: the client ended, or the node
   * refused the watch after a reconnect.
   */
  readonly onLost?: ((cause: Error) => void) | undefined
}

/** What a node sends to a watcher: first all members, then changes. */
export type PresenceReport<M = Member> =
  | { readonly members: readonly M[] }
  | { readonly joined: readonly M[]; readonly left: readonly string[] }

/** Why a text can have no presence, as a sentence for the program; undefined: it is a topic. */
export function presenceTopicProblem(topic: unknown): string | undefined {
  if (typeof topic === 'string' && topic !== '' && !/[*#]/.test(topic)) return undefined
  return `presence needs a topic without wildcards, such as 'room.7'; got '${String(topic)}'`
}

/**
 * Turns the reports of nodes into events. A later list of all members, which follows a reconnect,
 * becomes joins and leaves.
 */
export class MemberList<T> {
  readonly #members = new Map<string, Member<T>>()
  readonly #emit: (event: PresenceEvent<T>) => void
  #hasBegun = false
  #isClosed = false

  /** @param emit must not throw */
  constructor(emit: (event: PresenceEvent<T>) => void) {
    this.#emit = emit
  }

  get members(): readonly Member<T>[] {
    return [...this.#members.values()]
  }

  apply(report: PresenceReport<Member<T>>): void {
    if (!('members' in report)) this.#change(report.joined, report.left)
    else if (this.#hasBegun) {
      const ids = new Set(report.members.map(({ id }) => id))
      const left = [...this.#members.keys()].filter((id) => !ids.has(id))
      this.#change(report.members, left)
    } else {
      this.#hasBegun = true
      for (const member of report.members) this.#members.set(member.id, member)
      this.#emit({ type: 'present', members: this.members })
    }
  }

  /** No event follows, not even the rest of a report. */
  close(): void {
    this.#isClosed = true
  }

  #change(joined: readonly Member<T>[], left: readonly string[]): void {
    for (const id of left) {
      const member = this.#members.get(id)
      if (member === undefined || this.#isClosed) continue
      this.#members.delete(id)
      this.#emit({ type: 'leave', member, members: this.members })
    }
    for (const member of joined) {
      if (this.#members.has(member.id) || this.#isClosed) continue
      this.#members.set(member.id, member)
      this.#emit({ type: 'join', member, members: this.members })
    }
  }
}
