/**
 * Computes the hashes that let nodes compare catalogs without sending them: one hash of all
 * records, and one for each of 64 buckets of records.
 *
 * The hash of a record covers its owner, epoch and version. Heartbeats are excluded, because one is
 * always in transit somewhere. Record hashes are combined with XOR, so their order does not matter
 * and equal catalogs always have equal hashes.
 */
import { hash64, hex64 } from '../../../core/base/index.ts'
import type { OwnerStamp } from '../catalog/owner-record.ts'

export const BUCKETS = 64

export type CatalogDigest = ReturnType<typeof digestOfSums>

/** One record's contribution to a digest. */
interface RecordHash {
  epoch: number
  version: number
  high: number
  low: number
  readonly bucket: number
  /** The number of the last digest that included the record. */
  digest: number
}

/**
 * Computes successive digests of one catalog. A record is hashed only when it is new or its version
 * has changed, not for every digest.
 */
export class Digester {
  readonly #recordHashes = new Map<string, RecordHash>()
  #digests = 0

  /**
   * Computes the current digest.
   * @param eachStamp Calls its argument for every stamp in the catalog.
   */
  digest(eachStamp: (visit: (stamp: OwnerStamp) => void) => void): CatalogDigest {
    const sums = new Uint32Array(BUCKETS * 2)
    const digest = ++this.#digests
    let count = 0
    eachStamp((stamp) => {
      const share = this.#recordHashOf(stamp)
      share.digest = digest
      const at = share.bucket * 2
      sums[at] = (sums[at] as number) ^ share.high
      sums[at + 1] = (sums[at + 1] as number) ^ share.low
      count++
    })
    if (this.#recordHashes.size > count)
      for (const [nodeId, share] of this.#recordHashes)
        if (share.digest !== digest) this.#recordHashes.delete(nodeId)
    return digestOfSums(sums, count)
  }

  /**
   * Returns a node's bucket like the `bucketOf` function, but reuses the hashes of the last digest.
   */
  bucketOf(nodeId: string): number {
    return this.#recordHashes.get(nodeId)?.bucket ?? bucketOf(nodeId)
  }

  #recordHashOf({ epoch, node_id, version }: OwnerStamp): RecordHash {
    const known = this.#recordHashes.get(node_id)
    if (known?.epoch === epoch && known.version === version) return known
    const [high, low] = hash64(`${node_id}\n${epoch}\n${version}`)
    // Store the halves as signed 32-bit integers, because V8 allocates an object for each larger
    // number.
    const share = {
      epoch,
      version,
      high: high | 0,
      low: low | 0,
      bucket: known?.bucket ?? bucketOf(node_id),
      digest: 0,
    }
    this.#recordHashes.set(node_id, share)
    return share
  }
}

function digestOfSums(sums: Uint32Array, count: number) {
  let high = 0
  let low = 0
  for (let at = 0; at < sums.length; at += 2) {
    high ^= sums[at] as number
    low ^= sums[at + 1] as number
  }
  let buckets: readonly string[] | undefined
  return {
    /** The hash of all records, as 16 hex digits. */
    hash: hex64(high >>> 0, low >>> 0),
    count,
    /**
     * The hash of each bucket, as 16 hex digits. The list is computed on demand, because equal
     * catalogs do not need it.
     */
    get buckets(): readonly string[] {
      buckets ??= Array.from({ length: BUCKETS }, (_, bucket) =>
        hex64(sums[bucket * 2] as number, sums[bucket * 2 + 1] as number),
      )
      return buckets
    },
  }
}

function bucketOf(nodeId: string): number {
  return hash64(nodeId)[1] % BUCKETS
}
