/**
 * Builds a system's dashboard page for the management API, using only what the system's definition
 * declares.
 */
import type { SystemDefinition } from '../../../cluster/contract/index.ts'
import type { SystemPage } from '../../../core/wire/index.ts'
import { chartName } from '../history/system-metrics.ts'

/** Returns a system's page, or undefined if it has none. */
export function systemPageOf(definition: SystemDefinition): Omit<SystemPage, 'in_use'> | undefined {
  const { doctor, explains = [], metrics = [], name, page, whereNone = '' } = definition
  if (page === undefined) return undefined
  const declared = metrics.flatMap((section) => section.metrics)
  return {
    name,
    path: page.path,
    title: page.title,
    about: page.about,
    where_none: whereNone,
    codes: [...(doctor?.codes ?? [])],
    tables: page.tables.map(({ columns, explain, none, row, title, type }) => ({
      type,
      title,
      row,
      columns,
      none,
      explain:
        explain === undefined
          ? null
          : {
              ...explain,
              subject: explains.find(({ kind }) => kind === explain.kind)?.subject ?? explain.kind,
            },
    })),
    charts: (page.charts ?? []).flatMap(({ metric: short, title }) => {
      const found = declared.find((metric) => metric.name === `mpreg_${short}`)
      return found === undefined ? [] : [{ metric: chartName(name, found), title }]
    }),
  }
}
