/** Reads the messages of linked nodes, and hands each to the part of this node that it is for. */

import type { OutboundObject } from '../../transport/index.ts'
import {
  type CallBundle,
  type FabricMessage,
  type FabricScan,
  type Frame,
  isPublishBatch,
  scanBundle,
  scanCall,
  scanFabricFrame,
} from '../../wire/index.ts'
import type { RemoteCalls } from '../placement/remote-calls.ts'
import type { NodeHost } from '../wiring/node-host.ts'
import type { JoinedSystems } from '../wiring/systems.ts'

export class FabricMessages {
  readonly #host: NodeHost
  readonly #remote: RemoteCalls
  readonly #systems: JoinedSystems
  #malformed = 0

  constructor(host: NodeHost, remote: RemoteCalls, systems: JoinedSystems) {
    this.#host = host
    this.#remote = remote
    this.#systems = systems
  }

  /** Messages that could not be read. */
  get malformed(): number {
    return this.#malformed
  }

  /**
   * A frame of role `fabric-message`.
   * @param text undefined: the frame came as an object
   */
  receive(from: string, frame: Frame, text: string | undefined): void {
    const remote = this.#remote
    const call = text === undefined ? undefined : scanCall(text)
    if (call !== undefined) {
      remote.forwarder.receive(from, this.#identified(from, call.message), call)
      return
    }
    const read = text === undefined ? undefined : scanFabricFrame(text, this.#host.env.clock.wall())
    if (read !== undefined && 'rejected' in read) {
      this.#malformed++
      return
    }
    const message = this.#identified(from, read?.scan.message ?? (frame.payload as FabricMessage))
    if (message.message_type === 'rpc') remote.forwarder.receive(from, message, read?.scan)
    else if (remote.admission.admits(message.headers.source_cluster))
      this.#deliver(from, message, read?.scan)
  }

  /** A frame of role `fabric-bundle`: calls of this cluster that travel together. */
  receiveBundle(from: string, frame: Frame, text: string | undefined): void {
    const { forwarder, links } = this.#remote
    const scan = text === undefined ? undefined : scanBundle(text)
    // Calls between clusters are never batched, so such a sender is not a node of this
    // implementation.
    const isForeign = links.clusterOf(from) !== this.#host.settings.clusterId
    if (isForeign || (text !== undefined && scan === undefined)) this.#malformed++
    else forwarder.receiveBundle(from, scan?.bundle ?? (frame.payload as CallBundle), scan)
  }

  /** The answer to a call from an unknown sender; undefined when the frame is no call. */
  refusedCall(frame: Frame, text: string | undefined, reason: string): OutboundObject | undefined {
    if (frame.role !== 'fabric-message') return undefined
    const read = text === undefined ? undefined : scanFabricFrame(text, this.#host.env.clock.wall())
    if (read !== undefined && 'rejected' in read) return undefined
    const message = read?.scan.message ?? (frame.payload as FabricMessage)
    return message.message_type === 'rpc'
      ? this.#remote.forwarder.refusedCall(message, reason)
      : undefined
  }

  #deliver(from: string, message: FabricMessage, scan: FabricScan | undefined): void {
    const { pubsub, router } = this.#remote
    if (message.message_type === 'pubsub') {
      if (isPublishBatch(message.payload.text)) pubsub.receiveBatch(from, message)
      else pubsub.receive(from, message)
      return
    }
    if (!router.receive(from, message, scan)) return
    const system = this.#systems.receiverOf(message)
    if (system === undefined) router.drop(message, 'no_system')
    else system.receive(from, message, scan)
  }

  /**
   * A message over a link to another cluster belongs to that cluster, whatever it says: the
   * operator's rules go by where it comes from.
   */
  #identified(from: string, message: FabricMessage): FabricMessage {
    const { clusterId } = this.#host.settings
    const { source_cluster: source } = message.headers
    const cluster = this.#remote.links.clusterOf(from)
    if (cluster === undefined || cluster === clusterId || (source !== null && source !== clusterId))
      return message
    return { ...message, headers: { ...message.headers, source_cluster: cluster } }
  }
}
