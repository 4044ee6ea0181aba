/**
 * Stamps of records: their order, and their age, which is sent along because the clocks of nodes
 * differ.
 */
import type { SyncStamp } from '../../wire/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import type { OwnerStamp } from '../catalog/owner-record.ts'

export function withAge(catalog: Catalog, stamp: OwnerStamp): SyncStamp {
  const { node_id, epoch, version, beat } = stamp
  return { node_id, epoch, version, beat, age_ms: ageMsOf(catalog, stamp) }
}

/** With what the owner reported at its beat, for those who have not received that yet. */
export function withReport(catalog: Catalog, stamp: OwnerStamp): SyncStamp {
  const report = catalog.beatReport(stamp.node_id)
  return report === undefined ? withAge(catalog, stamp) : { ...withAge(catalog, stamp), report }
}

/** Milliseconds since the beat of the record was first heard. */
export function ageMsOf(catalog: Catalog, { node_id }: OwnerStamp): number {
  return Math.round(catalog.beatAgeMs(node_id) ?? 0)
}

export function isNewer(ours: OwnerStamp, theirs: OwnerStamp): boolean {
  if (ours.epoch !== theirs.epoch) return ours.epoch > theirs.epoch
  return ours.version === theirs.version ? ours.beat > theirs.beat : ours.version > theirs.version
}
