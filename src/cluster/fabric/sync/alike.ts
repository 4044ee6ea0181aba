/**
 * Avoids repeating, in every record, the functions that nodes have in common.
 *
 * Most nodes of a fabric offer the same functions: the built-in ones and those of their
 * application. When a node requests records, it states which version of the responder's own record
 * it holds. That record is called the model. The response then refers to the model's functions by
 * position, and adds only what differs: the owner, the version and the timestamp. This shrinks a
 * record that has to be encoded, sent and parsed from about twenty kilobytes to a few.
 */
import type { FunctionEntry, SyncSentModel, SyncState } from '../../../core/wire/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import { isSame, keyText } from '../catalog/kinds.ts'
import type { OwnerChange, OwnerUpdate } from '../catalog/owner-record.ts'

export type Model = ReturnType<typeof modelOf>

export type Models = ReturnType<typeof createModels>

export function createModels(catalog: Pick<Catalog, 'ownerStamp' | 'ownerState'>) {
  const made = new Map<string, Model>()
  return {
    /** Returns the model for the currently stored state of a node's record. */
    of(nodeId: string): Model | undefined {
      const stamp = catalog.ownerStamp(nodeId)
      if (stamp === undefined) return undefined
      const known = made.get(nodeId)
      if (known?.stamp.epoch === stamp.epoch && known.stamp.version === stamp.version) return known
      const record = catalog.ownerState(nodeId, undefined)
      if (record === undefined) return undefined
      const model = modelOf(record)
      made.set(nodeId, model)
      return model
    },
    /**
     * Clears the cache of models. Call it periodically; models that are still needed are rebuilt.
     */
    clear: () => made.clear(),
  }
}

/**
 * Builds a model from a record.
 * @param record A whole record, not an incremental update.
 */
function modelOf({ entries, epoch, node_id: nodeId, version }: OwnerUpdate) {
  const keyed: { readonly key: string; readonly entry: FunctionEntry }[] = []
  for (const { entry, kind } of entries)
    if (kind === 'functions') keyed.push({ key: keyText(kind, entry), entry })
  const functions = keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ entry }) => entry)
  const positions = new Map<string, number[]>()
  for (const [at, { identity }] of functions.entries()) {
    const known = positions.get(identity.function_id)
    if (known === undefined) positions.set(identity.function_id, [at])
    else known.push(at)
  }
  return {
    nodeId,
    stamp: { epoch, version, functions: functions.length },
    /** The record's functions, sorted by key so that both nodes agree on their positions. */
    functions,
    /** The positions in `functions` for each function id. */
    positions,
  }
}

/**
 * Returns the record with the functions that it shares with the model replaced by references in
 * `alike`.
 */
export function shortened(update: OwnerUpdate, model: Model): SyncState {
  const rest: OwnerChange[] = []
  const found: { readonly at: number; readonly version: number; readonly advertisedAt: number }[] =
    []
  for (const change of update.entries) {
    const at = change.kind === 'functions' ? positionIn(model, change.entry, update) : undefined
    if (at === undefined) rest.push(change)
    else found.push({ at, version: change.version, advertisedAt: change.entry.advertised_at })
  }
  if (found.length === 0) return update
  found.sort((a, b) => a.at - b.at)
  const alike: { version: number; advertised_at: number; first: number; count: number }[] = []
  for (const { advertisedAt, at, version } of found) {
    const run = alike.at(-1)
    if (
      run?.version === version &&
      run.advertised_at === advertisedAt &&
      run.first + run.count === at
    )
      run.count++
    else alike.push({ version, advertised_at: advertisedAt, first: at, count: 1 })
  }
  return { ...update, entries: rest, alike }
}

/**
 * Returns the position of the model's function that equals `entry` except for its owner and
 * timestamp, if there is one.
 */
function positionIn(
  { functions, positions }: Model,
  entry: FunctionEntry,
  owner: OwnerUpdate,
): number | undefined {
  if (entry.cluster_id !== owner.cluster_id || entry.node_id !== owner.node_id) return undefined
  return positions
    .get(entry.identity.function_id)
    ?.find((at) => isAlike(functions[at] as FunctionEntry, entry))
}

/** The fields that are not taken from the model, because the record supplies them itself. */
const OWNER_FIELDS: ReadonlySet<string> = new Set([
  'node_id',
  'cluster_id',
  'advertised_at',
] satisfies readonly (keyof FunctionEntry)[])

function isAlike(a: FunctionEntry, b: FunctionEntry): boolean {
  return isSame(a, b, OWNER_FIELDS)
}

/** Returns the number of model functions that a record refers to. */
export function alikeCount({ alike = [] }: Pick<SyncState, 'alike'>): number {
  return alike.reduce((sum, { count }) => sum + count, 0)
}

/**
 * Expands a record's references to the model, restoring the record as its owner announced it.
 * Returns undefined if the references do not match this node's copy of the sender's record.
 *
 * @param named The state of the model that the message refers to.
 */
export function restored(
  state: SyncState,
  named: SyncSentModel | undefined,
  model: () => Model | undefined,
): SyncState | undefined {
  const { alike, ...rest } = state
  if (alike === undefined) return state
  const here = named && model()
  if (here === undefined || !isSame(here.stamp, named)) return undefined
  const { cluster_id, node_id } = state
  const entries = [...state.entries]
  for (const { advertised_at, count, first, version } of alike) {
    if (first + count > here.functions.length) return undefined
    for (const known of here.functions.slice(first, first + count)) {
      entries.push({
        kind: 'functions',
        version,
        entry: { ...known, node_id, cluster_id, advertised_at },
      })
    }
  }
  return { ...rest, entries }
}
