/**
 * Groups the related items of one turn of the event loop, and sends each group together when the
 * turn ends.
 */
import { TurnCounter } from '../../base/index.ts'

export interface TurnGroupsOptions<C, I> {
  /** Returns whether two items may share a group. */
  isSame(a: C, b: C): boolean
  /** @param items The items of the group. There is always at least one. */
  send(common: C, items: readonly I[]): void
}

/**
 * A group is sent immediately once it has this many items. A frame costs the receiving process as
 * much as about twenty of the calls in it, so groups should be large. But one group with all calls
 * in flight would leave every other process idle. Half of the usual 64 calls in flight gives two
 * groups that overlap in time.
 */
const ITEMS_MAX = 32
/** A group is also sent immediately once it reaches this size. */
const CHARACTERS_MAX = 32 * 1024
/** The maximum number of open groups. It is small because they are searched linearly. */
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

  /** @param characters The approximate size that the item adds to its group. */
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

  /** Sends the collected groups now, so that anything sent next arrives after them. */
  flush(): void {
    const groups = this.#open
    if (groups.length === 0) return
    this.#open = []
    for (const { common, items } of groups) this.#options.send(common, items)
  }
}
