/**
 * Tests proposals and votes between nodes on real sockets, and with a peer that behaves like a
 * Python node.
 */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { NodeProposals, ProposalView } from '../../../src/index.ts'
import { createTestFabric, type TestFabric, waitUntil } from '../../../src/testing.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const nodes: MonitoredNode[] = []

async function start(port?: number): Promise<MonitoredNode> {
  const started = await startMonitored({
    enableProposals: true,
    peers: nodes.slice(0, 1).map(({ node }) => node.url),
    ...(port !== undefined && { port }),
  })
  nodes.push(started)
  return started
}

beforeAll(async () => {
  for (let index = 0; index < 3; index++) await start()
  await waitUntil('all are linked', () =>
    nodes.every(({ node }) => node.debugView()?.peers.length === 2),
  )
})
afterAll(() => Promise.all(nodes.map((node) => node.stop())))

const at = (index: number) => (nodes[index] as MonitoredNode).node.proposals as NodeProposals
const url = (index: number) => (nodes[index] as MonitoredNode).node.url
const all = () => [...nodes.keys()]
const monitoring = () => ['--url', (nodes[0] as MonitoredNode).url]
const view = (index: number, id: string): ProposalView | undefined =>
  at(index)
    .list()
    .find((one) => one.id === id)
const known = (id: string) =>
  waitUntil('all know it', () => all().every((index) => view(index, id) !== undefined))

// The tests run in order because the last ones rely on what the nodes agreed earlier.
describe('a proposal among three nodes', { shuffle: false }, () => {
  it('with threshold 0.67 is committed everywhere after two votes, and a third vote does not count', async () => {
    const { ended, id } = at(0).propose('quota', { max: 9 }, { threshold: 0.67 })
    await known(id)
    expect(view(2, id)).toMatchObject({ status: 'pending', votesRequired: 2, value: { max: 9 } })
    expect(at(1).vote(id, true)).toBe(true)
    expect(at(1).vote(id, true)).toBe(false)
    expect(at(2).vote(id, true)).toBe(true)
    expect(await ended).toMatchObject({ status: 'committed', key: 'quota' })
    await waitUntil('all have committed it', () =>
      all().every((index) => view(index, id)?.status === 'committed'),
    )
    expect(at(0).vote(id, true)).toBe(false)
    expect(all().map((index) => at(index).agreed('quota'))).toEqual([
      { max: 9 },
      { max: 9 },
      { max: 9 },
    ])
  })

  it('is voted on by the applications that registered for its key, including on the proposing node', async () => {
    const stops = all().map((index) =>
      at(index).judge('limits.*', ({ value }) => (value as number) <= 10),
    )
    const agreed: unknown[] = []
    stops.push(at(2).onAgreed('limits.*', (value, key) => agreed.push([key, value])))
    const outcome = async (value: number) => (await at(0).propose('limits.max', value).ended).status
    expect([await outcome(10), await outcome(11)]).toEqual(['committed', 'rejected'])
    await waitUntil('the last node knows', () => agreed.length > 0)
    expect(agreed).toEqual([['limits.max', 10]])
    for (const stop of stops) stop()
  })

  it('is merged with a concurrent proposal according to the policy for its key', async () => {
    for (const index of all())
      at(index).settle('visits', { policy: 'merge_values', type: 'counter_state' })
    const [first, second] = [at(0).propose('visits', 3), at(1).propose('visits', 4)]
    await Promise.all([first, second].map(({ id }) => known(id)))
    for (const { id } of [first, second]) for (const index of [1, 2]) at(index).vote(id, true)
    await waitUntil('all have the sum', () =>
      all().every((index) => at(index).agreed('visits') === 7),
    )
  })

  it('times out if it gets no votes, and can be explained by its key', async () => {
    const { ended, id } = at(0).propose('colour', 'blue', { timeoutSeconds: 0.3 })
    await known(id)
    at(2).vote(id, true)
    expect(await ended).toMatchObject({ status: 'timeout', votesFor: [url(2)] })
    const { code, stdout } = await mpreg(['explain', 'proposal', 'colour', ...monitoring()])
    expect(code).toBe(0)
    expect(stdout).toMatch(
      /^proposal colour: timeout since .+\nit had 1 of 2 votes it needs when it timed out\n/,
    )
    expect(stdout).toContain(id)
    const missing = [url(0), url(1)]
    for (const node of missing) expect(stdout).toMatch(new RegExp(` no vote +.*${node}`))
    const doctor = await mpreg(['doctor', ...monitoring()])
    expect(doctor.stdout).toContain(`proposal_without_votes at ${url(0)}, about ${id}`)
  })

  it('is rejected if it could not be stored or sent', () => {
    expect(() => at(0).propose('', 1)).toThrow('a proposal needs a key')
    expect(() => at(0).propose('text', 'x'.repeat(70_000))).toThrow('at most 65536 can be proposed')
    expect(() => at(0).propose('share', 1, { threshold: 60 })).toThrow(
      'a share of the nodes, above 0 and at most 1, not 60',
    )
  })

  it('is known to a node that joins later, along with the agreed value', async () => {
    const { id } = at(1).propose('open', 1, { threshold: 1 })
    at(1).vote(id, true)
    await start()
    await waitUntil(
      'the new node knows all',
      () => at(3).agreed('quota') !== undefined && view(3, id)?.votesFor.length === 1,
    )
    expect(at(3).agreed('limits.max')).toBe(10)
    at(3).settle('visits', { policy: 'merge_values', type: 'counter_state' })
    expect(at(3).agreed('visits')).toBe(7)
  })

  it('is known again to a previously linked node after its restart', async () => {
    // A node that was not yet linked to the restarting node would treat it as a new node.
    await waitUntil('all were linked to it', () =>
      nodes.every(
        ({ node }) =>
          node.snapshot().fabric?.peers.links.peers === nodes.length - 1 &&
          node.debugView()?.catalog.has(url(nodes.length - 1)),
      ),
    )
    const last = nodes.pop() as MonitoredNode
    const { port } = new URL(last.node.url)
    await last.stop()
    const { node } = await start(Number(port))
    await waitUntil(
      'the node knows what was agreed',
      () =>
        node.proposals?.agreed('quota') !== undefined &&
        node.proposals.agreed('limits.max') !== undefined,
    )
    expect(node.proposals?.agreed('limits.max')).toBe(10)
  })

  it('is counted', async () => {
    const text = await (await (nodes[0] as MonitoredNode).get('/metrics/prometheus')).text()
    expect(text).toMatch(/^mpreg_proposals_ended_total\{outcome="rejected"\} 1$/m)
    expect(text).toMatch(/^mpreg_proposal_conflicts_total 1$/m)
  })
})

describe('a node that has made many proposals', () => {
  it('can make more once they have ended', async () => {
    const alone = await startMonitored({ enableProposals: true, clusterId: 'alone' })
    const { propose, vote } = alone.node.proposals as NodeProposals
    const statuses = new Set<string>()
    for (let round = 0; round < 12; round++) {
      const made = Array.from({ length: 100 }, (_, index) => propose(`key/${index}`, round))
      for (const { id } of made) vote(id, true)
      for (const { ended } of made) statuses.add((await ended).status)
    }
    expect([...statuses]).toEqual(['committed'])
    await alone.stop()
  })
})

describe('a proposal in a cluster that is linked to another cluster', () => {
  it('reaches nodes without a direct link to the proposer, counts only its own cluster, and is rejected as soon as it cannot pass', async () => {
    using fabric = await createTestFabric({
      nodes: 4,
      seed: 1,
      settings: (index) => ({
        clusterId: index === 3 ? 'beta' : 'alpha',
        enableProposals: true,
        federationConfig: { federationMode: 'permissive_bridging' },
      }),
    })
    const proposals = (index: number) => fabric.node(index).proposals as NodeProposals
    await fabric.advance(5_000)
    fabric.cut(0, 2)
    fabric.cut(2, 0)
    await fabric.advance(20_000)
    const outcome = async (isFor: boolean) => {
      const { ended, id } = proposals(0).propose('colour', 'blue', {
        timeoutSeconds: 60,
      })
      await fabric.advance(2_000)
      expect(proposals(2).list().at(-1)).toMatchObject({ id, votesRequired: 2 })
      expect(proposals(3).list()).toEqual([])
      for (const index of [1, 2]) proposals(index).vote(id, isFor)
      return (await fabric.settle(ended)).status
    }
    expect(await outcome(true)).toBe('committed')
    expect(await outcome(false)).toBe('rejected')
  })
})

describe('a proposal with default options', () => {
  async function threeNodes({ monitored = false } = {}) {
    // Only a monitored fabric has simulated disks.
    const storage = monitored ? ({ persistenceConfig: { mode: 'memory' } } as const) : {}
    const settings = { enableProposals: true, ...storage }
    const fabric = await createTestFabric({ nodes: 3, seed: 1, settings, monitored })
    onTestFinished(() => fabric.close())
    await fabric.advance(5_000)
    const proposals = (index: number) => fabric.node(index).proposals as NodeProposals
    for (const index of [0, 1, 2]) proposals(index).judge('quota', () => index === 0)
    const outcome = async () => {
      const { ended } = proposals(0).propose('quota', 900)
      await fabric.advance(31_000)
      return (await ended).status
    }
    return { fabric, outcome }
  }

  it('is rejected if one of three nodes is for it', async () => {
    expect(await (await threeNodes()).outcome()).toBe('rejected')
  })

  it('is not committed by a node that is cut off from the others', async () => {
    const { fabric, outcome } = await threeNodes()
    for (const other of [1, 2]) {
      fabric.cut(0, other)
      fabric.cut(other, 0)
    }
    await fabric.advance(900_000)
    expect(await outcome()).not.toBe('committed')
  })

  it('is refused by a node that has not reached its seeds since its start', async () => {
    const { fabric, outcome } = await threeNodes()
    await fabric.crash(2)
    for (const other of [0, 1]) {
      fabric.cut(2, other)
      fabric.cut(other, 2)
    }
    await fabric.start(2)
    await fabric.advance(5_000)
    const proposals = fabric.node(2).proposals as NodeProposals
    expect(() => proposals.propose('quota', 900)).toThrow('has not joined its cluster')
    expect(proposals.list()).toEqual([])
    expect(await outcome()).not.toBe('committed')
  })

  describe('on a restarted node that has a storage and no seeds', () => {
    async function restarted(before: (fabric: TestFabric) => Promise<unknown>) {
      const { fabric, outcome } = await threeNodes({ monitored: true })
      await before(fabric)
      async function start(): Promise<void> {
        await fabric.start(0)
        fabric.node(0).proposals?.judge('quota', () => true)
        await fabric.advance(5_000)
      }
      return { fabric, outcome, start }
    }
    function cutOff(fabric: TestFabric, others: readonly number[]): void {
      for (const other of others) {
        fabric.cut(0, other)
        fabric.cut(other, 0)
      }
    }

    it.each<[string, (fabric: TestFabric) => Promise<unknown>]>([
      ['a crash', async (fabric) => fabric.crash(0)],
      ['a stop', (fabric) => fabric.stop(0)],
    ])('is not committed after %s while the node is cut off', async (_, end) => {
      const { fabric, outcome, start } = await restarted(end)
      cutOff(fabric, [1, 2])
      for (let restarts = 0; restarts < 2; restarts++) {
        await start()
        // A node that still lists the others from its storage waits for their votes.
        expect(await outcome().catch(({ code }) => code)).toMatch(/^(proposal_refused|timeout)$/)
        fabric.crash(0)
      }
    })

    it('is committed if the others had left', async () => {
      const { outcome, start } = await restarted(async (fabric) => {
        for (const other of [1, 2]) await fabric.settle(fabric.node(other).stop())
        await fabric.advance(60_000)
        fabric.crash(0)
      })
      await start()
      expect(await outcome()).toBe('committed')
    })
  })

  it('needs no vote of the nodes that have left', async () => {
    const { fabric, outcome } = await threeNodes()
    for (const other of [1, 2]) await fabric.settle(fabric.node(other).stop())
    await fabric.advance(900_000)
    expect(await outcome()).toBe('committed')
  })
})
