import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { TargetChooser } from './target-chooser.ts'

const createChooser = () => new TargetChooser(createVirtualEnv({ seed: 1 }).random)

describe('the choice of peers for a message', () => {
  it('picks every peer once before it repeats one', () => {
    const chooser = createChooser()
    const peers = ['a', 'b', 'c', 'd', 'e', 'f']
    expect([...chooser.choose(peers, 3), ...chooser.choose(peers, 3)].sort()).toEqual(peers)
  })

  it('picks the requested number of distinct peers, or all of them if there are fewer', async () => {
    await fc.assert(
      fc.property(
        fc.uniqueArray(fc.string()),
        fc.integer({ min: -1, max: 20 }),
        (peers, fanout) => {
          const chosen = createChooser().choose(peers, fanout)
          expect(chosen).toHaveLength(Math.max(0, Math.min(peers.length, fanout)))
          expect(new Set(chosen).size).toBe(chosen.length)
          expect(peers).toEqual(expect.arrayContaining(chosen))
        },
      ),
    )
  })
})
