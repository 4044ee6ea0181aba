import { expect, it } from 'vitest'
import { labelsOf } from '../../../core/telemetry/index.ts'
import { AnnouncedReports } from './announced-reports.ts'

it('remembers what a node announced after it has left, until it announces something else', () => {
  let entries = [{ node_id: 'ws://a', tags: labelsOf('api-1', '1.4.0') }]
  const catalog = { generation: 1, functionsNamed: () => entries as never }
  const reports = new AnnouncedReports(catalog)
  expect(reports.of('ws://a')?.name).toBe('api-1')

  entries = []
  catalog.generation++
  expect(reports.of('ws://a')).toBeUndefined()
  expect(reports.lastOf('ws://a')).toMatchObject({ name: 'api-1', measuresWork: true })

  entries = [{ node_id: 'ws://a', tags: ['node-version=1.3.0'] }]
  catalog.generation++
  expect(reports.lastOf('ws://a')?.measuresWork).toBe(false)
})
