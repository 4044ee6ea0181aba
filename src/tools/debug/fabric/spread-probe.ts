/**
 * Measures how long it takes until all nodes know a function that one node has registered, for
 * several cluster sizes.
 */
import { rounded } from '../report.ts'
import {
  CannotJudgeError,
  defineTool,
  type FlagsOf,
  type OptionTable,
  secondsOption,
} from '../tool.ts'
import { linksOf, statesOf } from './discovery-sample.ts'
import { knows, labSettings, pause, secondsSince, settled, withFabric } from './lab.ts'
import { layout } from './layout.ts'

const FUNCTION = 'scale_test'
const REQUIRED_SHARE = 0.7

const options = {
  sizes: { kind: 'text', value: 'n,…', help: 'cluster sizes to test', default: '5,8,12,16' },
  startupDelaySeconds: secondsOption('delay between node starts', 0.05, 0),
  startupWaitFactor: secondsOption(
    'time allowed for convergence, per node; the total is at least 2 s',
    0.15,
    0,
  ),
  baselinePropagationFactor: secondsOption(
    'delay before the first sample, per node; the total is at least 1 s',
    0.05,
    0,
  ),
  extendedPropagationTimeoutSeconds: secondsOption('maximum time to wait', 12, 1),
  sampleIntervalSeconds: secondsOption('time between samples', 0.25, 0.05),
  gossipIntervalSeconds: secondsOption('gossip interval of the nodes', 0.5, 0.1),
  logLevel: { kind: 'text', value: 'level', help: 'log level of the nodes', default: 'ERROR' },
} as const satisfies OptionTable

export const spreadProbe = defineTool({
  options,
  async run(flags, { say, signal }) {
    const sizes = numbersIn(flags.sizes, '--sizes')
    const results: Awaited<ReturnType<typeof spreadIn>>[] = []
    for (const size of sizes) {
      const result = await spreadIn(size, flags, signal)
      results.push(result)
      say(
        `size=${size} success_at_70=${result.success_at_70_seconds ?? 'never'}s success_at_100=${result.success_at_100_seconds ?? 'never'}s`,
      )
    }
    const slow = results.filter(({ converged_to_70: isGood }) => !isGood)
    const { gossipIntervalSeconds: gossip, sampleIntervalSeconds: interval } = flags
    return {
      exitCode: slow.length === 0 ? 0 : 1,
      report: {
        generated_at_unix: Date.now() / 1000,
        config: { sizes, gossip_interval_seconds: gossip, sample_interval_seconds: interval },
        results,
      },
      lines: [
        slow.length === 0
          ? 'all sizes converged'
          : `not converged: ${slow.map(({ size }) => size).join(', ')} nodes`,
      ],
    }
  },
})

function spreadIn(size: number, flags: FlagsOf<typeof options>, signal: AbortSignal) {
  const settings = (index: number) =>
    labSettings({
      name: `scale-${index}`,
      clusterId: `debug-scale-${size}`,
      gossipInterval: flags.gossipIntervalSeconds,
      logLevel: flags.logLevel as 'ERROR',
    })
  return withFabric({ nodes: layout('STAR_HUB', size), settings, signal }, async (fabric) => {
    const setupMs = performance.now()
    for (let index = 0; index < size; index++) {
      if (index > 0) await pause(flags.startupDelaySeconds, signal)
      await fabric.start(index)
    }
    const setupSeconds = secondsSince(setupMs)
    const isWhole = (): boolean =>
      fabric.nodes.every((node) => node.listPeers().length === size - 1)
    await settled(isWhole, Math.max(2, size * flags.startupWaitFactor), signal)

    const rate = (): number => fabric.nodes.filter((node) => knows(node, FUNCTION)).length / size
    const mesh = () => {
      const connections = [...linksOf(statesOf(fabric)).values()].reduce(
        (sum, links) => sum + links.length,
        0,
      )
      return { connections, efficiency: rounded(connections / (size * (size - 1))) }
    }
    const startMs = performance.now()
    fabric.node(0).register(FUNCTION, () => 'known')
    const times: { good: number | null; all: number | null } = { good: null, all: null }
    let samples = 0
    function look(): number {
      samples++
      const now = rate()
      if (now >= REQUIRED_SHARE) times.good ??= secondsSince(startMs)
      if (now >= 1) times.all ??= secondsSince(startMs)
      return now
    }
    const baselineSeconds = Math.max(1, size * flags.baselinePropagationFactor)
    // Keep sampling while waiting for the baseline, because the function may reach all nodes much
    // earlier.
    while (secondsSince(startMs) < baselineSeconds) {
      look()
      await pause(Math.min(flags.sampleIntervalSeconds, baselineSeconds), signal)
    }
    const baseline = { rate: look(), ...mesh() }
    while (times.all === null && secondsSince(startMs) < flags.extendedPropagationTimeoutSeconds) {
      await pause(flags.sampleIntervalSeconds, signal)
      look()
    }
    const final = { rate: look(), ...mesh() }
    return {
      size,
      setup_time_seconds: setupSeconds,
      baseline_wait_seconds: baselineSeconds,
      baseline_success_rate: rounded(baseline.rate),
      baseline_connections: baseline.connections,
      baseline_efficiency: baseline.efficiency,
      // These times are measured from the registration. They are null if the share was not reached
      // in time.
      success_at_70_seconds: times.good,
      success_at_100_seconds: times.all,
      final_success_rate: rounded(final.rate),
      final_connections: final.connections,
      final_efficiency: final.efficiency,
      converged_to_70: times.good !== null,
      converged_to_100: times.all !== null,
      sample_count: samples,
    }
  })
}

/**
 * Parses a comma-separated list of cluster sizes.
 *
 * @throws {CannotJudgeError} If an item is not an integer of at least 2.
 */
function numbersIn(text: string, option: string): number[] {
  const numbers = text.split(',').map(Number)
  if (numbers.some((number) => !Number.isInteger(number) || number < 2)) {
    throw new CannotJudgeError(
      `${option} '${text}': expected cluster sizes of at least 2, such as 5,8,12`,
    )
  }
  return numbers
}
