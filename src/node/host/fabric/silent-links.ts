/**
 * Diagnoses links that are open but silent. The link itself does not show the cause: the remote
 * process may be frozen, or the network path to it may be cut. Opening another connection tells the
 * two apart, because the kernel still accepts connections for a frozen process.
 */

import { dialFailure } from '../../../cluster/fabric/index.ts'
import type { Cancel, Env } from '../../../core/base/index.ts'
import { type AddressState, addressStateIn } from '../../../core/telemetry/index.ts'
import type { Fabric } from './fabric.ts'

/**
 * The dial timeout. It is shorter than the time that failure detection needs, so the result is
 * ready when the verdict is.
 */
const DIAL_MS = 1_500
const DIALS_MAX = 8
const LOOK_MS = 1_000
/**
 * A link that received nothing for this many checks is pinged. A path that is cut in one direction
 * should be reported within 15 s, and the doctor needs half of that to examine and report. Failure
 * detection alone takes longer, because it probes one neighbour per second. An idle node with ten
 * links sends one or two pings per second.
 */
const QUIET_LOOKS = 4
/** A link that has not answered the ping after this many checks counts as silent. */
const SILENT_LOOKS = QUIET_LOOKS + 2

/** The traffic received over the links to one node. */
interface Heard {
  readonly bytes: number
  /** The number of checks since `bytes` last changed. */
  looks: number
}

export class SilentLinks {
  readonly #fabric: Fabric
  /** How each node's address responded to a dial. Null while the first dial is in progress. */
  readonly #answers = new Map<string, AddressState | null>()
  readonly #dialing = new Set<string>()
  readonly #heard = new Map<string, Heard>()
  readonly #stops: readonly Cancel[]

  constructor(env: Pick<Env, 'timers'>, fabric: Fabric) {
    this.#fabric = fabric
    this.#stops = [
      fabric.membership.observe(({ event: { node_id: id }, state }) => {
        if (state === 'suspect' || state === 'failed') this.#findOut(id)
        else this.#answers.delete(id)
      }),
      env.timers.every(LOOK_MS, () => this.#look()),
    ]
  }

  /**
   * Returns how the node's address responded, or undefined if its link is not silent or there is no
   * result yet.
   */
  addressOf(nodeId: string): AddressState | undefined {
    return this.#answers.get(nodeId) ?? undefined
  }

  close(): void {
    for (const stop of this.#stops) stop()
  }

  /**
   * Checks nodes that count as alive. A node that others report as alive may still be silent
   * towards this node.
   */
  #look(): void {
    const { membership } = this.#fabric
    const isSilent = new Map(
      membership
        .probes()
        .map(({ result, target_node }) => [target_node, result === 'indirect_success'] as const),
    )
    this.#listen()
    const [unanswered, ...more] = [...this.#heard].filter(([, { looks }]) => looks >= SILENT_LOOKS)
    // Several silent links at once indicate lost nodes or a network partition. That case is left to
    // failure detection.
    if (unanswered !== undefined && more.length === 0) isSilent.set(unanswered[0], true)
    for (const id of this.#answers.keys())
      if (membership.stateOf(id) === 'alive' && !isSilent.has(id)) isSilent.set(id, true)
    for (const [id, silent] of isSilent) {
      if (membership.stateOf(id) !== 'alive') continue
      if (silent) this.#findOut(id, true)
      else this.#answers.delete(id)
    }
  }

  #listen(): void {
    const { sender } = this.#fabric.peers
    for (const id of this.#heard.keys()) if (!sender.isConnected(id)) this.#heard.delete(id)
    for (const id of sender.connected()) {
      const bytes = sender.receivedBytes(id)
      const heard = this.#heard.get(id)
      if (heard === undefined || heard.bytes !== bytes) this.#heard.set(id, { bytes, looks: 0 })
      else if (++heard.looks === QUIET_LOOKS) this.#ask(id, heard)
    }
  }

  #ask(nodeId: string, heard: Heard): void {
    void this.#fabric.peers.sender.measureRoundTrip(nodeId).then((ms) => {
      if (ms !== undefined) heard.looks = 0
    })
  }

  #findOut(nodeId: string, isAgain = false): void {
    const fabric = this.#fabric
    if (
      (this.#answers.has(nodeId) && !isAgain) ||
      this.#dialing.has(nodeId) ||
      this.#dialing.size >= DIALS_MAX ||
      !fabric.peers.sender.isConnected(nodeId)
    )
      return
    if (!this.#answers.has(nodeId)) this.#answers.set(nodeId, null)
    this.#dialing.add(nodeId)
    const answered = (state: AddressState | undefined): void => {
      this.#dialing.delete(nodeId)
      if (state === undefined) this.#answers.delete(nodeId)
      else if (this.#answers.has(nodeId)) this.#answers.set(nodeId, state)
    }
    fabric.dialBeside(nodeId, DIAL_MS).then(
      (connection) => {
        connection.close()
        answered(undefined)
      },
      (error: unknown) => answered(addressStateIn(dialFailure(error))),
    )
  }
}
