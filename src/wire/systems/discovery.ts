/**
 * Namespaces, and the records about who may see them.
 *
 * A namespace is a dotted name; a filter or a rule for `svc` covers `svc` and everything below it,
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

/** A name up to its last dot; empty without one. */
export function namespaceOf(name: string): string {
  return name.slice(0, Math.max(0, name.lastIndexOf('.')))
}

/** Left out while empty. */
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

/** One object may stand for a list of one. */
function many<T>(element: t.Field<T>): t.Field<readonly T[]> {
  const elements = t.list(element)
  const asList = (value: unknown): unknown =>
    value === undefined || value === null || Array.isArray(value) ? value : [value]
  return { ...elements, read: (value, reading, at) => elements.read(asList(value), reading, at) }
}

/**
 * Names that restrict something: a list, or a single name. Without names there is no restriction,
 * so an invalid name must not be read as no name.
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

/** Scopes in any case; `cluster` is an older name of `zone`. */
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

/** A time in which summaries may leave the cluster. */
export const cutoverWindow = t.record({
  starts_at: t.float(0),
  /** Open-ended without. */
  ends_at: t.omittable(t.float()),
  /** Scopes exported in the window; none: those of the rule. */
  export_scopes: unlessEmpty(scopeSet),
  allow_summaries: t.omittable(t.bool()),
})
export type CutoverWindow = t.RecordOf<typeof cutoverWindow>

export const namespaceRule = t.record({
  namespace: t.text(''),
  /** Clusters that may announce entries here; none: all. */
  owners: names,
  /** Clusters that may see it. With neither clusters nor tenants everyone may. */
  visibility: names,
  visibility_tenants: unlessEmpty(names),
  export_scopes: scopeSet,
  allow_summaries: t.bool(false),
  cutover_windows: unlessEmpty(many(cutoverWindow)),
  policy_version: t.omittable(t.text()),
})
export type NamespaceRule = t.RecordOf<typeof namespaceRule>

/** A check or a change of the rules. */
export const policyAuditEntry = t.record({
  event: t.text(),
  timestamp: t.time(),
  actor: t.omittable(t.text()),
  valid: t.bool(),
  rule_count: t.natural(),
  errors: unlessEmpty(t.texts),
})
export type PolicyAuditEntry = t.RecordOf<typeof policyAuditEntry>

/** A decision to show something to a caller, or to hide it. */
export const accessAuditEntry = t.record({
  /** The command. */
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

/** A node's answer about its own functions, as far as another node passes it on. */
export const describedFunctions = t.record({
  items: t.list(t.record({ identity: functionIdentity, spec: t.omittable(t.rawObject) })),
})
