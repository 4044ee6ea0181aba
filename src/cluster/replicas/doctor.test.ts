import { describe, expect, it } from 'vitest'
import { replicasDoctor } from './doctor.ts'

const apart = (url: string) => ({ url, since: 5, reason: 'has no link' })

describe('the doctor on replicas', () => {
  it.each([
    { unreached: undefined, finds: [] },
    { unreached: [], finds: [] },
    { unreached: [apart('ws://b:1'), apart('ws://c:1')], finds: ['warning replicas_apart a shop'] },
  ])('examines a node that misses $unreached.length replicas', ({ finds, unreached }) => {
    const nodes = [{ node_id: 'a', cluster_id: 'shop', unreached_replicas: unreached }]
    const found = replicasDoctor.examine({ nodes } as never)
    expect(
      found.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })
})
