/**
 * Tracks the nodes and keys mentioned in `membership_update` and `state_update` messages, for
 * statistics only. This node forwards those messages but does not otherwise use their content.
 */
import type { MembershipUpdate, StateUpdate } from '../../../core/wire/index.ts'
import { KNOWN_NODES_MAX, STATE_CHARACTERS_MAX, STATE_KEYS_MAX } from './constants.ts'

export class KnownNodes {
  readonly #nodes = new Set<string>()
  readonly #stateKeys = new Set<string>()

  get size(): number {
    return this.#nodes.size
  }

  get stateKeys(): number {
    return this.#stateKeys.size
  }

  update({ node_id }: MembershipUpdate): void {
    if (node_id !== '') addBounded(this.#nodes, node_id, KNOWN_NODES_MAX)
  }

  state({ key, value }: StateUpdate): void {
    if (key !== '' && value.text.length <= STATE_CHARACTERS_MAX)
      addBounded(this.#stateKeys, key, STATE_KEYS_MAX)
  }

  forget(nodeId: string): void {
    this.#nodes.delete(nodeId)
  }
}

/** Adds a member to a set. If the set is full, the least recently added member is dropped. */
function addBounded(set: Set<string>, member: string, max: number): void {
  set.delete(member)
  if (set.size >= max) set.delete(set.keys().next().value as string)
  set.add(member)
}
