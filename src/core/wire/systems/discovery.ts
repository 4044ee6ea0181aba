/**
 * Namespaces, and the records that control who may see them.
 *
 * A namespace is a dotted name. A filter or rule for `svc` covers `svc` and everything below it,
 * but not `svc2`.
 */

import * as t from '../codec/fields.ts'
import { FrameError } from '../errors.ts'
import { functionIdentity, SCOPES, type Scope } from '../fabric/catalog.ts'
import { scopeNamed } from './discovery-query.ts'

/** Whether a name equals the filter or is below it. An empty filter covers everything. */
export function namespaceMatches(filter: string, name: string): boolean {
  return filter === '' || name === filter || name.startsWith(`${filter}.`)
}

/** Returns the part of a name before its last dot, or an empty string if it has no dot. */
export function namespaceOf(name: string): string {
  return name.slice(0, Math.max(0, name.lastIndexOf('.')))
}

/** Wraps a list field so that it is omitted when the list is empty. */
function unlessEmpty<T>(field: t.Field<readonly T[]>): t.Field<readonly T[] | undefined> {
  return {
    ...t.omittable(field),
    read(value, reading, at) {
      const items = value === undefined || value === null ? [] : field.read(value, reading, at)
      return items.length === 0 ? undefined : items
    },
    write: (items) => (items === undefined || items.length === 0 ? undefined : field.write(items)),
  }
}

/** A list field that also accepts a single object as a list with one element. */
function many<T>(element: t.Field<T>): t.Field<readonly T[]> {
  const elements = t.list(element)
  const asList = (value: unknown): unknown =>
    value === undefined || value === null || Array.isArray(value) ? value : [value]
  return { ...elements, read: (value, reading, at) => elements.read(asList(value), reading, at) }
}

/**
 * A list of names, or a single name, that restricts access. An empty list means no restriction, so
 * an invalid name is rejected rather than skipped.
 */
const names: t.RecordField<readonly string[]> = {
  ...t.textSet,
  read(value, reading, at) {
    const given = [value ?? []].flat()
    const wrong = given.find((one) => typeof one !== 'string' && typeof one !== 'number')
    if (wrong !== undefined)
      throw new FrameError(
        '',
        `must be a list of names, not of ${JSON.stringify(wrong).slice(0, 40)}`,
      )
    const read = t.textSet.read(
      given.map((one) => String(one).trim()),
      reading,
      at,
    )
    if (given.length > 0 && read.length === 0)
      throw new FrameError('', 'has only empty names; for no restriction give an empty list')
    return read
  },
}

/** A set of scopes, read without regard to case. `cluster` is another name for `zone`. */
const scopeSet: t.RecordField<readonly Scope[]> = {
  ...names,
  read(value, reading, at) {
    const scopes = names.read(value, reading, at).map((word) => {
      const scope = scopeNamed(word)
      if (scope === undefined)
        throw new FrameError('', `must be of ${SCOPES.join(', ')}, not ${word.slice(0, 40)}`)
      return scope
    })
    return [...new Set(scopes)].sort()
  },
  write: names.write,
}

/** A period during which summaries may be exported from the cluster. */
export const cutoverWindow = t.record({
  starts_at: t.float(0),
  /** The end of the window. If absent, the window is open-ended. */
  ends_at: t.omittable(t.float()),
  /** The scopes that are exported during the window. If there are none, the rule's scopes apply. */
  export_scopes: unlessEmpty(scopeSet),
  allow_summaries: t.omittable(t.bool()),
})
export type CutoverWindow = t.RecordOf<typeof cutoverWindow>

export const namespaceRule = t.record({
  namespace: t.text(''),
  /** The clusters that may announce entries in this namespace. If the list is empty, all may. */
  owners: names,
  /**
   * The clusters that may see this namespace. If neither clusters nor tenants are listed, it is
   * visible to all.
   */
  visibility: names,
  visibility_tenants: unlessEmpty(names),
  export_scopes: scopeSet,
  allow_summaries: t.bool(false),
  cutover_windows: unlessEmpty(many(cutoverWindow)),
  policy_version: t.omittable(t.text()),
})
export type NamespaceRule = t.RecordOf<typeof namespaceRule>

/** An audit entry for a validation or a change of the rules. */
export const policyAuditEntry = t.record({
  event: t.text(),
  timestamp: t.time(),
  actor: t.omittable(t.text()),
  valid: t.bool(),
  rule_count: t.natural(),
  errors: unlessEmpty(t.texts),
})
export type PolicyAuditEntry = t.RecordOf<typeof policyAuditEntry>

/** An audit entry for a decision to show something to a caller or to hide it. */
export const accessAuditEntry = t.record({
  /** The name of the command that was called. */
  event: t.text(),
  timestamp: t.time(),
  viewer_cluster_id: t.text(),
  viewer_tenant_id: t.omittable(t.text()),
  /** Name of the credential that the caller presented, if any. */
  viewer_credential: t.omittable(t.text()),
  namespace: t.omittable(t.text()),
  allowed: t.bool(),
  reason: t.text(),
})
export type AccessAuditEntry = t.RecordOf<typeof accessAuditEntry>

/** The part of a node's description of its own functions that another node forwards. */
export const describedFunctions = t.record({
  items: t.list(t.record({ identity: functionIdentity, spec: t.omittable(t.rawObject) })),
})
