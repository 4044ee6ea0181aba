/**
 * Checks that nodes that leave the cluster disappear from the other nodes' peer lists, and that
 * their goodbye messages arrive.
 */
import { type Client, connect } from '../../../client-node.ts'
import type { Node } from '../../../node/app/index.ts'
import type { SocketFabric } from '../../testing/index.ts'
import { inSnakeCase } from '../report.ts'
import {
  countOption,
  defineTool,
  type FlagsOf,
  type OptionTable,
  secondsOption,
  type ToolRun,
} from '../tool.ts'
import { labSettings, pause, secondsSince, withFabric } from './lab.ts'

const URLS_SHOWN = 10
/** The minimum time to wait for goodbye messages to arrive, in seconds. */
const GOODBYE_SECONDS_MIN = 0.5

const options = {
  initialSize: countOption('initial number of nodes', 12, 3),
  replacements: countOption('number of nodes to replace in each round', 2, 1),
  repeat: countOption('number of rounds', 1, 1),
  kill: { kind: 'switch', help: 'crash the nodes, so that they send no goodbye' },
  return: { kind: 'switch', help: 'restart the same nodes on their old ports' },
  timeoutSeconds: secondsOption('how long to wait for the other nodes to notice', 12, 1),
  sampleIntervalSeconds: secondsOption('time between samples', 0.2, 0.05),
} as const satisfies OptionTable

/** A function that ends a node, for example by stopping or crashing it. */
export type Leave = (fabric: SocketFabric, index: number) => Promise<void>

export const churnTrace = defineTool({
  options,
  run: (flags, run) =>
    traceChurn(
      flags,
      run,
      flags.kill ? (fabric, index) => fabric.crash(index) : (fabric, index) => fabric.stop(index),
    ),
})

type ChurnFlags = FlagsOf<typeof options>

/**
 * Replaces nodes in a running fabric and reports whether the first node notices.
 *
 * @param leave Ends a node. Tests can pass their own implementation.
 * @internal
 */
export async function traceChurn(flags: ChurnFlags, run: ToolRun, leave: Leave) {
  const { initialSize, repeat, replacements } = flags
  const size = initialSize + (flags.return ? 0 : replacements * repeat)
  const settings = (index: number) =>
    labSettings({
      name: `churn-${index}`,
      clusterId: 'debug-churn',
      gossipInterval: 0.3,
      fabricCatalogTtlSeconds: 15,
      fabricRouteTtlSeconds: 10,
      resources: ['compute'],
    })
  const nodes = { nodes: size, seeds: (index: number) => (index === 0 ? [] : [0]) }
  return withFabric({ nodes, settings, signal: run.signal }, async (fabric) => {
    for (let index = 0; index < initialSize; index++) await fabric.start(index)
    const client = await connect(fabric.url(0))
    try {
      await fabric.agreement()
      run.say(`${initialSize} nodes know one another`)
      const watch = new HubWatch(fabric.node(0), client, flags, run)
      const isSettled = await replaceNodes(fabric, watch, flags, leave)
      return findingOf(watch, flags, isSettled)
    } finally {
      await client.close()
    }
  })
}

/**
 * Replaces nodes round by round. Stops early if the hub's peer list does not settle in time, for
 * example because it still shows nodes that have left.
 *
 * @returns Whether the peer list settled in every round.
 */
async function replaceNodes(
  fabric: SocketFabric,
  watch: HubWatch,
  flags: ChurnFlags,
  leave: Leave,
): Promise<boolean> {
  const { initialSize, repeat, replacements } = flags
  for (let round = 0; round < repeat; round++) {
    const leaving = fabric.live.slice(-replacements)
    const urls = leaving.map((index) => fabric.url(index))
    await watch.goodbyes(urls, Promise.all(leaving.map((index) => leave(fabric, index))))
    if (!flags.return) watch.departed.push(...urls)
    const coming = flags.return
      ? leaving
      : leaving.map((_, number) => initialSize + round * replacements + number)
    for (const index of coming) await fabric.start(index)
    if (!(await watch.settled())) return false
  }
  return true
}

/** Observes what the hub (the first node) reports about the nodes that leave. */
class HubWatch {
  readonly hub: Node
  /** The URLs of the nodes that have left permanently. */
  readonly departed: string[] = []
  /** The URLs of the nodes whose goodbye message did not reach the hub. */
  readonly withoutGoodbye: string[] = []
  readonly snapshots: ReturnType<typeof snapshotOf>[] = []
  /** The number of peers that the hub lists when the cluster is healthy. */
  readonly expected: number
  readonly #client: Client
  readonly #flags: ChurnFlags
  readonly #run: ToolRun

  constructor(hub: Node, client: Client, flags: ChurnFlags, run: ToolRun) {
    this.hub = hub
    this.expected = flags.initialSize - 1
    this.#client = client
    this.#flags = flags
    this.#run = run
  }

  /**
   * Watches for the goodbye messages of the given nodes while they leave.
   *
   * @param left Resolves when all of the nodes have left, and rejects if one of them fails to
   *   leave.
   */
  async goodbyes(urls: readonly string[], left: Promise<unknown>): Promise<void> {
    const { kill, sampleIntervalSeconds, timeoutSeconds } = this.#flags
    const missing = new Set(urls)
    let leftMs = Number.POSITIVE_INFINITY
    const ended = left.finally(() => {
      leftMs = performance.now()
    })
    // The rejection is rethrown by `await ended` below.
    ended.catch(() => {})
    // Poll while the nodes are still stopping, because the hub only remembers a goodbye for a few
    // seconds. On a busy machine, it forgets the first goodbye before the last node has stopped.
    const patienceSeconds = Math.max(timeoutSeconds, GOODBYE_SECONDS_MIN)
    do {
      await pause(sampleIntervalSeconds, this.#run.signal)
      for (const { node_url: url } of this.hub.debugSnapshot()?.departed_peers ?? [])
        missing.delete(url)
    } while (
      leftMs === Number.POSITIVE_INFINITY ||
      (!kill && missing.size > 0 && secondsSince(leftMs) < patienceSeconds)
    )
    await ended
    if (!kill) this.withoutGoodbye.push(...missing)
  }

  /**
   * Waits until the hub lists exactly the nodes that are up.
   *
   * @returns False if the wait timed out.
   */
  async settled(): Promise<boolean> {
    const { kill, sampleIntervalSeconds, timeoutSeconds } = this.#flags
    const startMs = performance.now()
    for (;;) {
      const listed = (await this.#client.call('list_peers')) as readonly { readonly url: string }[]
      const directory = this.hub.debugSnapshot()?.discovered_peer_directory ?? []
      const peers = listed.map(({ url }) => url)
      const snapshot = snapshotOf(secondsSince(startMs), peers, directory, this.departed)
      this.snapshots.push(snapshot)
      // A killed node stays in the directory until its entries expire, so it does not count as a
      // leftover there.
      const inDirectory = kill ? 0 : snapshot.departed_in_directory.length
      const leftovers = snapshot.departed_in_peer_list.length + inDirectory
      if (snapshot.peer_count === this.expected && leftovers === 0) return true
      this.#run.say(
        `elapsed=${snapshot.elapsed_seconds}s peers=${snapshot.peer_count}/${this.expected} departed_but_shown=${leftovers}`,
      )
      if (snapshot.elapsed_seconds >= timeoutSeconds) return false
      await pause(sampleIntervalSeconds, this.#run.signal)
    }
  }
}

function snapshotOf(
  elapsedSeconds: number,
  peers: readonly string[],
  directory: readonly string[],
  departed: readonly string[],
) {
  return {
    elapsed_seconds: elapsedSeconds,
    peer_count: peers.length,
    directory_count: directory.length,
    departed_in_peer_list: peers.filter((url) => departed.includes(url)),
    departed_in_directory: directory.filter((url) => departed.includes(url)),
    peer_urls_sample: peers.slice(0, URLS_SHOWN),
  }
}

function findingOf(watch: HubWatch, flags: ChurnFlags, isSettled: boolean) {
  const { departed, expected, hub, snapshots, withoutGoodbye } = watch
  const { sampleIntervalSeconds: _, ...config } = flags
  const success = isSettled && withoutGoodbye.length === 0
  const last = snapshots.at(-1)
  return {
    exitCode: success ? 0 : 1,
    report: {
      config: inSnakeCase(config),
      success,
      expected_peer_count: expected,
      last_peer_count: last?.peer_count ?? 0,
      departed_urls: departed,
      left_without_goodbye: withoutGoodbye,
      snapshots,
    },
    lines: [
      ...withoutGoodbye.map((url) => `the goodbye of ${url} did not reach ${hub.url}`),
      ...(last?.departed_in_peer_list ?? []).map((url) => `${url} has left, and is still listed`),
      `Result: success=${success} expected=${expected} last=${last?.peer_count ?? 0}`,
    ],
  } as const
}
