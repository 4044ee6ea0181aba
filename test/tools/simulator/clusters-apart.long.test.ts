/**
 * Measures the overhead that hundreds of clusters cause each other, both in a mesh and with hubs.
 */
import { describe, expect, it } from 'vitest'
import {
  type FederationCost,
  measureFederation,
  type Shape,
  type Traffic,
} from './clusters-apart.ts'

async function measure(shape: Shape, clusters: number): Promise<FederationCost> {
  const cost = await measureFederation(shape, clusters)
  process.stdout.write(`${rowText(cost)}\n`)
  expect(cost.callsAnswered).toBe(1)
  return cost
}

describe('clusters that use hubs', { timeout: 3_600_000 }, () => {
  it('receive almost no traffic about each other, however many there are', async () => {
    const few = await measure('hubs', 100)
    const many = await measure('hubs', 400)
    expect(many.heard.messages).toBeLessThanOrEqual(1.2 * few.heard.messages)
    expect(many.heard.bytes).toBeLessThanOrEqual(1.2 * few.heard.bytes)
  })

  it('converge no later than in a mesh, where each cluster does more work than the busiest hub', async () => {
    const hubs = await measure('hubs', 200)
    const mesh = await measure('mesh', 200)
    expect(hubs.startSeconds).toBeLessThanOrEqual(mesh.startSeconds)
    expect(hubs.changeSeconds).toBeLessThanOrEqual(mesh.changeSeconds)
    expect(hubs.busiest.messages).toBeLessThanOrEqual(mesh.handled.messages)
    expect(hubs.busiest.bytes).toBeLessThanOrEqual(mesh.handled.bytes)
  })
})

function rowText(cost: FederationCost): string {
  const amount = ({ bytes, messages }: Traffic) =>
    `${Math.round(messages)} messages, ${Math.round(bytes / 1000)} kB`
  return [
    `${cost.clusters} clusters, ${cost.shape}: ${cost.links} links, ${cost.linksMax} at most`,
    `agree after ${cost.startSeconds.toFixed(2)} s, on a change after ${cost.changeSeconds.toFixed(2)} s`,
    `in 10 s at rest a cluster hears ${amount(cost.heard)}`,
    `a ${cost.shape === 'mesh' ? 'node' : 'hub'} handles ${amount(cost.handled)}, the busiest ${amount(cost.busiest)}`,
  ].join('; ')
}
