/**
 * Tests faults of processes, links and hosts: killed, frozen, cut off, too slow, or with a wrong
 * clock. The faults are injected into one fabric, one at a time.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FLAPS } from '../../../src/core/telemetry/doctor/thresholds.ts'
import type { NodeFacts, PeerFacts } from '../../../src/core/telemetry/index.ts'
import { endLeftovers, mpreg, startMpreg } from '../../support/run-mpreg.ts'
import { type CuttingProxy, createCuttingProxy } from './cutting-proxy.ts'
import { eventually, prove } from './fault.ts'
import {
  createOperatorFabric,
  type OperatorFabric,
  type OperatorNode,
  START_WITHIN_MS,
} from './operator-fabric.ts'

let fabric: OperatorFabric
/** The proxy between lab and both nodes of beta, whichever side dials. */
let proxy: CuttingProxy

beforeAll(async () => {
  proxy = createCuttingProxy()
  fabric = await createOperatorFabric(async (portOf) => {
    const way = async (to: OperatorNode) => `ws://127.0.0.1:${await proxy.wayTo(portOf(to))}`
    // A node that listens on all interfaces is known by the URL that it advertises, so the other
    // nodes cannot bypass the proxy.
    const everywhere = { host: '0.0.0.0', monitoring_host: '127.0.0.1' }
    return {
      lab: {
        settings: {
          ...everywhere,
          advertised_urls: [await way('lab')],
          peers: [await way('till'), await way('depot')],
        },
      },
    }
  })
}, START_WITHIN_MS)

afterAll(async () => {
  endLeftovers()
  await fabric?.close()
  await proxy.close()
})

const call = (at: OperatorNode, ...words: string[]) =>
  mpreg(['client', 'call', '--url', fabric.node(at).url, ...words])

/** Returns the peers that a node reports being linked to. */
async function linksOf(name: OperatorNode): Promise<readonly PeerFacts[]> {
  const { diagnosis } = (await (
    await fetch(`${fabric.node(name).monitoringUrl}/diagnosis`)
  ).json()) as { diagnosis: NodeFacts }
  return diagnosis.peers.filter(({ linked }) => linked)
}

/** The codes of the problems that a node lists. */
async function problemsOf(name: OperatorNode): Promise<readonly string[]> {
  const { problems } = (await (
    await fetch(`${fabric.node(name).monitoringUrl}/mgmt/v1/problems`)
  ).json()) as { problems: readonly { readonly code: string }[] }
  return problems.map(({ code }) => code)
}

const reconnectsOf = (links: readonly PeerFacts[]): number[] =>
  links.map(({ link }) => link?.reconnects_10m ?? 0)
const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0)

describe('mpreg doctor on faults of processes and links', () => {
  it('reports a killed process until it is restarted', async ({ annotate }) => {
    const found = await prove(fabric, {
      async inject() {
        const now = performance.now()
        await fabric.end('depot', 'SIGKILL')
        return now
      },
      undo: () => fabric.start('depot'),
      ask: 'front',
      code: 'peer_vanished',
      node: 'depot',
      remedy: /Start it again, and look at the end of its log/,
    })
    await annotate(found)
  })

  it('reports a suspended process, and does not mistake it for one that has exited', async ({
    annotate,
  }) => {
    const found = await prove(fabric, {
      async inject() {
        fabric.node('depot').process.kill('SIGSTOP')
        return performance.now()
      },
      // The stall of this process stays on record for five minutes, whereas a new process has a
      // clean record.
      undo: () => fabric.restart('depot'),
      ask: 'front',
      code: 'event_loop_stalled',
      node: 'depot',
      remedy: /Find what blocks it/,
    })
    await annotate(found)
  })

  it('reports a function that blocks the event loop, as does the follow-up command that it suggests', async ({
    annotate,
  }) => {
    let isBlocking = true
    const block = async (): Promise<void> => {
      while (isBlocking) await call('till', 'block.till', '2500')
    }
    let blocking: Promise<void> | undefined
    const found = await prove(fabric, {
      async inject() {
        const now = performance.now()
        expect(await call('till', 'block.till', '2500')).toMatchObject({ code: 0 })
        // A single stall soon counts as resolved, so the test keeps blocking.
        blocking = block()
        const explain = () =>
          mpreg(['explain', 'peer', 'till', '--url', fabric.node('front').monitoringUrl])
        await eventually(explain, ({ stdout }) => /^ {2}problem .*block\.till/m.test(stdout))
        return now
      },
      async undo() {
        isBlocking = false
        await blocking
        await fabric.restart('till')
      },
      ask: 'front',
      code: 'event_loop_stalled',
      node: 'till',
      remedy: /Run 'block.till' in a worker thread/,
    })
    await annotate(found)
  })

  it('reports a clock that is 10 minutes off', async ({ annotate }) => {
    const found = await prove(fabric, {
      async inject() {
        await fabric.restart('shop', { clockSeconds: 600 })
        return performance.now()
      },
      undo: () => fabric.restart('shop'),
      ask: 'lab',
      code: 'clock_skewed',
      node: 'shop',
      remedy: /Correct the clock on the machine/,
    })
    await annotate(found)
  })

  it('reports a subscriber that does not read', async ({ annotate }) => {
    const { url } = fabric.node('till')
    const subscriber = startMpreg(['client', 'subscribe', 'slow.#', '--url', url])
    const found = await prove(fabric, {
      async inject() {
        const explain = () =>
          mpreg(['explain', 'topic', 'slow.topic', '--url', fabric.node('till').monitoringUrl])
        await eventually(explain, ({ stdout }) => stdout.startsWith('topic slow.topic: delivered'))
        subscriber.process.kill('SIGSTOP')
        const now = performance.now()
        expect(await call('till', 'flood.till', '"slow.topic"', '24')).toMatchObject({ code: 0 })
        return now
      },
      async undo() {
        subscriber.process.kill('SIGKILL')
        await subscriber.finished
      },
      ask: 'shop',
      code: 'slow_consumer',
      node: 'till',
      subject: /^127\.0\.0\.1:\d+$/,
      remedy: /let it subscribe to less/,
      shows: () => `pid=${subscriber.process.pid},`,
    })
    await annotate(found)
  })

  it('reports a node whose links keep breaking', async ({ annotate }) => {
    const found = await prove(fabric, {
      async inject() {
        const whole = (more: (reconnects: number[]) => boolean) =>
          eventually(
            () => linksOf('lab'),
            (links) => links.length === 2 && more(reconnectsOf(links)),
          )
        let reconnects = reconnectsOf(await whole(() => true))
        while (Math.min(...reconnects) < FLAPS) {
          const before = sum(reconnects)
          proxy.cut()
          reconnects = reconnectsOf(await whole((now) => sum(now) > before))
        }
        // Waits for the link to return, because until then the doctor reports the missing link
        // instead.
        await eventually(
          () => call('lab', 'at.alpha'),
          ({ code }) => code === 0,
        )
        return performance.now()
      },
      undo: () => fabric.restart('lab'),
      ask: 'front',
      code: 'link_flapping',
      node: 'lab',
      remedy: /Check the network between the two/,
    })
    await annotate(found)
  })

  // This test comes last because the neighbours remember the restarts, and would report them along
  // with the next fault of the same node.
  it('reports a process that is killed and restarted repeatedly', async ({ annotate }) => {
    const found = await prove(fabric, {
      async inject() {
        for (let kills = 0; kills < 3; kills++) {
          await fabric.end('depot', 'SIGKILL')
          await fabric.start('depot')
          await eventually(
            () => linksOf('till'),
            (links) =>
              links.some(
                ({ link, node_id }) =>
                  node_id === fabric.node('depot').url &&
                  (link?.crash_restarts_at?.length ?? 0) > kills,
              ),
          )
        }
        // A node that has returned stays listed as vanished until the next check.
        await eventually(
          () => problemsOf('front'),
          (codes) => !codes.includes('peer_vanished'),
        )
        return performance.now()
      },
      // A restart with a goodbye resolves the finding about the earlier crashes.
      undo: () => fabric.restart('depot'),
      ask: 'front',
      code: 'node_restarting',
      node: 'depot',
      remedy: /Check the end of the log and the exit code/,
    })
    await annotate(found)
  })
})
