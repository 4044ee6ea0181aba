/**
 * Checks that a Raft group of a given size starts, elects a single leader, and replicates commands
 * to all members.
 */
import { pause, secondsSince, settled } from '../fabric/lab.ts'
import { inSnakeCase } from '../report.ts'
import { countOption, defineTool, type FlagsOf, type OptionTable, secondsOption } from '../tool.ts'
import { electedWithin, type GroupLab, logGaps, withGroup } from './group-lab.ts'

const options = {
  clusterSize: countOption('number of members', 13, 1),
  startupTimeoutSeconds: secondsOption('timeout for starting all nodes', 60, 1),
  electionTimeoutSeconds: secondsOption('timeout for electing a leader', 30, 1),
  commandCount: countOption('number of commands, which are sent in sequence', 20, 0),
  commandTimeoutSeconds: secondsOption('timeout for each command', 10, 0.5),
  replicationWaitSeconds: secondsOption('timeout for replicating the last entries', 3, 0),
  sampleIntervalSeconds: secondsOption('time between samples', 0.2, 0.05),
} as const satisfies OptionTable

export const raftSizeProbe = defineTool({
  options,
  run: (flags, { say, signal }) =>
    withGroup(flags.clusterSize, signal, async (lab) => {
      const { startupTimeoutSeconds, ...config } = flags
      const samples = createSamples(lab, flags.sampleIntervalSeconds)
      try {
        const startMs = performance.now()
        const startup = await startedWithin(lab, startupTimeoutSeconds, signal)
        const startupSeconds = secondsSince(startMs)
        if (startup !== undefined) say(`not all nodes have started: ${startup}`)

        const electionMs = performance.now()
        const leader =
          startup === undefined
            ? await electedWithin(lab, flags.electionTimeoutSeconds, signal)
            : undefined
        const electionSeconds = secondsSince(electionMs)

        const results = leader === undefined ? [] : await sendCommands(leader, flags)
        const isReplicated = (): boolean =>
          leader === undefined || logGaps(lab, leader).length === 0
        await settled(isReplicated, flags.replicationWaitSeconds, signal)
        const issues = leader === undefined ? [] : logGaps(lab, leader)
        const isConsistent = leader !== undefined && issues.length === 0
        const succeeded = results.filter(({ success }) => success).length
        const violation = samples.violation()
        const isGood = isConsistent && succeeded === flags.commandCount && violation === null
        const verdict = `startup=${startup === undefined} election=${leader !== undefined} leader=${leader?.leader ?? 'none'}`
        return {
          exitCode: isGood ? 0 : 1,
          report: {
            generated_at_unix: Date.now() / 1000,
            config: inSnakeCase({ ...config, startupPhaseTimeoutSeconds: startupTimeoutSeconds }),
            startup_succeeded: startup === undefined,
            election_succeeded: leader !== undefined,
            startup_duration_seconds: startupSeconds,
            election_duration_seconds: electionSeconds,
            leader_id: leader?.leader ?? null,
            command_results: results,
            replication_consistent: isConsistent,
            consistency_issues: issues,
            safety_violation: violation,
            final_snapshot: samples.take(),
            snapshots: samples.all,
          },
          lines: [
            ...(violation === null ? [] : [`safety_violation: ${violation}`]),
            `raft_probe_result ${verdict} commands=${succeeded}/${flags.commandCount} replication_consistent=${isConsistent}`,
          ],
        }
      } finally {
        samples.stop()
      }
    }),
})

/** Sends the commands one at a time, and stops at the first failure. */
async function sendCommands(
  leader: NonNullable<ReturnType<GroupLab['leader']>>,
  { commandCount, commandTimeoutSeconds }: FlagsOf<typeof options>,
) {
  const results: {
    readonly command_index: number
    readonly success: boolean
    readonly duration_seconds: number
    readonly error_message: string | null
  }[] = []
  for (let index = 0; index < commandCount && results.at(-1)?.success !== false; index++) {
    const sentMs = performance.now()
    const error = await leader
      .propose(`probe_cmd_${index}`, { timeoutMs: 1000 * commandTimeoutSeconds })
      .then(
        () => null,
        (cause: Error) => cause.message,
      )
    results.push({
      command_index: index,
      success: error === null,
      duration_seconds: secondsSince(sentMs),
      error_message: error,
    })
  }
  return results
}

/**
 * Starts all nodes. Returns undefined if they all started in time, and otherwise a description of
 * the problem.
 */
async function startedWithin(
  lab: GroupLab,
  seconds: number,
  signal: AbortSignal,
): Promise<string | undefined> {
  const late = new AbortController()
  const timeout = pause(seconds, AbortSignal.any([signal, late.signal])).then(
    () => `not within ${seconds} s`,
  )
  const started = lab.start().then(
    () => undefined,
    (error: Error) => error.message,
  )
  const problem = await Promise.race([started, timeout])
  late.abort()
  await timeout.catch(() => {})
  return problem
}

/** @internal */
export type GroupSnapshot = ReturnType<ReturnType<typeof createSamples>['take']>

function createSamples(lab: GroupLab, intervalSeconds: number) {
  const startMs = performance.now()
  const all: ReturnType<typeof look>[] = []
  /** The ids of the leaders seen in each term. */
  const leaders = new Map<number, Set<string>>()

  function look() {
    const states = lab.states()
    const count = (role: string) => states.filter(({ state }) => state === role).length
    return {
      elapsed_seconds: secondsSince(startMs),
      leader_count: count('leader'),
      candidate_count: count('candidate'),
      follower_count: count('follower'),
      leader_id: lab.leader()?.leader ?? null,
      states,
    }
  }

  function take() {
    const snapshot = look()
    for (const { node_id: id, state, term } of snapshot.states)
      if (state === 'leader') leaders.set(term, (leaders.get(term) ?? new Set()).add(id))
    all.push(snapshot)
    return snapshot
  }

  const timer = setInterval(take, 1000 * intervalSeconds)
  return {
    all,
    take,
    stop: () => clearInterval(timer),
    /** Describes a term that had more than one leader, or returns null if there was none. */
    violation(): string | null {
      const [found] = [...leaders].filter(([, ids]) => ids.size > 1)
      return found === undefined
        ? null
        : `term ${found[0]} had the leaders ${[...found[1]].join(', ')}`
    },
  }
}
