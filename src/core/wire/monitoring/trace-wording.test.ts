import { expect, it } from 'vitest'
import { traceDetails } from './trace-wording.ts'

function statementsOf(queries: readonly (readonly [ms: number, error?: string])[]): string[] {
  const place = { node_id: 'a', node_name: 'a', depth: 1, name: 'db:5432', started_at: 0 }
  const rows = queries.map(([duration_ms, error = ''], at) => {
    return { ...place, duration_ms, error, statement: `query ${at}` }
  })
  const details = rows.flatMap((_, at) => traceDetails(rows, at))
  return details.filter(({ kind }) => kind === 'statement').map(({ text }) => text)
}

it('shows only the slow and the failed statements among many', () => {
  expect(statementsOf([[1], [900], [2, 'deadlock'], [1]])).toEqual(['query 1', 'query 2'])
})

it('shows all of a few statements, and of many that take similar times', () => {
  expect(statementsOf([[1], [900], [1]])).toHaveLength(3)
  expect(statementsOf([[1], [2], [3], [4]])).toHaveLength(4)
})
