/**
 * Functions that nodes have in common are not repeated in every record.
 *
 * Most nodes of a fabric offer the same functions: those that every node has, and those of their
 * program. A node that asks for records names the state of the answering node's own record that it
 * has. The answer then refers to the functions of that record, the model, by their position, and
 * adds only what differs: the owner, the version and the time. A record of a few kilobytes instead
 * of twenty is printed, sent and read.
 */
import type { FunctionEntry, SyncSentModel, SyncState } from '../../wire/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import { isSame, keyText } from '../catalog/kinds.ts'
import type { OwnerChange, OwnerUpdate } from '../catalog/owner-record.ts'

export type Model = ReturnType<typeof modelOf>

export type Models = ReturnType<typeof createModels>

export function createModels(catalog: Pick<Catalog, 'ownerStamp' | 'ownerState'>) {
  const made = new Map<string, Model>()
  return {
    /** Of the record of a node in its present state here. */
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
    /** Call this now and then: those that are needed again are made again. */
    clear: () => made.clear(),
  }
}

/** @param record whole */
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
    /** In the order of their keys, which is the same at both nodes. */
    functions,
    /** Of the functions, by function id. */
    positions,
  }
}

/** The record without the functions of the model, which `alike` lists instead. */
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

/** Of a function that differs from the model's by its owner and its time at most. */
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

/** What a record says of itself instead. */
const OF_OWNER: ReadonlySet<string> = new Set([
  'node_id',
  'cluster_id',
  'advertised_at',
] satisfies readonly (keyof FunctionEntry)[])

function isAlike(a: FunctionEntry, b: FunctionEntry): boolean {
  return isSame(a, b, OF_OWNER)
}

/** Functions that a record refers to. */
export function alikeCount({ alike = [] }: Pick<SyncState, 'alike'>): number {
  return alike.reduce((sum, { count }) => sum + count, 0)
}

/**
 * The record as its owner announced it; undefined when it refers to anything but the sender's
 * record as it is here.
 *
 * @param named the state that the message refers to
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
