/**
 * Returns the audit log of the model: the changes that users made, plus one attempt that was
 * refused.
 */
import type { AuditRecord, Change } from '../../../src/core/wire/index.ts'

export function recordsOf(changes: readonly Change[]): AuditRecord[] {
  const made = changes.filter(({ actor }) => actor !== null)
  const [first] = made
  const records = made.map(
    ({ actor, count: _, event_id: id, problem_id: __, type: ___, ...rest }): AuditRecord => ({
      ...rest,
      ...{ id, actor: actor ?? '', address: '10.0.0.7', through: null, outcome: 'done' },
      node_id: 'ws://10.0.0.7:7400',
    }),
  )
  const [latest] = records
  if (first === undefined || latest === undefined) return []
  const text = 'queue mail was not emptied: this needs the token of an operator'
  return [
    {
      ...latest,
      id: 'refused',
      at: first.at + 60,
      actor: 'monitoring_read_token',
      outcome: 'refused',
      text,
      subjects: [],
      undo: null,
      undo_call: null,
    },
    ...records,
  ]
}
