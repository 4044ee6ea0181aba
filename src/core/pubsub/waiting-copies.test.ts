import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../base/index.ts'
import { WaitingCopies } from './waiting-copies.ts'

/** The test decides when each dial completes. */
function waitingCopies(detour?: string) {
  const env = createVirtualEnv({ seed: 1 })
  const dials: { readonly nodeId: string; end(isLinked: boolean): void }[] = []
  const released: { nodeId: string; copies: readonly number[]; peer: string | undefined }[] = []
  const waiting = new WaitingCopies<number>(env, {
    connect: (nodeId) => new Promise((end) => void dials.push({ nodeId, end })),
    detourFor: () => detour,
    release: (nodeId, copies, peer) => void released.push({ nodeId, copies, peer }),
  })
  return { env, waiting, dials, released }
}

describe('copies for a node without a link', () => {
  it('wait for a single dial, and are released in arrival order', async () => {
    const { waiting, dials, released } = waitingCopies()
    for (const copy of [1, 2, 3]) waiting.add('b', copy)
    waiting.add('c', 4)
    expect(dials.map(({ nodeId }) => nodeId)).toEqual(['b', 'c'])
    expect([waiting.size, waiting.has('b')]).toEqual([4, true])
    dials[0]?.end(true)
    await Promise.resolve()
    expect(released).toEqual([{ nodeId: 'b', copies: [1, 2, 3], peer: 'b' }])
    expect([waiting.size, waiting.has('b'), waiting.has('c')]).toEqual([1, false, true])
  })

  it('go through a neighbour if the dial fails, and the next one tries again', async () => {
    const { waiting, dials, released } = waitingCopies('hop')
    waiting.add('b', 1)
    dials[0]?.end(false)
    await Promise.resolve()
    expect(released).toEqual([{ nodeId: 'b', copies: [1], peer: 'hop' }])
    waiting.add('b', 2)
    expect(dials).toHaveLength(2)
  })

  it('take the detour before a copy that finds no room among them', () => {
    const { waiting, released } = waitingCopies('hop')
    let copies = 0
    while (waiting.detourTo('b') === undefined) waiting.add('b', copies++)
    const all = Array.from({ length: 4_096 }, (_, n) => n)
    expect(released).toEqual([{ nodeId: 'b', copies: all, peer: 'hop' }])
    expect(waiting.size).toBe(0)
  })

  it('take the detour after two seconds, and later ones follow until a pause', async () => {
    const { env, waiting, dials, released } = waitingCopies('hop')
    waiting.add('b', 1)
    await env.advance(1_999)
    expect(released).toEqual([])
    await env.advance(1)
    dials[0]?.end(true)
    for (let n = 0; n < 3; n++) {
      await env.advance(900)
      expect(waiting.detourTo('b')).toBe('hop')
    }
    await env.advance(1_001)
    expect(waiting.detourTo('b')).toBeUndefined()
    expect(released).toEqual([{ nodeId: 'b', copies: [1], peer: 'hop' }])
  })

  it('go on waiting without a detour, and are bounded for each node and in all', async () => {
    const { env, waiting, dials } = waitingCopies()
    let copies = 0
    while (waiting.hasRoom('b')) waiting.add('b', copies++)
    expect([copies, waiting.detourTo('b')]).toEqual([4_096, undefined])
    expect(waiting.hasRoom('c')).toBe(true)
    for (let node = 0; waiting.hasRoom(`n${node}`); node++)
      while (waiting.hasRoom(`n${node}`)) waiting.add(`n${node}`, copies++)
    await env.advance(10_000)
    expect([copies, waiting.size]).toEqual([16_384, 16_384])
    dials[0]?.end(false)
    await Promise.resolve()
    expect(waiting.hasRoom('b')).toBe(true)
  })
})
