/**
 * Links that are open and silent. They do not say why: the node at the other end may be stopped, or
 * the way to it cut. A further connection does: the kernel of a machine accepts it for a process
 * that is stopped.
 */
import type { Cancel, Env } from '../../base/index.ts'
import { type AddressState, addressStateIn } from '../../telemetry/index.ts'
import { errorLine } from '../../wire/index.ts'
import type { Fabric } from '../wiring/fabric.ts'

/** Shorter than failure detection takes for its verdict, so that the answer is there with it. */
const DIAL_MS = 1_500
const DIALS_MAX = 8
const LOOK_MS = 1_000
/**
 * A link over which nothing came for so many looks is pinged. A way that is cut in one direction is
 * to be listed within 15 s, and half of that passes until the doctor has looked and reported.
 * Failure detection alone takes longer: it probes one neighbour a second. A quiet node with ten
 * links sends one or two pings a second.
 */
const QUIET_LOOKS = 4
/** After so many looks, a link without an answer to the ping is silent. */
const SILENT_LOOKS = QUIET_LOOKS + 2

/** What came over the links to a node. */
interface Heard {
  readonly bytes: number
  /** Looks since then. */
  looks: number
}

export class SilentLinks {
  readonly #fabric: Fabric
  /** How the address of a node answered; null while that is being found out for the first time. */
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

  /** Undefined: its link is not silent, or nothing is known yet. */
  addressOf(nodeId: string): AddressState | undefined {
    return this.#answers.get(nodeId) ?? undefined
  }

  close(): void {
    for (const stop of this.#stops) stop()
  }

  /** Nodes that are alive by the word of others may be silent to this one alone. */
  #look(): void {
    const { membership } = this.#fabric
    const isSilent = new Map(
      membership
        .probes()
        .map(({ result, target_node }) => [target_node, result === 'indirect_success'] as const),
    )
    this.#listen()
    const [unanswered, ...more] = [...this.#heard].filter(([, { looks }]) => looks >= SILENT_LOOKS)
    // Several at once are nodes that are lost, or a network that is cut: failure detection finds
    // out which.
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
      (error: unknown) => answered(addressStateIn(errorLine(error))),
    )
  }
}
