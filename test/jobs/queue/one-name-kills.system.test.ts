import { expect, it } from 'vitest'
import { killNodesOfQueues } from './one-name-kills.ts'

it('applications whose nodes are killed while they create a queue end up sharing one, and lose no message', async () => {
  const { acknowledged, wrong } = await killNodesOfQueues(1, { killsMax: 1 })
  expect(wrong).toEqual([])
  expect(acknowledged).toBeGreaterThan(40)
})
