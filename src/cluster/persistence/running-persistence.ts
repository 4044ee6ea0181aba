import type { LogScope } from '../../core/base/index.ts'
import { BacklogStore } from '../../core/pubsub/index.ts'
import type { NodeStorage, StateStorage } from '../../core/storage/index.ts'
import {
  type CatalogSnapshot,
  catalogSnapshot,
  errorLine,
  type PersistenceStatus,
} from '../../core/wire/index.ts'
import type { FabricHost, System, SystemHost } from '../contract/index.ts'
import { CATALOG_KINDS, type CatalogKind } from '../fabric/index.ts'
import { isStorageFull, type StorageFacts, type StorageNodeFacts } from './doctor.ts'
import { storageDirectory } from './storage-directory.ts'

export interface Persistence {
  /** Returns the response for `GET /metrics/persistence`. */
  status(): PersistenceStatus
}

type Counts = Readonly<Partial<Record<CatalogKind, number>>>

export interface PersistenceSnapshot {
  /** When the catalog was last saved, in Unix seconds. */
  readonly saved_at: number | null
  readonly restored_at: number | null
  /** The number of saved entries of other nodes, by kind. */
  readonly saved: Counts
  readonly restored: Counts
}

/** These names match the Python implementation, so that its snapshots can be read too. */
const NAMESPACE = 'mpreg:fabric'
const CATALOG_KEY = 'fabric.catalog.snapshot'
const SAVE_MS = 60_000
/**
 * The maximum age of the saved catalog, as a fraction of the TTL. Entries are renewed even when
 * nothing changes, so the catalog is saved again at this age. The rest of the TTL must cover a
 * restart.
 */
const AGE_SHARE_MAX = 0.5
const MEASURE_MS = 2_000
const RESTORED =
  'the database was restored, has failed over or has crashed, and may have lost its latest changes. Fencing tokens continue above all earlier ones'

export function createPersistence({
  env,
  exchange,
  keyring,
  settings,
  storage: open,
}: SystemHost): System<Persistence, PersistenceSnapshot> {
  const { clock, timers } = env
  const log = env.log.scope('fabric.persistence')
  const { persistenceConfig: config } = settings
  let snapshot: PersistenceSnapshot = { saved_at: null, restored_at: null, saved: {}, restored: {} }
  let fabric: FabricHost | undefined
  /**
   * The catalog that an earlier run saved. Undefined if there is none, or once it has been
   * restored.
   */
  let savedCatalog: string | undefined
  let savedGeneration: number | undefined
  let savedAtMs = Number.NEGATIVE_INFINITY
  let topics: BacklogStore | undefined
  /** The result of the last successful measurement. */
  let usage: StorageFacts | undefined
  const cancels: (() => void)[] = []

  async function measure(): Promise<void> {
    usage = (await usageOf(open(), usage?.full_since, clock.wall())) ?? usage
  }

  async function read({ isDurable, keys, logs }: NodeStorage): Promise<void> {
    savedCatalog = await keys.get(NAMESPACE, CATALOG_KEY, clock.wall() * 1000)
    if (!isDurable) return
    topics = new BacklogStore(env, exchange.backlog, logs)
    await topics.restore()
    // A publication that is routed to an encrypted queue would lie beside it in plain text.
    if (keyring?.current !== undefined) await topics.discard()
  }

  function restoreCatalog(text: string, { catalog }: FabricHost): void {
    try {
      const now = clock.wall()
      const document = catalogSnapshot.read(JSON.parse(text), { text, now, dropped: [] }, 0)
      snapshot = { ...snapshot, restored_at: now, restored: catalog.restore(document, now) }
      log.info(`catalog restored ${countsText(snapshot.restored)}`)
    } catch (error) {
      log.warn(
        `the saved catalog cannot be read, so the node finds other nodes as on its first start: ${errorLine(error)}`,
      )
    }
  }

  async function save(isLast = false): Promise<void> {
    const storage = open()
    if (storage === undefined || fabric === undefined) return
    const { catalog, nodeId } = fabric
    const ageMsMax = settings.fabricCatalogTtlSeconds * 1000 * AGE_SHARE_MAX
    const isFresh = clock.monotonic() - savedAtMs < ageMsMax
    if (catalog.generation === savedGeneration && isFresh && !isLast) return
    savedGeneration = catalog.generation
    savedAtMs = clock.monotonic()
    const others = withoutNode(catalog.snapshotDocument(clock.wall()), nodeId)
    try {
      await storage.keys.put(NAMESPACE, CATALOG_KEY, catalogSnapshot.write(others), null)
      const saved = Object.fromEntries(CATALOG_KINDS.map((kind) => [kind, others[kind].length]))
      snapshot = { ...snapshot, saved_at: clock.wall(), saved }
      if (log.debugOn) log.debug(`catalog saved ${countsText(saved)}`)
    } catch (error) {
      savedGeneration = undefined
      log.warn(`the catalog could not be saved; the node will retry: ${errorLine(error)}`)
    }
  }

  const status = (): PersistenceStatus => statusOf(settings, open(), fabric, snapshot)

  return {
    api: config === null ? undefined : { status },
    restore() {
      const storage = open()
      if (storage === undefined) return undefined
      logOpened(env.log.scope('core.persistence'), storage, config?.mode)
      return read(storage)
    },
    join(joined) {
      fabric = joined
      if (savedCatalog !== undefined) restoreCatalog(savedCatalog, joined)
      savedCatalog = undefined
      return {}
    },
    start() {
      if (config === null) return
      void measure()
      cancels.push(timers.every(SAVE_MS, () => save()))
      cancels.push(timers.every(MEASURE_MS, () => measure()))
    },
    // Saves the catalog while it still contains the other nodes.
    drain() {
      for (const cancel of cancels.splice(0)) cancel()
      void save(true)
    },
    stop: () => topics?.close(),
    snapshot: () => snapshot,
    paths: { persistence: status },
    facts: () => (usage === undefined ? outageOf(open()) : { storage: usage }),
  }
}

function logOpened(log: LogScope, storage: NodeStorage, mode: string | undefined): void {
  log.info(`storage opened mode=${mode} path=${placeOf(storage) || '-'}`)
  for (const { level, text } of storage.remarks) log[level](text)
  storage.onRestored?.(() => log.warn(RESTORED))
}

/**
 * Keeps only the entries of other nodes. After a restart, the node knows its own offers better than
 * the snapshot does.
 */
function withoutNode(snapshot: CatalogSnapshot, nodeId: string): CatalogSnapshot {
  const others = Object.entries(snapshot).map(([kind, entries]) => [
    kind,
    Array.isArray(entries) ? entries.filter(({ node_id }) => node_id !== nodeId) : entries,
  ])
  return Object.fromEntries(others) as CatalogSnapshot
}

/**
 * Measures how full the storage is. Returns undefined if it has no file or cannot be measured.
 * @param fullSince Since when the storage has been full, if it was full at the last measurement.
 * @param now The current time in Unix seconds.
 */
async function usageOf(
  storage: NodeStorage | undefined,
  fullSince: number | undefined,
  now: number,
): Promise<StorageFacts | undefined> {
  if (storage === undefined || 'shared' in storage || storage.path === undefined) return undefined
  try {
    const { bytes, bytesMax, disk, isDamaged } = await storage.status()
    const measured: StorageFacts = {
      path: storage.path,
      bytes,
      bytes_max: bytesMax,
      ...(disk && {
        disk: {
          bytes: disk.bytes,
          free_bytes: disk.freeBytes,
          kept_free_bytes: disk.keptFreeBytes,
        },
      }),
      ...(isDamaged === true && { is_damaged: true }),
    }
    return isStorageFull(measured) ? { ...measured, full_since: fullSince ?? now } : measured
  } catch {
    // The error is not logged here, because calls that need the storage report it.
    return undefined
  }
}

function outageOf(storage: NodeStorage | undefined): StorageNodeFacts {
  if (storage === undefined || !('shared' in storage)) return {}
  const lock = storage.lastingLock()
  const error = lock?.text ?? storage.outage
  if (error === undefined) return {}
  return {
    database_outage: { place: storage.place, error, ...(lock && { lock_remedy: lock.remedy }) },
  }
}

function statusOf(
  settings: SystemHost['settings'],
  storage: NodeStorage | undefined,
  fabric: FabricHost | undefined,
  snapshot: PersistenceSnapshot,
): PersistenceStatus {
  const { persistenceConfig: config } = settings
  if (config === null || fabric === undefined) return { enabled: false }
  const { catalog, routeTrust } = fabric
  const { mode } = config
  const { keys, snapshot_restored_route_keys, snapshot_saved_route_keys } = routeTrust()
  return {
    enabled: true,
    mode,
    data_dir: mode === 'postgres' ? '' : storageDirectory(settings),
    ...(mode === 'sqlite' && { sqlite_path: placeOf(storage) }),
    ...(mode === 'postgres' && { postgres: placeOf(storage) }),
    registry_open: true,
    fabric: {
      catalog_entries: Object.fromEntries(
        CATALOG_KINDS.map((kind) => [kind, catalog.list(kind).length]),
      ),
      route_keys:
        keys === undefined ? {} : { clusters: keys.clusters, active_keys: keys.active_keys },
      snapshot_last_saved_at: snapshot.saved_at,
      snapshot_last_restored_at: snapshot.restored_at,
      snapshot_saved_counts: snapshot.saved as Record<string, number>,
      snapshot_restored_counts: snapshot.restored as Record<string, number>,
      snapshot_saved_route_keys: keys === undefined ? null : snapshot_saved_route_keys,
      snapshot_restored_route_keys: keys === undefined ? null : snapshot_restored_route_keys,
    },
  }
}

/** Returns the storage's location for display, or an empty string if it is in memory. */
function placeOf(storage: NodeStorage | undefined): string {
  if (storage === undefined) return ''
  return 'shared' in storage ? storage.place : (storage.path ?? '')
}

function countsText(counts: Counts): string {
  return Object.entries(counts)
    .map(([kind, count]) => `${kind}=${count}`)
    .join(' ')
}

interface TextStore {
  load(key: string): Promise<string | undefined>
  save(key: string, text: string): Promise<void>
}

/** Returns the store for route keys, or null if the node has no storage. */
export function routeKeyStore(storage: StateStorage | undefined): TextStore | null {
  if (storage === undefined) return null
  return {
    load: (key) => storage.keys.get(NAMESPACE, key, 0),
    save: (key, text) => storage.keys.put(NAMESPACE, key, text, null),
  }
}
