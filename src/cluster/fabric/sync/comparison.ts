/**
 * Compares the catalog with one peer after another (anti-entropy), to find the changes that rumors
 * missed.
 *
 * A digest shows whether two catalogs are equal. If they are not, per-bucket hashes narrow down the
 * difference, and only the stamps in the differing buckets are sent.
 */
import type { Env, LogScope } from '../../../core/base/index.ts'
import type { SyncMessageOf, SyncStamp } from '../../../core/wire/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import type { OwnerStamp } from '../catalog/owner-record.ts'
import type { MeshLinks } from '../peers/links.ts'
import { OVERDUE_MAX, STAMPS_PER_MESSAGE_MAX } from './constants.ts'
import { BUCKETS, type CatalogDigest, Digester } from './digest.ts'
import type { SyncSender } from './sender.ts'
import { ageMsOf, withAge } from './stamps.ts'

export interface ComparisonDeps {
  readonly env: Env
  readonly nodeId: string
  readonly links: MeshLinks
  readonly catalog: Catalog
  readonly sender: SyncSender
  /**
   * The stamps of records whose owner has been silent for this long are sent along with a digest.
   */
  readonly overdueMs: number
  /** Processes a peer's stamps, and replies with the ones that are newer on this node. */
  receiveStamps(from: string, stamps: readonly SyncStamp[]): void
}

export class Comparison {
  readonly #deps: ComparisonDeps
  readonly #log: LogScope
  readonly #digester = new Digester()
  /**
   * The cached digest of the catalog, including this node's own record. It is reset to undefined by
   * every change.
   */
  #digest: CatalogDigest | undefined
  #digestOwn: OwnerStamp | undefined
  /** The peers that have not had their turn yet in this pass. */
  #remainingPeers: string[] = []
  #isWaiting = false
  #hasChanged = true
  readonly counts = { digests_different: 0, digests_equal: 0 }

  constructor(deps: ComparisonDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('fabric.sync')
  }

  /**
   * Compares the catalog with the next peer in turn.
   * @param canWait If true, the comparison may be deferred until some other frame is sent to a
   *   peer, unless the catalog has changed.
   */
  next(canWait: boolean): void {
    const isDue = this.#isWaiting || this.#hasChanged || !canWait
    this.#isWaiting = canWait
    this.#hasChanged = false
    if (isDue) this.#compareWithNext()
  }

  /**
   * Called just before another frame is sent to a peer. If a deferred comparison is waiting and the
   * peer has not had its turn, the digest is sent first.
   */
  sendWaiting(peer: string): void {
    if (!this.#isWaiting) return
    if (this.#remainingPeers.length === 0) this.#beginPass()
    const at = this.#remainingPeers.indexOf(peer)
    if (at === -1) return
    this.#remainingPeers.splice(at, 1)
    this.#isWaiting = false
    this.#sendDigest(peer)
  }

  /**
   * Starts a comparison with a newly linked peer. Only the node with the smaller id sends a digest.
   * In case that fails, the other node puts the peer first in its own order.
   */
  meet(peer: string): void {
    if (this.#deps.nodeId < peer) this.#sendDigest(peer)
    else this.#remainingPeers = [peer, ...this.#remainingPeers.filter((known) => known !== peer)]
  }

  catalogChanged(): void {
    this.#digest = undefined
    this.#hasChanged = true
  }

  /** Returns the number of versioned records in the catalog. */
  recordsCount(): number {
    return this.#currentDigest().count
  }

  #compareWithNext(): void {
    for (;;) {
      const peer = this.#remainingPeers.shift()
      if (peer === undefined) break
      if (this.#deps.links.isConnected(peer) && this.#sendDigest(peer)) return
    }
    this.#beginPass()
    const peer = this.#remainingPeers.shift()
    if (peer !== undefined) this.#sendDigest(peer)
  }

  #beginPass(): void {
    const peers = this.#deps.links.connectedWith('sync/1')
    this.#remainingPeers = this.#deps.env.random.sample(peers, peers.length)
  }

  // The steps of a comparison, which alternate between the two nodes: digest, buckets, items.

  #sendDigest(peer: string): boolean {
    const { hash, count } = this.#currentDigest()
    const overdue = this.#overdueStamps()
    return this.#deps.sender.send(peer, { kind: 'digest', hash, count, overdue })
  }

  onDigest(from: string, { hash, count, overdue }: SyncMessageOf<'digest'>): void {
    this.#deps.receiveStamps(from, overdue)
    const own = this.#currentDigest()
    if (own.hash === hash && own.count === count) {
      this.counts.digests_equal++
      return
    }
    this.counts.digests_different++
    if (this.#log.debugOn)
      this.#log.debug(
        `catalogs differ peer=${from} owners=${own.count} theirs=${count}: compared by buckets`,
      )
    this.#deps.sender.send(from, { kind: 'buckets', hashes: own.buckets })
  }

  onBuckets(from: string, hashes: readonly string[]): void {
    if (hashes.length !== BUCKETS) return
    const { catalog, sender } = this.#deps
    const own = this.#currentDigest().buckets
    const stampsOf: SyncStamp[][] = own.map(() => [])
    catalog.eachStamp((stamp) => {
      const bucket = this.#digester.bucketOf(stamp.node_id)
      if (own[bucket] !== hashes[bucket]) stampsOf[bucket]?.push(withAge(catalog, stamp))
    })
    let buckets: number[] = []
    let items: SyncStamp[] = []
    for (const [bucket, hash] of own.entries()) {
      if (hash === hashes[bucket]) continue
      buckets.push(bucket)
      items.push(...(stampsOf[bucket] as SyncStamp[]))
      if (items.length < STAMPS_PER_MESSAGE_MAX) continue
      sender.send(from, { kind: 'items', buckets, items })
      buckets = []
      items = []
    }
    if (buckets.length > 0) sender.send(from, { kind: 'items', buckets, items })
  }

  onItems(from: string, { buckets, items }: SyncMessageOf<'items'>): void {
    const { catalog, receiveStamps, sender } = this.#deps
    receiveStamps(from, items)
    const differing = new Set(buckets)
    const listed = new Set(items.map(({ node_id }) => node_id))
    const missing: OwnerStamp[] = []
    catalog.eachStamp((stamp) => {
      const { node_id, epoch, version, beat } = stamp
      const isMissing =
        differing.has(this.#digester.bucketOf(node_id)) && !listed.has(node_id) && node_id !== from
      if (isMissing) missing.push({ node_id, epoch, version, beat })
    })
    sender.sendOwnerStamps(from, missing)
  }

  #currentDigest(): CatalogDigest {
    const { catalog, nodeId } = this.#deps
    const own = catalog.ownerStamp(nodeId)
    const known = this.#digestOwn
    if (own?.epoch !== known?.epoch || own?.version !== known?.version) this.#digest = undefined
    this.#digestOwn = own
    this.#digest ??= this.#digester.digest((visit) => catalog.eachStamp(visit))
    return this.#digest
  }

  #overdueStamps(): SyncStamp[] {
    const { catalog, nodeId, overdueMs } = this.#deps
    const overdue: SyncStamp[] = []
    catalog.eachStamp((stamp) => {
      if (overdue.length === OVERDUE_MAX || stamp.node_id === nodeId) return
      if (ageMsOf(catalog, stamp) > overdueMs) overdue.push(withAge(catalog, stamp))
    })
    return overdue
  }
}
