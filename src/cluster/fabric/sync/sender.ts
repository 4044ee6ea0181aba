/** Sends sync messages and counts them. */
import type { OutboundObject } from '../../../core/transport/index.ts'
import {
  reportBytes,
  type SelfReport,
  SYNC_MESSAGE_KINDS,
  type SyncMessage,
  type SyncMessageKind,
  type SyncStamp,
} from '../../../core/wire/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import type { OwnerStamp, OwnerUpdate } from '../catalog/owner-record.ts'
import type { MeshLinks } from '../peers/links.ts'
import { alikeCount, type Model } from './alike.ts'
import { STAMPS_PER_MESSAGE_MAX } from './constants.ts'
import { BUCKETS } from './digest.ts'
import { withReport } from './stamps.ts'
import { type StateFrame, stateFrames, syncFrame } from './state-frames.ts'

/** The estimated size of a stamp without its node id, in characters. */
const STAMP_BYTES = 48

export class SyncSender {
  readonly #links: MeshLinks
  readonly #catalog: Catalog
  readonly #onTooLarge: ((peer: string) => void) | undefined
  readonly sentByKind = zeroOfEachKind()
  /**
   * `bytes_sent_estimate` is an upper estimate, because frames that are never encoded have no exact
   * size.
   */
  readonly counts = { bytes_sent_estimate: 0, entries_sent: 0, not_delivered: 0 }

  constructor(links: MeshLinks, catalog: Catalog, onTooLarge?: (peer: string) => void) {
    this.#onTooLarge = onTooLarge
    this.#links = links
    this.#catalog = catalog
  }

  /** Sends a message. Returns false if it could not be sent. */
  send(peer: string, message: SyncMessage): boolean {
    return this.#transmit(peer, message.kind, syncFrame(message), estimatedBytes(message))
  }

  /** Sends the same message to several peers, encoding it only once. */
  sendToAll(peers: readonly string[], message: SyncMessage): void {
    const frame = syncFrame(message)
    for (const peer of peers) this.#transmit(peer, message.kind, frame, estimatedBytes(message))
  }

  /** Announces the stamps of records, each with its age and its owner's latest self-report. */
  sendOwnerStamps(peer: string, stamps: readonly OwnerStamp[]): void {
    if (stamps.length === 0) return
    this.sendStamps(
      peer,
      stamps.map((stamp) => withReport(this.#catalog, stamp)),
    )
  }

  sendStamps(peer: string, items: readonly SyncStamp[]): void {
    for (let at = 0; at < items.length; at += STAMPS_PER_MESSAGE_MAX)
      this.send(peer, { kind: 'have', items: items.slice(at, at + STAMPS_PER_MESSAGE_MAX) })
  }

  /**
   * Sends records to several peers.
   * @param model The model of this node's own record, if the peers hold that record.
   */
  sendRecords(peers: readonly string[], updates: readonly OwnerUpdate[], model?: Model): void {
    if (updates.length === 0) return
    /** Peers with the same frame size limit share the same frames. */
    const framesFor = new Map<number, readonly StateFrame[]>()
    for (const peer of peers) {
      const bytesMax = this.#links.frameBytesMax(peer)
      let frames = framesFor.get(bytesMax)
      if (frames === undefined) {
        frames = stateFrames(updates, bytesMax, model)
        framesFor.set(bytesMax, frames)
      }
      for (const { frame, bytes } of frames) {
        if (!this.#transmit(peer, 'state', frame, bytes)) break
        this.#countEntries(frame.value.payload)
      }
    }
  }

  #countEntries(message: SyncMessage): void {
    if (message.kind !== 'state') return
    for (const state of message.owners)
      this.counts.entries_sent += state.entries.length + state.removals.length + alikeCount(state)
  }

  #transmit(peer: string, kind: SyncMessageKind, frame: OutboundObject, bytes: number): boolean {
    if (!this.#links.send(peer, frame)) {
      this.counts.not_delivered++
      // The entries of one version cannot be divided among frames.
      if (bytes > this.#links.frameBytesMax(peer)) this.#onTooLarge?.(peer)
      return false
    }
    this.sentByKind[kind]++
    this.counts.bytes_sent_estimate += bytes
    return true
  }
}

export function zeroOfEachKind(): Record<SyncMessageKind, number> {
  const zeroes = SYNC_MESSAGE_KINDS.map((kind) => [kind, 0])
  return Object.fromEntries(zeroes) as Record<SyncMessageKind, number>
}

function estimatedBytes(message: SyncMessage): number {
  switch (message.kind) {
    case 'have':
      return stampBytes(message.items)
    case 'want':
      return stampBytes(message.owners)
    case 'digest':
      return stampBytes(message.overdue) + 2 * STAMP_BYTES
    case 'buckets':
      return BUCKETS * 19
    case 'items':
      return stampBytes(message.items) + message.buckets.length * 3
    case 'state':
      return 0
  }
}

function stampBytes(
  stamps: readonly { readonly node_id: string; readonly report?: SelfReport }[],
): number {
  return stamps.reduce(
    (sum, { node_id, report }) => sum + node_id.length + STAMP_BYTES + reportBytes(report),
    STAMP_BYTES,
  )
}
