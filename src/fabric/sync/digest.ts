/**
 * Compares catalogs without sending them: one hash for all records, and one for each of 64 buckets
 * of records.
 *
 * The hash of a record covers its owner, epoch and version. Beats are left out, since one is always
 * on its way somewhere. The hashes of records are combined with exclusive or, so that their order
 * does not matter and equal catalogs always agree.
 */
import { hash64, hex64 } from '../../base/index.ts'
import type { OwnerStamp } from '../catalog/owner-record.ts'

export const BUCKETS = 64

export type CatalogDigest = ReturnType<typeof digestOfSums>

/** The part of a digest that comes from one record. */
interface Share {
  epoch: number
  version: number
  high: number
  low: number
  readonly bucket: number
  /** The last digest that contained it. */
  digest: number
}

/**
 * Repeated digests of one catalog: a record is hashed when it is new or has another version, not
 * for every digest.
 */
export class Digester {
  readonly #shares = new Map<string, Share>()
  #digests = 0

  /** @param eachStamp visits all stamps */
  digest(eachStamp: (visit: (stamp: OwnerStamp) => void) => void): CatalogDigest {
    const sums = new Uint32Array(BUCKETS * 2)
    const digest = ++this.#digests
    let count = 0
    eachStamp((stamp) => {
      const share = this.#shareOf(stamp)
      share.digest = digest
      const at = share.bucket * 2
      sums[at] = (sums[at] as number) ^ share.high
      sums[at + 1] = (sums[at + 1] as number) ^ share.low
      count++
    })
    if (this.#shares.size > count)
      for (const [nodeId, share] of this.#shares)
        if (share.digest !== digest) this.#shares.delete(nodeId)
    return digestOfSums(sums, count)
  }

  /** The same as the function of that name, but reuses the hashes of the last digest. */
  bucketOf(nodeId: string): number {
    return this.#shares.get(nodeId)?.bucket ?? bucketOf(nodeId)
  }

  #shareOf({ epoch, node_id, version }: OwnerStamp): Share {
    const known = this.#shares.get(node_id)
    if (known?.epoch === epoch && known.version === version) return known
    const [high, low] = hash64(`${node_id}\n${epoch}\n${version}`)
    // As signed numbers: V8 keeps an object for each larger one.
    const share = {
      epoch,
      version,
      high: high | 0,
      low: low | 0,
      bucket: known?.bucket ?? bucketOf(node_id),
      digest: 0,
    }
    this.#shares.set(node_id, share)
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
    /** 16 hex digits. */
    hash: hex64(high >>> 0, low >>> 0),
    count,
    /** 16 hex digits for each bucket; computed on demand, since equal catalogs need none. */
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
