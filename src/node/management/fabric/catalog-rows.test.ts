import { expect, it } from 'vitest'
import { functionSample } from '../../../../test/support/catalog-entries.ts'
import type { ManagedStatus, NodeRow } from '../../../core/wire/index.ts'
import type { FunctionNumbers } from '../history/work-rates.ts'
import { functionRows } from './catalog-rows.ts'

/**
 * Functions `price` and `tax`, both on nodes with these statuses.
 * @param failing where `tax` fails
 */
function statusesWith(nodes: readonly ManagedStatus[], failing: number) {
  const entries = nodes.flatMap((_, at) =>
    ['price', 'tax'].map((name) => functionSample(name, { node_id: `n${at}` })),
  )
  const numbers = nodes.map(
    (_, at) => ({ name: 'tax', is_failing: at < failing }) as unknown as FunctionNumbers,
  )
  const rows = functionRows(
    {
      catalog: { list: () => entries as never },
      isBuiltin: () => false,
      row: (id) => ({ status: nodes[Number(id.slice(1))] }) as NodeRow,
    },
    numbers,
  )
  return Object.fromEntries(rows.map(({ name, status }) => [name, status]))
}

it('calls a function healthy whose node is critical because another one fails', () => {
  expect(statusesWith(['critical'], 1)).toEqual({ price: 'healthy', tax: 'critical' })
  expect(statusesWith(['critical', 'healthy'], 1)).toEqual({ price: 'healthy', tax: 'degraded' })
})

it('calls a function critical that fails wherever it can still be called', () => {
  expect(statusesWith(['critical', 'unavailable'], 1)).toMatchObject({ tax: 'critical' })
})

it('says how the nodes of a function are once none of them takes calls', () => {
  expect(statusesWith(['unavailable', 'unavailable'], 0)).toMatchObject({ price: 'unavailable' })
  expect(statusesWith(['drained', 'unavailable'], 0)).toMatchObject({ price: 'drained' })
})
