/** Checks that Raft groups of several sizes accept commands from many concurrent applications. */
import { secondsSince, settled } from '../fabric/lab.ts'
import { inSnakeCase, rounded } from '../report.ts'
import {
  CannotJudgeError,
  countOption,
  defineTool,
  type FlagsOf,
  numberOption,
  type OptionTable,
  secondsOption,
} from '../tool.ts'
import { electedWithin, type GroupLab, logGaps, withGroup } from './group-lab.ts'

const options = {
  clusterSizes: {
    kind: 'text',
    value: 'n,…',
    help: 'sizes of the groups to test',
    default: '5,7,11',
  },
  commandsPerBatch: countOption(
    'number of commands per client; there is one client for each member',
    10,
    1,
  ),
  commandTimeoutSeconds: secondsOption('timeout for each command', 5, 0.1),
  leaderLookupTimeoutSeconds: secondsOption('timeout for finding the leader', 1, 0.05),
  postLoadReplicationWaitSeconds: secondsOption('timeout for replicating the last entries', 2, 0),
  consistencyGapTolerance: countOption(
    'number of entries by which a member may lag at the end',
    5,
    0,
  ),
  consistencyThreshold: numberOption(
    'share',
    'share of the members that must be within that lag, 0 to 1',
    0.8,
    0,
  ),
  successThreshold: numberOption(
    'share',
    'share of the commands that must succeed, 0 to 1',
    0.7,
    0,
  ),
  simulateXdist: {
    kind: 'switch',
    help: 'wait four times as long for a leader, as when tests run in parallel',
  },
} as const satisfies OptionTable

type LoadFlags = FlagsOf<typeof options>

export const raftLoadProbe = defineTool({
  options,
  async run(flags, { say, signal }) {
    const sizes = flags.clusterSizes.split(',').map(Number)
    if (!sizes.every((size) => Number.isInteger(size) && size > 0))
      throw new CannotJudgeError(
        `--cluster-sizes: ${flags.clusterSizes} is not a list of positive integers`,
      )
    const limits = {
      ...flags,
      successThreshold: Math.min(1, flags.successThreshold),
      consistencyThreshold: Math.min(1, flags.consistencyThreshold),
    }
    const results: Awaited<ReturnType<typeof loadOn>>[] = []
    for (const size of sizes) {
      const result = await withGroup(size, signal, (lab) => loadOn(lab, size, limits, signal))
      results.push(result)
      say(
        `size=${size} success_rate=${result.success_rate} throughput=${result.throughput_per_second}/s ${result.failure_reason ?? 'ok'}`,
      )
    }
    const failing = results.filter(({ failed }) => failed).length
    return {
      exitCode: failing === 0 ? 0 : 1,
      report: {
        generated_at_unix: Date.now() / 1000,
        config: inSnakeCase({ ...limits, clusterSizes: sizes }),
        results,
      },
      lines: [`probe_complete clusters=${results.length} failing_clusters=${failing}`],
    }
  },
})

/**
 * Why a command failed. `superseded` means that another leader took over before the command was
 * committed.
 */
type Failure = 'superseded' | 'timeout' | 'no_leader' | 'exception'

/** Each command is tried at most twice, each time on the current leader. */
const ATTEMPTS = 2
/**
 * The minimum time to wait for a leader. An election takes up to 4 s, and a split vote requires
 * another election.
 */
const ELECTIONS_SECONDS = 20

async function loadOn(lab: GroupLab, size: number, flags: LoadFlags, signal: AbortSignal) {
  await lab.start()
  const electionMs = performance.now()
  const patienceSeconds = Math.max(ELECTIONS_SECONDS, 2 * size) * (flags.simulateXdist ? 4 : 1)
  const first = await electedWithin(lab, patienceSeconds, signal)
  const electionSeconds = secondsSince(electionMs)

  const programs = new LoadGenerator(lab, flags, signal)
  const loadMs = performance.now()
  const stats = await Promise.all(
    Array.from({ length: size }, (_, id) => programs.run(id, first !== undefined)),
  )
  const loadSeconds = Math.max(0.001, (performance.now() - loadMs) / 1000)
  await settled(() => isFullyReplicated(lab), flags.postLoadReplicationWaitSeconds, signal)

  const sum = (name: Exclude<keyof (typeof stats)[number], 'batch_id'>) =>
    stats.reduce((total, one) => total + one[name], 0)
  const total = sum('total_commands')
  const successful = sum('success_count')
  const successRate = successful / total
  const last = lab.leader()
  const gaps =
    last === undefined ? size - 1 : logGaps(lab, last, flags.consistencyGapTolerance).length
  const consistencyRate = size === 1 ? 1 : 1 - gaps / (size - 1)
  const reason =
    first === undefined
      ? 'no_leader'
      : reasonOf(last !== undefined, successRate, consistencyRate, flags)
  return {
    cluster_size: size,
    concurrency_factor: size,
    leader_id: last?.leader ?? null,
    election_duration_seconds: electionSeconds,
    total_commands: total,
    successful_commands: successful,
    success_rate: rounded(successRate),
    throughput_per_second: rounded(successful / loadSeconds),
    consistency_rate: rounded(consistencyRate),
    consistency_error_count: gaps,
    timeout_failures: sum('timeout_count'),
    no_leader_failures: sum('no_leader_count'),
    none_result_failures: sum('none_result_count'),
    exception_failures: sum('exception_count'),
    ...programs.commandSeconds(),
    batch_stats: stats,
    failed: reason !== null,
    failure_reason: reason,
  }
}

/**
 * Simulates applications that send commands to the leader. Each application sends its commands one
 * at a time.
 */
class LoadGenerator {
  readonly #lab: GroupLab
  readonly #flags: LoadFlags
  readonly #signal: AbortSignal
  /** The durations of the successful commands, in seconds. */
  readonly #durations: number[] = []

  constructor(lab: GroupLab, flags: LoadFlags, signal: AbortSignal) {
    this.#lab = lab
    this.#flags = flags
    this.#signal = signal
  }

  async run(id: number, wasElected: boolean) {
    const { commandsPerBatch } = this.#flags
    const failures: (Failure | undefined)[] = []
    for (let number = 0; wasElected && number < commandsPerBatch; number++)
      failures.push(await this.#submit(`batch_${id}_${number}`))
    const count = (kind: Failure | undefined) =>
      failures.filter((failure) => failure === kind).length
    return {
      batch_id: id,
      total_commands: commandsPerBatch,
      success_count: count(undefined),
      none_result_count: count('superseded'),
      timeout_count: count('timeout'),
      no_leader_count: wasElected ? count('no_leader') : commandsPerBatch,
      exception_count: count('exception'),
    }
  }

  commandSeconds() {
    const sorted = this.#durations.toSorted((a, b) => a - b)
    const sum = sorted.reduce((all, one) => all + one, 0)
    return {
      mean_command_duration_seconds: rounded(sum / Math.max(1, sorted.length)),
      p95_command_duration_seconds: rounded(sorted[Math.ceil(0.95 * sorted.length) - 1] ?? 0),
      max_command_duration_seconds: rounded(sorted.at(-1) ?? 0),
    }
  }

  /**
   * Proposes a command to the leader, with one retry.
   *
   * @returns The reason for the failure, or undefined if the command succeeded.
   */
  async #submit(command: string): Promise<Failure | undefined> {
    const { commandTimeoutSeconds, leaderLookupTimeoutSeconds } = this.#flags
    let failure: Failure = 'no_leader'
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const leader = await electedWithin(this.#lab, leaderLookupTimeoutSeconds, this.#signal)
      if (leader === undefined) continue
      const sentMs = performance.now()
      try {
        await leader.propose(command, { timeoutMs: 1000 * commandTimeoutSeconds })
        this.#durations.push((performance.now() - sentMs) / 1000)
        return undefined
      } catch (error) {
        failure = failureOf((error as { readonly code?: unknown }).code)
      }
    }
    return failure
  }
}

function isFullyReplicated(lab: GroupLab): boolean {
  const leader = lab.leader()
  return leader !== undefined && logGaps(lab, leader).length === 0
}

function failureOf(code: unknown): Failure {
  if (code === 'outcome_unknown') return 'timeout'
  if (code === 'superseded') return 'superseded'
  return code === 'not_leader' ? 'no_leader' : 'exception'
}

function reasonOf(
  isLed: boolean,
  success: number,
  consistency: number,
  { consistencyThreshold, successThreshold }: LoadFlags,
): string | null {
  if (success < successThreshold)
    return `success_rate_below_threshold:${rounded(success)}<${successThreshold}`
  if (!isLed) return 'leader_lost_after_load'
  if (consistency < consistencyThreshold)
    return `consistency_rate_below_threshold:${rounded(consistency)}<${consistencyThreshold}`
  return null
}
