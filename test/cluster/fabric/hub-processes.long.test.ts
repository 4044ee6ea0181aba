/**
 * Runs hubs and the clusters that use them in separate processes, and tests what happens to calls
 * when a hub is killed or frozen.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { hubsInOrder } from '../../../src/federation/hubs/hub-role.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { createProcessFabric, elapsedUntil, type ProcessNode } from './process-fabric.ts'

const LEAVES = ['l0', 'l1', 'l2', 'l3']
const CALL_EVERY_MS = 50

interface Call {
  /** The time from the fault to the start of the call. */
  readonly afterMs: number
  readonly isAnswered: boolean
}

describe('three hubs and four clusters that use them', () => {
  const fabric = createProcessFabric({})
  let hubs: readonly string[] = []

  const leaf = (name: string) => fabric.nodes.get(name) as ProcessNode
  const nameOf = (hub: string) => `h${hubs.indexOf(hub)}`
  const isComplete = async (links: number) =>
    (await Promise.all(LEAVES.map((name) => leaf(name).call(`links.${name}`)))).every(
      (count) => count === links,
    )
  const reachAll = async () => {
    const pairs = LEAVES.flatMap((from) => LEAVES.map((to) => ({ from, to })))
    const answers = await Promise.all(
      pairs.map(({ from, to }) =>
        leaf(from)
          .call(`own.${to}`)
          .catch(() => undefined),
      ),
    )
    return answers.every((answer, i) => answer === pairs[i]?.to)
  }

  beforeAll(async () => {
    hubs = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
    await Promise.all([
      ...hubs.map((hub) =>
        fabric.start(nameOf(hub), {
          clusterId: nameOf(hub),
          port: Number(new URL(hub).port),
          federationConfig: { federationMode: 'permissive_bridging' },
          fabricHubs: [...hubs],
        }),
      ),
      ...LEAVES.map((name) =>
        fabric.start(name, {
          clusterId: name,
          monitoringEnabled: true,
          federationConfig: { federationMode: 'permissive_bridging' },
          fabricHubs: [...hubs],
        }),
      ),
    ])
  })
  afterAll(() => fabric.stop())

  /**
   * Makes calls from one cluster to the others while a hub suffers a fault. The calls run one after
   * another, whether or not they succeed.
   */
  async function callsDuring(fault: () => unknown, lastMs: number): Promise<readonly Call[]> {
    const calls: Call[] = []
    const running: Promise<unknown>[] = []
    let faultAt = Number.POSITIVE_INFINITY
    const beginAt = performance.now()
    const endAt = beginAt + 500 + lastMs
    for (let i = 0; performance.now() < endAt; i++) {
      if (faultAt === Number.POSITIVE_INFINITY && performance.now() - beginAt > 500) {
        faultAt = performance.now()
        void fault()
      }
      const to = LEAVES[1 + (i % 3)] as string
      const afterMs = performance.now() - faultAt
      running.push(
        leaf('l0')
          .call(`own.${to}`)
          .then(
            (answer) => calls.push({ afterMs, isAnswered: answer === to }),
            () => calls.push({ afterMs, isAnswered: false }),
          ),
      )
      await new Promise((resolve) => setTimeout(resolve, CALL_EVERY_MS))
    }
    await Promise.all(running)
    return calls
  }

  /** Returns the time from the fault to the start of the last failed call, in milliseconds. */
  const troubleMs = (calls: readonly Call[]) =>
    Math.max(0, ...calls.filter(({ isAnswered }) => !isAnswered).map(({ afterMs }) => afterMs))

  it('reach each other with default settings, each through its two hubs', async () => {
    await elapsedUntil(reachAll)
    await elapsedUntil(() => isComplete(2))
    const metrics = await (await fetch(`${leaf('l0').monitoringUrl}/metrics/prometheus`)).text()
    expect(metrics).toContain('mpreg_hub_links{kind="hub"} 2')
  })

  it('complete calls that begin one second after a hub was killed', async () => {
    const [used = ''] = hubsInOrder('l0', hubs)
    const calls = await callsDuring(() => fabric.kill(nameOf(used)), 4_000)
    process.stdout.write(
      `hub killed: the last call that failed began ${Math.round(troubleMs(calls))} ms later\n`,
    )
    expect(troubleMs(calls)).toBeLessThan(1_000)
    expect(calls.filter(({ isAnswered }) => isAnswered).length).toBeGreaterThan(10)
  })

  it('complete calls that begin ten seconds after a hub was frozen', async () => {
    const [used = ''] = hubsInOrder('l0', hubs).filter((hub) => fabric.nodes.has(nameOf(hub)))
    // Waits until each cluster has found the third hub.
    await elapsedUntil(() => isComplete(2))
    const hub = fabric.nodes.get(nameOf(used)) as ProcessNode
    const calls = await callsDuring(() => hub.child.kill('SIGSTOP'), 14_000)
    hub.child.kill('SIGCONT')
    process.stdout.write(
      `hub stopped: the last call that failed began ${Math.round(troubleMs(calls))} ms later\n`,
    )
    expect(troubleMs(calls)).toBeLessThan(10_000)
    await elapsedUntil(() => isComplete(2))
    expect(await reachAll()).toBe(true)
  })
})
