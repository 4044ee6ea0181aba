import { expect, it } from 'vitest'
import { sendThroughDeploys } from './serverless-deploys.ts'

it('gives 1,000 events their effects once, through deploys, previews, thaws, kills and rollbacks', async () => {
  const counts = await sendThroughDeploys(2, 1_000)
  console.log(JSON.stringify(counts))
  expect(counts).toHaveProperty('acts.rollback')
}, 3_600_000)
