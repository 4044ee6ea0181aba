/**
 * Parses the messages from linked nodes and dispatches each one to the component that it is meant
 * for.
 */

import type { OutboundObject } from '../../../core/transport/index.ts'
import {
  type CallBundle,
  type FabricMessage,
  type FabricScan,
  type Frame,
  isPublishBatch,
  scanBundle,
  scanCall,
  scanFabricFrame,
} from '../../../core/wire/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import type { JoinedSystems } from '../systems/systems.ts'
import type { RemoteCalls } from './remote-calls.ts'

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

  /** The number of messages that could not be parsed. */
  get malformed(): number {
    return this.#malformed
  }

  /**
   * Handles a frame with the role `fabric-message`.
   * @param text The frame's text, or undefined if it arrived as an object.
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

  /**
   * Handles a frame with the role `fabric-bundle`, which is a batch of calls within this cluster.
   */
  receiveBundle(from: string, frame: Frame, text: string | undefined): void {
    const { forwarder, links } = this.#remote
    const scan = text === undefined ? undefined : scanBundle(text)
    // Calls between clusters are never batched, so such a sender is not a node of this
    // implementation.
    const isForeign = links.clusterOf(from) !== this.#host.settings.clusterId
    if (isForeign || (text !== undefined && scan === undefined)) this.#malformed++
    else forwarder.receiveBundle(from, scan?.bundle ?? (frame.payload as CallBundle), scan)
  }

  /**
   * Builds the refusal for a call from an unknown sender. Returns undefined if the frame is not a
   * call.
   */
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
   * Corrects the source of a message from a link to another cluster. Such a message cannot claim to
   * come from this cluster or omit its source, because the operator's rules depend on where it
   * comes from.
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
