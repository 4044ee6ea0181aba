/** Generated federations with one broken hop. */
import { describe, expect, it } from 'vitest'
import { breakOneHop } from './broken-hops.ts'

describe('in a federation with one broken hop', () => {
  it.each(Array.from({ length: 40 }, (_, seed) => seed))(
    'the walk and the doctor name that hop, seed %i',
    async (seed) => {
      const { broken, failures, fault, nodes, problems, walk } = await breakOneHop(seed)
      expect(failures).toBeGreaterThan(0)
      expect(walk).toMatchObject({ outcome: fault, at: { cluster_id: broken } })
      expect(problems[0]?.summary).toMatch(new RegExp([...nodes, `Cluster ${broken}`].join('|')))
    },
  )
})
