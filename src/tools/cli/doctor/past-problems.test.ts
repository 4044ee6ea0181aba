import { expect, it } from 'vitest'
import type { MonitorClient } from '../monitoring/client.ts'
import { pastProblems } from './past-problems.ts'

it('lists the faults that ended within the time, by the clock of the node', async () => {
  const problems = [
    { id: 'recent', severity: 'warning', until: 990 },
    { id: 'eased', severity: 'info', worst_severity: 'critical', until: 950 },
    { id: 'hint', severity: 'info', until: 950 },
    { id: 'old', severity: 'critical', until: 899 },
  ]
  const client = { getJson: async () => ({ status: 200, body: { observed_at: 1_000, problems } }) }
  const over = await pastProblems(client as unknown as MonitorClient, 100)
  expect(over.map(({ id }) => id)).toEqual(['recent', 'eased'])
})
