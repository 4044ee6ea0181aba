/**
 * Collects items of one turn of the event loop that have something in common, and sends them
 * together when the turn ends.
 */
import { TurnCounter } from '../../base/index.ts'

export interface TurnGroupsOptions<C, I> {
  /** Whether two items may share a group. */
  isSame(a: C, b: C): boolean
  /** @param items at least one */
  send(common: C, items: readonly I[]): void
}

/**
 * A group of this many items is sent at once. A frame costs the receiving process as much as some
 * twenty of its calls, so groups should be large; but a group of all calls under way would leave
 * every other process idle. Half of the usual 64 calls in flight makes two groups that overlap.
 */
const ITEMS_MAX = 32
/** Longest group, characters. */
const CHARACTERS_MAX = 32 * 1024
/** Groups open at once; they are searched one by one. */
const GROUPS_MAX = 16

interface Group<C, I> {
  readonly common: C
  readonly items: I[]
  characters: number
}

export class TurnGroups<C, I> {
  readonly #options: TurnGroupsOptions<C, I>
  #open: Group<C, I>[] = []
  readonly #turn = new TurnCounter(() => this.flush())

  constructor(options: TurnGroupsOptions<C, I>) {
    this.#options = options
  }

  /** @param characters approximate size that the item adds to its group */
  add(common: C, item: I, characters: number): void {
    const { isSame, send } = this.#options
    if (this.#turn.add()) return send(common, [item])
    let group = this.#open.find((one) => isSame(one.common, common))
    if (group === undefined) {
      if (this.#open.length === GROUPS_MAX) this.flush()
      group = { common, items: [], characters: 0 }
      this.#open.push(group)
    }
    group.items.push(item)
    group.characters += characters
    if (group.items.length < ITEMS_MAX && group.characters < CHARACTERS_MAX) return
    this.#open.splice(this.#open.indexOf(group), 1)
    send(common, group.items)
  }

  /** Sends the collected groups now: other items must follow them. */
  flush(): void {
    const groups = this.#open
    if (groups.length === 0) return
    this.#open = []
    for (const { common, items } of groups) this.#options.send(common, items)
  }
}
