/**
 * Holds ready messages in one lane for each `fair_key`. The lanes take turns, one delivery each.
 * Within a lane, the order is that of an ordinary queue. A lane that a limit holds back leaves the
 * rotation, and costs nothing until it is released.
 */
import { LinkedList, type ListHandle, TransientMap } from '../../../../../core/base/index.ts'
import { NO_KEY } from '../../../front/key-options.ts'
import { MessageHeap } from '../../../front/message-heap.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { KeyLimits } from './key-limits.ts'

interface Lane {
  readonly key: string
  readonly messages: MessageHeap<StoredMessage>
  /** The lane's position in the rotation, or undefined while a limit holds it back. */
  turn: ListHandle | undefined
}

export function fairKeyOf({ message }: StoredMessage): string {
  return message.options.fair_key ?? NO_KEY
}

export class RoundRobin {
  readonly #limits: KeyLimits
  /** The lanes by key. A lane is removed with its last message. */
  readonly #lanes = new TransientMap<Lane>()
  readonly #rotation = new LinkedList<Lane>()
  /** The number of messages, including those that a limit holds back. */
  size = 0

  constructor(limits: KeyLimits) {
    this.#limits = limits
  }

  sizeOf(key: string): number {
    return this.#lanes.get(key)?.messages.size ?? 0
  }

  add(stored: StoredMessage): void {
    const key = fairKeyOf(stored)
    let lane = this.#lanes.get(key)
    if (lane === undefined) {
      lane = { key, messages: new MessageHeap(), turn: undefined }
      this.#lanes.set(key, lane)
      lane.turn = this.#rotation.add(lane)
    }
    lane.messages.add(stored)
    this.size++
  }

  /** Returns the first message of the first lane that no limit holds back. */
  first(): StoredMessage | undefined {
    if (this.#limits.isFull) return undefined
    for (let lane = this.#rotation.first; lane !== undefined; lane = this.#rotation.first) {
      if (lane.messages.size === 0) this.#close(lane)
      else if (this.#limits.limitOf(lane.key) !== undefined) this.#leaveRotation(lane)
      else return lane.messages.first()
    }
    return undefined
  }

  /**
   * Removes the message that {@link first} has just returned. Its lane stays first until
   * {@link endTurn}, because the message may come back undelivered.
   */
  takeFirst(): void {
    if (this.#rotation.first?.messages.takeFirst() !== undefined) this.size--
  }

  /** Moves a key to the end of the rotation after one of its messages was delivered. */
  endTurn(key: string): void {
    const lane = this.#lanes.get(key)
    if (lane === undefined) return
    this.#leaveRotation(lane)
    if (lane.messages.size === 0) this.#close(lane)
    else lane.turn = this.#rotation.add(lane)
  }

  /** Returns a key to the rotation, because its limit may no longer apply. */
  release(key: string): void {
    const lane = this.#lanes.get(key)
    if (lane !== undefined) lane.turn ??= this.#rotation.add(lane)
  }

  /** Records that the `isGone` of one of the messages has become true. */
  noteGone(stored: StoredMessage): void {
    const lane = this.#lanes.get(fairKeyOf(stored)) as Lane
    lane.messages.noteGone()
    this.size--
    if (lane.messages.size === 0) this.#close(lane)
  }

  /**
   * Empties all lanes.
   * @returns Their messages, in no particular order.
   */
  takeAll(): StoredMessage[] {
    const lanes = this.#lanes.values()
    for (const lane of lanes) this.#close(lane)
    this.size = 0
    return lanes.flatMap(({ messages }) => messages.takeAll())
  }

  /**
   * Returns roughly the next `count` messages without removing them. They are in delivery order,
   * unless a limit intervenes.
   */
  peek(count: number): StoredMessage[] {
    const lanes = this.#rotation.values(count)
    const depth = Math.ceil(count / Math.max(1, lanes.length))
    const firsts = lanes.map(({ messages }) => messages.peek(depth))
    const rounds = Array.from({ length: depth }, (_, at) => firsts.flatMap((of) => of[at] ?? []))
    return rounds.flat()
  }

  #leaveRotation(lane: Lane): void {
    if (lane.turn !== undefined) this.#rotation.remove(lane.turn)
    lane.turn = undefined
  }

  #close(lane: Lane): void {
    this.#leaveRotation(lane)
    this.#lanes.delete(lane.key)
  }
}
