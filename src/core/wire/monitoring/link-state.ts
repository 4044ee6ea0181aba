/**
 * The link-state routing status of a node. The dashboard also uses this file, so it must not import
 * code that runs only on nodes.
 */
import { count, list, mapOf, nullable, type ReadOnly, record, text } from './monitoring-fields.ts'

export const linkStateBody = record({
  mode: text,
  area: nullable(text),
  area_hierarchy: mapOf(text),
  summary_filters: list(
    record({
      source_area: text,
      target_area: text,
      allowed_neighbors: nullable(list(text)),
      denied_neighbors: nullable(list(text)),
    }),
  ),
  allowed_areas: nullable(list(text)),
  entries: count,
  entry_areas: list(text),
  area_mismatch_rejects: count,
  stats: record({
    updates_received: count,
    updates_applied: count,
    updates_rejected: count,
    updates_filtered: count,
    entries_expired: count,
  }),
})
export type LinkStateBody = ReadOnly<typeof linkStateBody>
