/** Tests in virtual time how long jobs wait for Retry-After. job-retries.ts has every storage. */
import { expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

/** Submits jobs that are always told to wait. Returns the seconds at which their attempts began. */
async function attemptsOf(
  jobs: number,
  seconds: number,
  forMs: number,
  delaySeconds = 0,
): Promise<number[]> {
  const fabric = await createTestFabric({ nodes: 1, seed: 1 })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  await fabric.settle(node.declareQueue('q', { maxRetries: 1 }))
  const startMs = fabric.nowMs
  const begun: number[] = []
  const refuse = () => {
    begun.push((fabric.nowMs - startMs) / 1000)
    return Promise.reject(
      new Response(null, { status: 429, headers: { 'Retry-After': `${seconds}` } }),
    )
  }
  node.consume('q', refuse, { onError() {} })
  for (let at = 0; at < jobs; at++) await fabric.settle(node.submit('q', at, { delaySeconds }))
  await fabric.advance(forMs)
  return begun
}

it('a job waits for at most 15 minutes at a time, and uses its attempts after an hour', async () => {
  const begun = await attemptsOf(1, 86_400, 6_000_000)
  expect(begun.map((seconds) => Math.floor(seconds / 900))).toEqual([0, 1, 2, 3, 4, 5])
})

it('the hour of a delayed job begins with its first wait', async () => {
  expect(await attemptsOf(1, 86_400, 14_000_000, 7_200)).toHaveLength(6)
})

it('jobs that are told to wait together come back one after another', async () => {
  const again = (await attemptsOf(40, 20, 30_000)).slice(40)
  expect(new Set(again.map(Math.floor))).toEqual(new Set([20, 21, 22, 23, 24]))
  expect(again).toHaveLength(40)
})
