/**
 * The member of a node whose application has not joined yet. It votes and stores entries, so that
 * it still counts towards the majority. It applies nothing and never stands for election.
 */
import { Group, type GroupDeps, type GroupEvents } from '../raft/group.ts'
import type { MemberStore, StoredMember } from '../storage/member-store.ts'
import type { ReceivedMessage } from './transport.ts'

export type WaitingMemberDeps = Omit<GroupDeps<undefined>, 'machine'> &
  Pick<GroupEvents, 'ended' | 'refused'>

export class WaitingMember {
  readonly #group: Group<undefined>
  readonly #store: Pick<MemberStore, 'write'>
  readonly #before: StoredMember
  /** The write in progress, or the last one that completed. */
  #written = Promise.resolve()

  constructor({ store, timing, ...deps }: WaitingMemberDeps, stored: StoredMember) {
    this.#store = store
    this.#before = stored
    this.#group = new Group<undefined>(
      {
        ...deps,
        timing: { ...timing, biasMs: Number.POSITIVE_INFINITY },
        store: { write: (change) => this.#write(change) },
        machine: { apply: () => undefined, save: () => undefined, restore: () => {} },
        changed: () => {},
      },
      stored,
    )
    this.#group.start(false)
  }

  receive({ body, from }: ReceivedMessage): void {
    this.#group.receive(from, body)
  }

  /**
   * Stops without a final write. That is safe because nothing is acknowledged to other members
   * before it is stored.
   */
  stop(): void {
    this.#group.stop()
  }

  /**
   * Stops this member so that the application's member can take over.
   * @returns The member's complete state, after it has been stored.
   */
  async end(): Promise<StoredMember> {
    this.#group.stop()
    await this.#written
    const { member } = this.#group
    const left = member.takeWrite()
    if (left !== undefined) await this.#store.write(left)
    return { ...this.#before, ...member.state }
  }

  #write(change: Parameters<MemberStore['write']>[0]): Promise<void> {
    this.#written = this.#store.write(change)
    return this.#written
  }
}
