import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { Fabric } from './fabric.ts'
import { SilentLinks } from './silent-links.ts'

/**
 * Creates links to nodes that failure detection considers alive. The `talking` nodes send something
 * every second, and the `cut` nodes never answer.
 */
function createLinks(
  ids: readonly string[],
  { cut = [], talking = [] }: { readonly cut?: readonly string[]; readonly talking?: string[] },
) {
  const env = createVirtualEnv({ seed: 1 })
  const pinged: string[] = []
  const dialed: string[] = []
  const fabric = {
    membership: { observe: () => () => {}, probes: () => [], stateOf: () => 'alive' },
    peers: {
      sender: {
        connected: () => ids,
        isConnected: (id: string) => ids.includes(id),
        receivedBytes: (id: string) =>
          talking.includes(id) ? Math.floor(env.clock.monotonic() / 1000) : 0,
        async measureRoundTrip(id: string) {
          pinged.push(id)
          return cut.includes(id) ? undefined : 1
        },
      },
    },
    async dialBeside(id: string) {
      dialed.push(id)
      throw Object.assign(new Error('connect ETIMEDOUT'), { code: 'ETIMEDOUT' })
    },
  }
  const links = new SilentLinks(env, fabric as unknown as Fabric)
  return { dialed, env, links, pinged }
}

describe('links without incoming traffic', () => {
  it('are probed after four seconds, and not before', async () => {
    const { dialed, env, pinged } = createLinks(['quiet', 'talking'], { talking: ['talking'] })
    await env.advance(4_500)
    expect(pinged).toEqual([])
    await env.advance(1_000)
    expect(pinged).toEqual(['quiet'])
    await env.advance(30_000)
    expect(new Set(pinged)).toEqual(new Set(['quiet']))
    expect(dialed).toEqual([])
  })

  it('count as silent if unanswered, and an extra connection finds the cause before failure detection probes the node', async () => {
    const { dialed, env, links } = createLinks(['cut', 'quiet'], { cut: ['cut'] })
    await env.advance(8_000)
    expect(new Set(dialed)).toEqual(new Set(['cut']))
    expect([links.addressOf('cut'), links.addressOf('quiet')]).toEqual(['unanswered', undefined])
  })

  it('are left to failure detection when several are silent at once', async () => {
    const { dialed, env } = createLinks(['a', 'b'], { cut: ['a', 'b'] })
    await env.advance(30_000)
    expect(dialed).toEqual([])
  })
})
