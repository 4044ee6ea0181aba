/** Gives the work of an account the names by which a reader knows it among several services. */
import { callerLabel } from '../../../core/base/index.ts'
import type { WorkRow } from '../../../core/wire/index.ts'
import type { Link } from '../accounts/comparison.ts'

/**
 * Returns the account for its sentences: a function gets its service, and an address that of the
 * routes behind it.
 */
export function withServices(link: Link, rows: readonly WorkRow[]): Link {
  const named = (work: Link['work'], caller?: string): Link['work'] => {
    const { kind, name } = work
    if (kind === 'call') {
      // The caller's end of a call, and a call that was lost, have the service of the caller.
      const isRun = (row: WorkRow) =>
        row.labels.operation === undefined && row.name === name && row.cell.count > 0
      const service = soleService(rows.filter((row) => row.kind === kind && isRun(row)))
      return service === undefined ? work : { ...work, service }
    }
    if (kind !== 'dependency') return work
    const served = rows.filter(({ labels }) => labels.via === name)
    const service =
      soleService(served) ?? soleService(served.filter(({ labels }) => labels.caller === caller))
    return service === undefined ? work : { ...work, name: `${service} at ${name}` }
  }
  const terms = link.terms.map((term) =>
    term.work === undefined ? term : { ...term, work: named(term.work, callerLabel(link.work)) },
  )
  return { ...link, work: named(link.work), terms }
}

function soleService(rows: readonly WorkRow[]): string | undefined {
  const [service, ...others] = new Set(rows.map(({ labels }) => labels.service))
  return others.length === 0 ? service : undefined
}
