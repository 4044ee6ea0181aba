/** A node links only to the releases that it can run beside. */
import { describe, expect, it } from 'vitest'
import { labelsOf } from '../../../src/core/telemetry/index.ts'
import { REPORT_FUNCTION } from '../../../src/core/wire/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'

const STEP = 'Upgrade it to 0.8.0 first'

/** A node without monitoring announces no release, so the test can announce one for it. */
async function startAs(fabric: TestFabric, index: number, version?: string): Promise<void> {
  await fabric.start(index)
  const node = fabric.node(index)
  node.register('peer.name', () => 'peer')
  if (version !== undefined)
    node.register(REPORT_FUNCTION, () => 'null', { tags: labelsOf('peer', version) })
  await fabric.advance(30_000)
}

describe.each([
  { way: 'dials', own: 0, other: 1 },
  { way: 'is dialed', own: 1, other: 0 },
])('a peer that $way', ({ other, own }) => {
  async function meet(version: string | undefined) {
    const lines: string[] = []
    const log = (line: string) => void lines.push(line)
    const fabric = await createTestFabric({ nodes: 2, seed: 1, start: false, log })
    await fabric.start(own)
    await startAs(fabric, other, version)
    const call = () => fabric.settle(fabric.node(own).call('peer.name'))
    return { call, fabric, lines, peers: () => fabric.node(own).snapshot().fabric?.peers }
  }

  it.each(['0.1.0', '0.7.0-dev', '0.7.12'])('is refused if it announces %s', async (version) => {
    const { call, fabric, lines, peers } = await meet(version)
    using _ = fabric
    // The refusal outlasts the peer's entries in the catalog.
    await fabric.advance(400_000)
    await expect(call()).rejects.toMatchObject({ rpcCode: 1001 })
    expect(peers()?.refused.outdated_release).toBeGreaterThan(1)
    expect(peers()?.links.peers).toBe(0)
    const warning = lines.find((line) => line.includes('reason=outdated_release'))
    expect(warning).toContain(`${fabric.url(other)} runs mpreg ${version}`)
    expect(warning).toContain(STEP)
  })

  it.each([undefined, '0.8.0-dev', '0.8.0', '0.10.0', '1.0.0', 'custom'])(
    'is admitted if it announces %s',
    async (version) => {
      const { call, fabric, peers } = await meet(version)
      using _ = fabric
      expect(await call()).toBe('peer')
      expect(peers()?.refused.outdated_release).toBe(0)
    },
  )

  it('is admitted at the same address after its upgrade', async () => {
    const { call, fabric } = await meet('0.7.0')
    using _ = fabric
    fabric.crash(other)
    await startAs(fabric, other, '0.8.0')
    await fabric.advance(60_000)
    expect(await call()).toBe('peer')
  })
})
