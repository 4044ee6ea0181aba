import { describe, expect, it } from 'vitest'
import { mapConcurrently } from './map-concurrently.ts'

describe('mapConcurrently', () => {
  it('processes a limited number of items at once, and returns results in order', async () => {
    let busy = 0
    let most = 0
    const results = await mapConcurrently([5, 1, 4, 2, 3, 0], 3, async (turns) => {
      most = Math.max(most, ++busy)
      for (let turn = 0; turn < turns; turn++) await Promise.resolve()
      busy--
      return turns * 10
    })
    expect(results).toEqual([50, 10, 40, 20, 30, 0])
    expect(most).toBe(3)
  })

  it('returns an empty array for no items, and rejects with the first failure', async () => {
    expect(await mapConcurrently([], 3, async () => 1)).toEqual([])
    await expect(
      mapConcurrently([1, 2], 1, async (item) => Promise.reject(new Error(`no ${item}`))),
    ).rejects.toThrow('no 1')
  })
})
