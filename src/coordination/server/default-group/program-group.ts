/**
 * The handle that an application gets when it joins the default group, which it may do before its
 * node has started.
 */
import { defined, type Env, optionProblem, optionRules } from '../../../core/base/index.ts'
import { InvalidOptionError, NoMajorityError } from '../../../core/wire/index.ts'
import { NotLeaderError } from '../errors.ts'
import { RaftCounts } from '../raft/counts.ts'
import type { Group } from '../raft/group.ts'
import { RAFT_TIMES, type RaftTimes } from '../raft/mixed-timing.ts'
import { commandText } from './command-text.ts'
import type {
  RaftGroup,
  RaftJoinOptions,
  RaftStateMachine,
  RaftStatus,
  RaftWaitOptions,
} from './node-raft.ts'
import type { Outcome } from './program-machine.ts'

export interface ProgramGroup {
  readonly api: RaftGroup
  readonly machine: RaftStateMachine
  readonly times: RaftTimes
  readonly pythonState: string | undefined
  /** Called when the member has started. */
  begin(group: Group<Outcome>): void
  /** Called when the leader may have changed. */
  changed(): void
  /** Called when the member has stopped with its node, or cannot continue. */
  stopped(): void
}

const TIMEOUT_MS = 5_000
const WAIT_OPTIONS = { timeoutMs: optionRules.milliseconds }
const JOIN_OPTIONS = {
  electionTimeoutMinSeconds: optionRules.positiveSeconds,
  electionTimeoutMaxSeconds: optionRules.positiveSeconds,
  heartbeatIntervalSeconds: optionRules.positiveSeconds,
  rpcTimeoutSeconds: optionRules.positiveSeconds,
  // Python members expect at most 100 entries per request.
  maxLogEntriesPerRequest: {
    holds: (value: unknown) => optionRules.count.holds(value) && (value as number) <= 100,
    wanted: 'a whole number from 1 to 100',
  },
  pythonState: optionRules.text,
}

/**
 * Creates the handle for an application that joins the group.
 * @throws {InvalidOptionError} If the state machine or an option is invalid.
 */
export function createProgramGroup(
  env: Pick<Env, 'log' | 'random' | 'timers'>,
  nodeId: () => string,
  machine: RaftStateMachine,
  options: RaftJoinOptions = {},
): ProgramGroup {
  const times = checked(machine, options)
  const listeners = new Set<(leader: string | undefined) => void>()
  let group: Group<Outcome> | undefined
  let isStopped = false
  let known: string | undefined

  const leader = () => (isStopped ? undefined : (group?.member.leader ?? undefined))

  function changed(): void {
    const now = leader()
    if (now === known) return
    known = now
    for (const listener of [...listeners]) {
      try {
        listener(now)
      } catch (error) {
        env.log.scope('raft.impl').error('a function that waits for leaders has failed', error)
      }
    }
  }

  function timeoutOf(given: RaftWaitOptions): number {
    const problem = optionProblem('a Raft group', given, WAIT_OPTIONS)
    if (problem !== undefined) throw new InvalidOptionError(problem)
    return given.timeoutMs ?? TIMEOUT_MS
  }

  function running(): Group<Outcome> {
    if (group === undefined || isStopped) throw new NotLeaderError(null)
    return group
  }

  return {
    machine,
    times,
    pythonState: options.pythonState,
    begin(started) {
      group = started
    },
    changed,
    stopped() {
      isStopped = true
      changed()
    },

    api: {
      get leader() {
        return leader()
      },
      get isLeader() {
        return !isStopped && group?.member.role === 'leader'
      },
      async propose(command, given = {}) {
        const text = commandText(command)
        const outcome = await running().submit(text, env.random.ulid(), timeoutOf(given))
        if ('error' in outcome) throw outcome.error
        return outcome.value
      },
      async read(given = {}) {
        await running().readBarrier(timeoutOf(given))
      },
      async elected(given = {}) {
        const timeoutMs = timeoutOf(given)
        return (
          leader() ??
          new Promise((resolve, reject) => {
            const found = (elected: string | undefined) => {
              if (elected === undefined) return
              cancel()
              listeners.delete(found)
              resolve(elected)
            }
            const cancel = env.timers.after(timeoutMs, () => {
              listeners.delete(found)
              reject(
                new NoMajorityError(
                  `no leader was elected within ${timeoutMs} ms: a majority of raft_members has to run`,
                ),
              )
            })
            listeners.add(found)
          })
        )
      },
      onLeader(listener) {
        listeners.add(listener)
        return () => void listeners.delete(listener)
      },
      stepDown: () => group?.stepDown(),
      status: () => ({
        ...statusOf(group),
        node_id: nodeId(),
        ...(isStopped && { current_state: 'stopped' }),
      }),
    },
  }
}

function statusOf(group: Group<Outcome> | undefined): Omit<RaftStatus, 'node_id'> {
  const member = group?.member
  return {
    ...(member?.counts ?? new RaftCounts()),
    current_leader: member?.leader ?? null,
    current_state: member?.role ?? 'waiting',
    current_term: member?.term ?? 0,
    commit_index: member?.commitIndex ?? 0,
    last_applied: group?.appliedIndex ?? 0,
    log_size: member === undefined ? 0 : member.log.lastIndex - member.log.base.index,
    votes_received: member?.votesReceived ?? 0,
  }
}

function checked(machine: RaftStateMachine, options: RaftJoinOptions): RaftTimes {
  for (const name of ['apply', 'snapshot', 'restore'] as const)
    if (typeof machine?.[name] !== 'function')
      throw new InvalidOptionError(`the state machine of a Raft group needs a function ${name}`)
  const problem = optionProblem('a Raft group', options, JOIN_OPTIONS)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  const times: RaftTimes = { ...RAFT_TIMES, ...defined(options) }
  const {
    electionTimeoutMaxSeconds: max,
    electionTimeoutMinSeconds: min,
    heartbeatIntervalSeconds: heartbeat,
  } = times
  if (max <= min)
    throw new InvalidOptionError(
      `electionTimeoutMaxSeconds must be more than electionTimeoutMinSeconds, and ${max} is not more than ${min}`,
    )
  // A leader must be able to lose two heartbeats without being deposed.
  if (heartbeat >= min / 3)
    throw new InvalidOptionError(
      `heartbeatIntervalSeconds must be less than a third of electionTimeoutMinSeconds, and ${heartbeat} is not less than a third of ${min}`,
    )
  return times
}
