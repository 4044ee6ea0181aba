/**
 * Decides which rows may be compared with each other. Services that share a database or a function
 * differ in their code, their releases and their machines, so a difference between them is no
 * fault.
 */
import type { JudgedRow } from './measures.ts'
import { isAskedFor, rowsIn, type Scope, type ScopeLabel, type Series } from './slices.ts'

/** These labels tell the instances of a service apart. */
const OF_INSTANCES: ReadonlySet<ScopeLabel> = new Set(['version', 'release', 'node'])

/**
 * Returns the rows outside a scope with which those inside can be compared.
 *
 * One program may run in several roles under one name. So where the rows are requests, only
 * instances that run some of the same code are peers.
 */
export function peersOf(rows: readonly JudgedRow[], scope: Scope, series: Series): JudgedRow[] {
  const outside = rows.filter(({ labels }) => labels[scope.label] !== scope.value)
  if (!OF_INSTANCES.has(scope.label)) return outside
  const hasRoles = isAskedFor(series)
  const roleOf = ({ labels }: JudgedRow): string =>
    `${labels.service} ${hasRoles ? labels.caller : ''}`
  const roles = new Set(rowsIn(rows, scope).map(roleOf))
  const alike = new Set(
    outside.filter((row) => roles.has(roleOf(row))).map(({ labels }) => labels[scope.label]),
  )
  const services = new Set(rowsIn(rows, scope).map(({ labels }) => labels.service))
  return outside.filter(
    ({ labels }) => alike.has(labels[scope.label]) && services.has(labels.service),
  )
}

/** Divides rows into the groups within which the values of a label are siblings. */
export function siblingGroups(rows: readonly JudgedRow[], label: ScopeLabel): JudgedRow[][] {
  const groupOf = ({ labels }: JudgedRow) => (OF_INSTANCES.has(label) ? labels.service : undefined)
  return [...Map.groupBy(rows, groupOf).values()]
}
