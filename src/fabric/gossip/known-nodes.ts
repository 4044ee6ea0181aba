/**
 * What `membership_update`s and `state_update`s were about, for the statistics. No part of this
 * node uses what they say: they are only passed on.
 */
import type { MembershipUpdate, StateUpdate } from '../../wire/index.ts'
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

/** At the limit, the one added longest ago is dropped. */
function addBounded(set: Set<string>, member: string, max: number): void {
  set.delete(member)
  if (set.size >= max) set.delete(set.keys().next().value as string)
  set.add(member)
}
