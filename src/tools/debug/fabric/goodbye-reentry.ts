/**
 * Checks that a node that has said goodbye is kept out of the cluster for the grace period, and
 * that a new process at the same address can join immediately.
 */
import type { Node } from '../../../node/app/index.ts'
import type { SocketFabric } from '../../testing/index.ts'
import { inSnakeCase } from '../report.ts'
import { defineTool, type FlagsOf, type OptionTable, secondsOption } from '../tool.ts'
import { labSettings, pause, secondsSince, startAll, withFabric } from './lab.ts'

const POLL_SECONDS = 0.1
/** The time allowed for the goodbye message to arrive, in seconds. */
const ARRIVAL_SECONDS = 0.5
/** The index of the node that says goodbye. It is the middle node in a chain of three. */
const LEAVING = 1
const OBSERVERS = [0, 2]

const reasons = ['cluster_rebalance', 'maintenance', 'manual_removal', 'graceful_shutdown'] as const

interface Observation {
  readonly elapsed_seconds: number
  readonly observer: string
  readonly in_peer_list: boolean
  readonly in_directory: boolean
  readonly departed_mark: boolean
  readonly linked: boolean
  readonly last_dial_at: number | null
}

const options = {
  settleSeconds: secondsOption('timeout for the three nodes to discover each other', 3, 1),
  observeSeconds: secondsOption('how long to watch after the goodbye', 10, 1),
  graceSeconds: secondsOption('how long a node is rejected after its goodbye', 5, 1),
  reason: {
    kind: 'choice',
    choices: reasons,
    default: 'cluster_rebalance',
    help: 'reason given in the goodbye',
  },
  newInstance: { kind: 'switch', help: 'restart the node after its goodbye' },
} as const satisfies OptionTable

type GoodbyeFlags = FlagsOf<typeof options>

export const goodbyeReentry = defineTool({
  options,
  run(flags, { say, signal }) {
    const { graceSeconds, newInstance, reason, settleSeconds } = flags
    const settings = (index: number) =>
      labSettings({
        name: `goodbye-${index + 1}`,
        clusterId: 'debug-goodbye',
        gossipInterval: 0.3,
        goodbyeReconnectGraceSeconds: graceSeconds,
      })
    const chain = { nodes: 3, seeds: (index: number) => (index === 0 ? [] : [index - 1]) }
    return withFabric({ nodes: chain, settings, signal }, async (fabric) => {
      await startAll(fabric)
      await fabric.agreement(1000 * settleSeconds)
      const url = fabric.url(LEAVING)
      say(`${url} is known to both other nodes`)

      const goodbyeAt = Date.now() / 1000
      const startMs = performance.now()
      if (newInstance) {
        await fabric.stop(LEAVING)
        await fabric.start(LEAVING)
      } else await fabric.node(LEAVING).sayGoodbye(reason)
      say(
        newInstance ? `${url} was restarted` : `${url} said goodbye (${reason}), and keeps running`,
      )

      const timeline = await observe(fabric, startMs, flags, signal)
      return findingOf(url, goodbyeAt, timeline, flags)
    })
  },
})

/** Repeatedly samples how the two neighbours see the leaving node. */
async function observe(
  fabric: SocketFabric,
  startMs: number,
  { newInstance, observeSeconds }: GoodbyeFlags,
  signal: AbortSignal,
): Promise<Observation[]> {
  const url = fabric.url(LEAVING)
  const observers = OBSERVERS.map((index) => fabric.node(index))
  const timeline: Observation[] = []
  // A new process should be readmitted immediately. Once both neighbours list it, there is nothing
  // more to observe.
  const isBack = () =>
    newInstance &&
    observers.every(({ settings }) =>
      timeline.some((one) => one.in_peer_list && one.observer === settings.name),
    )
  while (secondsSince(startMs) < observeSeconds && !isBack()) {
    for (const node of observers) timeline.push(observationOf(url, node, secondsSince(startMs)))
    await pause(POLL_SECONDS, signal)
  }
  return timeline
}

function observationOf(url: string, observer: Node, elapsedSeconds: number): Observation {
  const state = observer.debugSnapshot()
  const dial = state?.dial_state.find(({ candidate }) => candidate === url)
  return {
    elapsed_seconds: elapsedSeconds,
    observer: observer.settings.name,
    in_peer_list: observer.listPeers().some((peer) => peer.url === url),
    in_directory: state?.discovered_peer_directory.includes(url) === true,
    departed_mark: state?.departed_peers.some((departed) => departed.node_url === url) === true,
    linked: state?.active_connections.includes(url) === true,
    last_dial_at: dial?.last_attempt_at ?? null,
  }
}

function findingOf(
  url: string,
  goodbyeAt: number,
  timeline: readonly Observation[],
  flags: GoodbyeFlags,
) {
  const { graceSeconds, newInstance } = flags
  const back = OBSERVERS.map((index) =>
    readmissionBy(`goodbye-${index + 1}`, timeline, newInstance),
  )
  const problems = newInstance
    ? back
        .filter(({ readmitted_at_seconds: at }) => at === null || at >= graceSeconds)
        .map(({ observer }) => `${observer} did not admit the new process immediately`)
    : breachesOfGrace(url, goodbyeAt, timeline, graceSeconds)
  const praise = newInstance ? 'the new process was admitted' : 'goodbye was respected'
  return {
    exitCode: problems.length === 0 ? 0 : 1,
    report: {
      config: inSnakeCase(flags),
      node: url,
      success: problems.length === 0,
      problems,
      readmitted: back,
      timeline,
    },
    lines: [
      ...back.map(
        ({ observer, readmitted_at_seconds: at }) =>
          `${observer}: ${at === null ? 'not seen again' : `seen again after ${at}s`}`,
      ),
      ...problems,
      `Result: ${problems.length > 0 ? 'goodbye was not respected' : praise}`,
    ],
  } as const
}

function readmissionBy(observer: string, timeline: readonly Observation[], isNewInstance: boolean) {
  // A node that is still listed before its goodbye has arrived does not count as readmitted.
  const seen = timeline.find(
    (one) =>
      one.observer === observer &&
      one.in_peer_list &&
      (isNewInstance || one.elapsed_seconds >= ARRIVAL_SECONDS),
  )
  return { observer, readmitted_at_seconds: seen?.elapsed_seconds ?? null }
}

/**
 * Returns the ways in which the observers failed to keep the departed node out during the grace
 * period. Each problem is listed once.
 */
function breachesOfGrace(
  url: string,
  goodbyeAt: number,
  timeline: readonly Observation[],
  graceSeconds: number,
): string[] {
  const problems = new Set<string>()
  for (const sighting of timeline) {
    const { elapsed_seconds: at, last_dial_at: dialed, observer } = sighting
    if (at < ARRIVAL_SECONDS || at >= graceSeconds - POLL_SECONDS) continue
    if (!sighting.departed_mark) problems.add(`the goodbye of ${url} did not reach ${observer}`)
    if (sighting.in_peer_list || sighting.in_directory || sighting.linked)
      problems.add(`${observer} readmitted ${url} within the grace period of ${graceSeconds} s`)
    if (dialed !== null && dialed > goodbyeAt + ARRIVAL_SECONDS)
      problems.add(`${observer} dialled ${url} within the grace period`)
  }
  return [...problems]
}
