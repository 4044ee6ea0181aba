/**
 * Tests small federations in every test run. clusters-apart.long.test.ts uses hundreds of clusters.
 */
import { describe, expect, it } from 'vitest'
import { measureFederation } from './clusters-apart.ts'

describe('a cluster that uses hubs', () => {
  it('receives as much traffic among 27 other clusters as among 9, and can call them all', async () => {
    const few = await measureFederation('hubs', 9)
    const many = await measureFederation('hubs', 27)
    expect(many.heard.messages).toBeLessThanOrEqual(1.2 * few.heard.messages)
    expect(many.heard.bytes).toBeLessThanOrEqual(1.2 * few.heard.bytes)
    expect([few.callsAnswered, many.callsAnswered]).toEqual([1, 1])
  })
})
