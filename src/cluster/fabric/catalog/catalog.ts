/**
 * The routing catalog: this node's view of which node offers which functions, subscriptions,
 * queues, services and caches.
 *
 * Information arrives in two ways. Deltas (apply-delta.ts) are sent by every node of the fabric.
 * They contain removals and timestamped entries, and the later timestamp wins. Owner updates
 * (versioned-owners.ts) are exchanged by nodes that version what they offer. Each such node has a
 * record with an epoch, a version and a lease, and the later record wins. Once the catalog holds a
 * versioned record of a node, it accepts deltas about that node only from the node itself.
 *
 * The state is in entry-store.ts, the queries are in queries.ts, and bulk changes are in
 * maintenance.ts.
 *
 * Every refusal has a typed reason, which is listed in the result and counted. The catalog itself
 * sends no messages; its observers do.
 */
import { applyDelta } from './apply-delta.ts'
import type { Catalog, CatalogDeps, CatalogOptions, HeardReport } from './catalog-api.ts'
import { EntryStore } from './entry-store.ts'
import { OwnEntries } from './local.ts'
import { countersOf, departNode, prune, restore, reviewPolicy } from './maintenance.ts'
import type { OwnerRecord } from './owner-record.ts'
import { createCatalogQueries } from './queries.ts'
import { applyOwner, counterStamp, heardBeat, judge } from './versioned-owners.ts'

export function createCatalog(deps: CatalogDeps, options: CatalogOptions = {}): Catalog {
  const store = new EntryStore(deps, options)
  const { own, owners } = store

  /**
   * Returns a node's record if it may be sent to other nodes. A remote record must have a valid
   * lease, and this node's own record must have content.
   */
  function sharedRecord(nodeId: string): OwnerRecord | undefined {
    const record = owners.get(nodeId)
    return record !== undefined && isShared(record) ? record : undefined
  }
  function isShared(record: OwnerRecord): boolean {
    return record.epoch > 0 && (record === own ? record.version > 0 : !store.isLapsed(record))
  }

  return {
    ...createCatalogQueries(store),
    local: new OwnEntries(store),
    applyDelta: (delta, now, source) => applyDelta(store, delta, now, source),
    applyOwner: (update, source) => applyOwner(store, update, source),

    isVersioned(nodeId) {
      const record = owners.get(nodeId)
      return record !== undefined && record.epoch > 0 && !store.isLapsed(record)
    },
    instanceOf: (nodeId) => owners.get(nodeId)?.instance_id || undefined,
    eachStamp(visit) {
      // Pass the records themselves instead of copies, because building a digest reads thousands of
      // them several times a second.
      for (const record of owners.values()) if (isShared(record)) visit(record)
    },
    ownerStamp: (nodeId) => sharedRecord(nodeId)?.stamp(),
    ownerState(nodeId, since) {
      const record = sharedRecord(nodeId)
      return record?.updateSince(since, store.ageMs(record))
    },
    judge: (stamp, ageMs) => judge(store, stamp, ageMs),
    counterStamp: (stamp) => counterStamp(store, stamp),

    heardBeat: (nodeId, epoch, beat, ageMs, report) =>
      heardBeat(store, nodeId, epoch, beat, ageMs, report),
    beatReport: (nodeId) => owners.get(nodeId)?.beatReport,
    reportOf(nodeId) {
      const record = owners.get(nodeId)
      // Return the record itself instead of a copy, because callers read thousands at a time.
      return record?.report === undefined ? undefined : (record as HeardReport)
    },
    beatAgeMs(nodeId) {
      const record = owners.get(nodeId)
      return record === undefined || record.epoch === 0 ? undefined : store.ageMs(record)
    },

    get generation() {
      return store.generation
    },
    departNode: (nodeId, clusterIds, now) => departNode(store, nodeId, clusterIds, now),
    welcome: (nodeId) => store.tombstones.delete(nodeId),
    prune: (now) => prune(store, now),
    reviewPolicy: () => reviewPolicy(store),
    restore: (document, now) => restore(store, document, now),
    observe: (observer) => store.observe(observer),
    snapshot: () => countersOf(store),
  }
}
