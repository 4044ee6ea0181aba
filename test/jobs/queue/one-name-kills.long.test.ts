import { expect, it } from 'vitest'
import { killNodesOfQueues } from './one-name-kills.ts'

it('there is still one queue per name after 200 rounds of kills', {
  timeout: 3 * 3_600_000,
}, async () => {
  const { wrong } = await killNodesOfQueues(200, { fabrics: 4 })
  expect(wrong).toEqual([])
})
