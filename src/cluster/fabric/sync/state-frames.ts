/** Splits and packs records into frames that each stay below a peer's size limit. */
import {
  encodeSync,
  OutboundFrame,
  reportBytes,
  SYNC_ITEMS_MAX,
  type SyncFrame,
  type SyncMessage,
  type SyncState,
  versionedBytes,
} from '../../../core/wire/index.ts'
import {
  type OwnerChange,
  type OwnerRemoval,
  type OwnerUpdate,
  splitOwnerUpdate,
} from '../catalog/owner-record.ts'
import { alikeCount, type Model, shortened } from './alike.ts'
import { ALIKE_BYTES, STATE_BYTES_MAX, STATE_HEAD_BYTES } from './constants.ts'

export interface StateFrame {
  readonly frame: OutboundFrame<SyncFrame>
  /** An upper estimate of the frame's size. The exact size is known only after encoding. */
  readonly bytes: number
}

/**
 * Packs records into frames.
 * @param frameBytesMax The peer's frame size limit.
 * @param model The model of this node's own record, if the peer holds that record or it is the
 *   first of `updates`.
 */
export function stateFrames(
  updates: readonly OwnerUpdate[],
  frameBytesMax: number,
  model?: Model,
): StateFrame[] {
  const room = Math.max(1, Math.min(frameBytesMax, STATE_BYTES_MAX) - STATE_HEAD_BYTES)
  const frames: StateFrame[] = []
  let owners: SyncState[] = []
  /** The same records as in `owners`, in the form in which they are encoded. */
  let written: SyncState[] = []
  let used = 0
  let alike = 0

  function close(): void {
    if (owners.length === 0) return
    const isShort = model !== undefined && alike > 0
    frames.push({
      frame: isShort ? shortFrame(owners, written, model) : syncFrame({ kind: 'state', owners }),
      bytes: used,
    })
    owners = []
    written = []
    used = 0
    alike = 0
  }

  /**
   * Adds a record in its shortened form. Returns false if it cannot be shortened, or is still too
   * large for one frame.
   */
  function addShortened(update: OwnerUpdate): boolean {
    if (model === undefined || update.node_id === model.nodeId) return false
    const short = shortened(update, model)
    const count = alikeCount(short)
    if (count === 0) return false
    const bytes = pieceBytes(short) + ALIKE_BYTES * (short.alike?.length ?? 0)
    if (bytes > room) return false
    if (used > 0 && (used + bytes > room || alike + count > SYNC_ITEMS_MAX)) close()
    owners.push(update)
    written.push(short)
    used += bytes
    alike += count
    return true
  }

  for (const update of updates) {
    if (addShortened(update)) continue
    for (const piece of splitOwnerUpdate(update, changeBytes, room - STATE_HEAD_BYTES)) {
      const bytes = pieceBytes(piece)
      if (used > 0 && used + bytes > room) close()
      owners.push(piece)
      written.push(piece)
      used += bytes
    }
  }
  close()
  return frames
}

/**
 * Builds a frame whose text has the shortened records. Nodes in the same process receive the full
 * records as objects instead, and so share their entries.
 */
function shortFrame(
  owners: readonly SyncState[],
  written: readonly SyncState[],
  { stamp }: Model,
): OutboundFrame<SyncFrame> {
  return new OutboundFrame<SyncFrame>(
    { role: 'fabric-sync', payload: { kind: 'state', owners } },
    () => encodeSync({ kind: 'state', owners: written, model: stamp }),
  )
}

export function syncFrame(message: SyncMessage): OutboundFrame<SyncFrame> {
  return new OutboundFrame<SyncFrame>({ role: 'fabric-sync', payload: message }, ({ payload }) =>
    encodeSync(payload),
  )
}

function pieceBytes({ entries, removals, report }: SyncState): number {
  let bytes = STATE_HEAD_BYTES + reportBytes(report)
  for (const entry of entries) bytes += changeBytes(entry)
  for (const removal of removals) bytes += changeBytes(removal)
  return bytes
}

/** Caches the encoded size of each entry, because entries are long-lived and sent to many peers. */
const sizes = new WeakMap<object, number>()

function changeBytes(change: OwnerChange | OwnerRemoval): number {
  if (!('entry' in change)) return versionedBytes(change)
  const known = sizes.get(change.entry)
  if (known !== undefined) return known
  const bytes = versionedBytes(change)
  sizes.set(change.entry, bytes)
  return bytes
}
