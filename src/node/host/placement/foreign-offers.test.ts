import { describe, expect, it } from 'vitest'
import { resolveSettings } from '../../../core/settings/index.ts'
import type { FunctionEntry } from '../../../core/wire/index.ts'
import { createForeignOffers } from './foreign-offers.ts'

function sample() {
  let now = 1_000
  const { settings } = resolveSettings({ clusterId: 'alpha' })
  const offers = createForeignOffers({ wall: () => now }, settings)
  const entry = (name: string, cluster: string) =>
    ({
      identity: { name },
      cluster_id: cluster,
      node_id: `ws://${cluster}`,
      advertised_at: now,
    }) as unknown as FunctionEntry
  const pass = (seconds: number) => {
    now += seconds
  }
  return { offers, entry, pass }
}

describe('offers from clusters that are not allowed', () => {
  it('are remembered per cluster until they are withdrawn or expire', () => {
    const { entry, offers, pass } = sample()
    const clusters = () => offers.of('functions', 'price').map(({ cluster_id }) => cluster_id)
    offers.note('functions', entry('price', 'beta'))
    offers.note('functions', entry('price', 'gamma'))
    expect(clusters()).toEqual(['gamma', 'beta'])
    const { advertised_at: _, ...removal } = entry('price', 'gamma')
    offers.note('functions', removal)
    expect(clusters()).toEqual(['beta'])
    pass(1_000)
    expect(clusters()).toEqual([])
  })

  it('are bounded by evicting the least recently announced name', () => {
    const { entry, offers } = sample()
    for (let i = 0; i <= 10_000; i++) offers.note('functions', entry(`f${i}`, 'beta'))
    expect(offers.of('functions', 'f0')).toEqual([])
    expect(offers.of('functions', 'f1')).toHaveLength(1)
  })
})
