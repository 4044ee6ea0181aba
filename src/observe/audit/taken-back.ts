/**
 * Works out from later audit records which changes were undone, and which can no longer be undone.
 */
import type { AuditRecord } from '../../core/wire/index.ts'

/** @param records Audit records, newest first. */
export function withTakenBack(records: readonly AuditRecord[]): readonly AuditRecord[] {
  const reverting = new Map<string, AuditRecord>()
  /**
   * Later records, keyed by action and target. If several have the same key, the map holds the
   * earliest one after the current record.
   */
  const later = new Map<string, AuditRecord>()
  return records.map((record) => {
    const { action, id, outcome, reverts, target, undo_call: undo } = record
    if (outcome !== 'done') return record
    // An operator may have run the opposite action directly instead of requesting an undo.
    const isWhole = undo && Object.keys(undo.input).length === 0
    const by =
      reverting.get(id) ??
      (isWhole ? later.get(`${undo.subject}.${undo.action} ${undo.id}`) : undefined)
    if (reverts !== undefined) reverting.set(reverts, record)
    if (target !== undefined) later.set(`${action} ${target}`, record)
    return by === undefined
      ? record
      : { ...record, taken_back: { id: by.id, at: by.at, actor: by.actor } }
  })
}

/**
 * Finds a later change to the same target that an undo of this record would also revert. Returns
 * undefined if there is none.
 * @param after The records that came after this one, newest first.
 */
export function changedSince(
  { action, target, undo_call: undo }: AuditRecord,
  after: readonly AuditRecord[],
): AuditRecord | undefined {
  // An undo that has a target of its own, such as the messages that were moved, does not affect
  // other changes.
  if (!undo || undo.id !== target) return undefined
  const alike = [action, `${undo.subject}.${undo.action}`]
  const cancelled = cancelledIn(after)
  return after.find(
    ({ id, outcome, ...one }) =>
      outcome === 'done' &&
      one.target === target &&
      alike.includes(one.action) &&
      !cancelled.has(id),
  )
}

/**
 * Returns the ids of changes that were undone and of the records that undid them. Each such pair
 * cancels out.
 * @param records Audit records, newest first.
 */
function cancelledIn(records: readonly AuditRecord[]): ReadonlySet<string> {
  const ids = new Set(records.map(({ id }) => id))
  const cancelled = new Set<string>()
  for (const { id, outcome, reverts } of records) {
    // An undo may itself have been undone.
    if (outcome !== 'done' || reverts === undefined || cancelled.has(id) || !ids.has(reverts))
      continue
    cancelled.add(id).add(reverts)
  }
  return cancelled
}
