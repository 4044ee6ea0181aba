/**
 * Helpers for the stamps of records. A stamp is sent with its age rather than a time, because the
 * clocks of nodes differ.
 */
import type { SyncStamp } from '../../../core/wire/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import type { OwnerStamp } from '../catalog/owner-record.ts'

export function withAge(catalog: Catalog, stamp: OwnerStamp): SyncStamp {
  const { node_id, epoch, version, beat } = stamp
  return { node_id, epoch, version, beat, age_ms: ageMsOf(catalog, stamp) }
}

/**
 * Returns a stamp with its age and the self-report of the owner's latest heartbeat, for peers that
 * have not received that report yet.
 */
export function withReport(catalog: Catalog, stamp: OwnerStamp): SyncStamp {
  const report = catalog.beatReport(stamp.node_id)
  return report === undefined ? withAge(catalog, stamp) : { ...withAge(catalog, stamp), report }
}

/** Returns the milliseconds since the record's latest heartbeat was first received. */
export function ageMsOf(catalog: Catalog, { node_id }: OwnerStamp): number {
  return Math.round(catalog.beatAgeMs(node_id) ?? 0)
}

export function isNewer(ours: OwnerStamp, theirs: OwnerStamp): boolean {
  if (ours.epoch !== theirs.epoch) return ours.epoch > theirs.epoch
  return ours.version === theirs.version ? ours.beat > theirs.beat : ours.version > theirs.version
}
