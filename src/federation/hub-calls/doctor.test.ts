import { describe, expect, it } from 'vitest'
import type { Examination } from '../../core/telemetry/index.ts'
import { type HubsFacts, hubsDoctor, type MissingHub } from './doctor.ts'

const lost = (url: string): MissingHub => ({ url, since: 5 })

const CASES: Readonly<
  Record<
    string,
    {
      readonly linked: number
      readonly configured: number
      readonly missing: readonly MissingHub[]
      readonly finds: readonly string[]
    }
  >
> = {
  'a cluster with two of its three hubs': {
    linked: 2,
    configured: 3,
    missing: [lost('ws://h1:1')],
    finds: [],
  },
  'a cluster with one hub left': {
    linked: 1,
    configured: 2,
    missing: [lost('ws://h1:1')],
    finds: ['warning hub_missing ws://h1:1 ws://h1:1'],
  },
  'a list of one hub': {
    linked: 1,
    configured: 1,
    missing: [],
    finds: ['warning hub_missing a fabric_hubs'],
  },
  'a cluster without a hub': {
    linked: 0,
    configured: 2,
    missing: [lost('ws://h1:1'), lost('ws://h2:1')],
    finds: ['critical hubs_unreachable a oslo'],
  },
}

describe('the doctor on hubs', () => {
  it.each(Object.entries(CASES))('examines %s', (_what, { finds, ...use }) => {
    const nodes = [
      { node_id: 'a', cluster_id: 'oslo', hub_use: use },
      { node_id: 'b', cluster_id: 'oslo' },
    ]
    const found = hubsDoctor.examine({ nodes } as unknown as Examination<HubsFacts>)
    expect(
      found.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })
})
