/**
 * Which changes were taken back, and which can not be any more: by the records that came after
 * them.
 */
import type { AuditRecord } from '../../wire/index.ts'

/** @param records the latest first */
export function withTakenBack(records: readonly AuditRecord[]): readonly AuditRecord[] {
  const reverting = new Map<string, AuditRecord>()
  /** By action and thing: of several, the one that came first after the record in hand. */
  const later = new Map<string, AuditRecord>()
  return records.map((record) => {
    const { action, id, outcome, reverts, target, undo_call: undo } = record
    if (outcome !== 'done') return record
    // Somebody may have sent the action that takes it back by itself.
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
 * What was done to the same thing since, and would be undone with it; undefined: nothing.
 * @param after the records that came after it, the latest first
 */
export function changedSince(
  { action, target, undo_call: undo }: AuditRecord,
  after: readonly AuditRecord[],
): AuditRecord | undefined {
  // What takes back something of its own, such as the messages that were moved, leaves the rest
  // alone.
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
 * Ids of changes that were taken back, and of those that did it: together they changed nothing.
 * @param records the latest first
 */
function cancelledIn(records: readonly AuditRecord[]): ReadonlySet<string> {
  const ids = new Set(records.map(({ id }) => id))
  const cancelled = new Set<string>()
  for (const { id, outcome, reverts } of records) {
    // What took something back may have been taken back itself.
    if (outcome !== 'done' || reverts === undefined || cancelled.has(id) || !ids.has(reverts))
      continue
    cancelled.add(id).add(reverts)
  }
  return cancelled
}
