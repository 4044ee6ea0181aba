/**
 * The presence API that applications use on a client or a node. It reports the members of a topic
 * and each join and leave.
 */

/** A subscription that was made with the option `presence`. */
export interface Member<T = unknown> {
  /**
   * The id of the member. It stays the same across reconnects and when a cluster client moves to
   * another node. Each subscription has its own id, so a user with two tabs open is two members.
   */
  readonly id: string
  /**
   * The name of the member's token. It is null if the member has no token, is an application that
   * embeds a node, or is connected to a peer that has not proved that it is a node (see
   * docs/deploy/security.md).
   */
  readonly identity: string | null
  /**
   * The id that the `authenticate` hook gave the member. It is absent if the member is not one of
   * the application's users, or if its node is not trusted.
   */
  readonly user?: string
  /**
   * The value that the member passed as the `presence` option. It is not verified, so a member can
   * claim anything.
   */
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

/**
 * Reports who is subscribed to a topic, across all nodes of the cluster. Both clients and nodes
 * have these methods.
 */
export interface Presence {
  /**
   * Returns the members of a topic. It requires permission to subscribe to the topic, and does not
   * make the caller a member.
   */
  presence<T = unknown>(topic: string): Promise<readonly Member<T>[]>
  /**
   * Reports the current members, and then each join and leave once. Resolves after the first event.
   * After a reconnect it reports only the difference, so a member that both joined and left in the
   * meantime is not reported.
   * @example
   * await client.watchPresence<{ name: string }>('room.7', ({ members }) => show(members))
   */
  watchPresence<T = unknown>(
    topic: string,
    receive: (event: PresenceEvent<T>) => unknown,
    options?: WatchPresenceOptions,
  ): Promise<PresenceWatch<T>>
}

export interface WatchPresenceOptions {
  /**
   * Called once if a client's watch ends without a call to `unsubscribe`, either because the client
   * has closed or because the node refused the watch after a reconnect.
   */
  readonly onLost?: ((cause: Error) => void) | undefined
}

/**
 * A report from a node to a watcher. The first report lists all members, and later ones list
 * changes.
 */
export type PresenceReport<M = Member> =
  | { readonly members: readonly M[] }
  | { readonly joined: readonly M[]; readonly left: readonly string[] }

/**
 * Returns an error message for the application if `topic` cannot be used for presence, or undefined
 * if it is a valid topic.
 */
export function presenceTopicProblem(topic: unknown): string | undefined {
  if (typeof topic === 'string' && topic !== '' && !/[*#]/.test(topic)) return undefined
  return `presence needs a topic without wildcards, such as 'room.7'; got '${String(topic)}'`
}

/**
 * Converts the presence reports from nodes into events. The full member list that follows a
 * reconnect is converted into join and leave events.
 */
export class MemberList<T> {
  readonly #members = new Map<string, Member<T>>()
  readonly #emit: (event: PresenceEvent<T>) => void
  #hasBegun = false
  #isClosed = false

  /** @param emit Receives each event. It must not throw. */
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

  /** Stops all further events, including those for the rest of a report that is being applied. */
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
