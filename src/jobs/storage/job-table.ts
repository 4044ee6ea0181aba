import type { RunWait, Tags } from '../wire/index.ts'

/**
 * Stores the jobs of the queues that belong to one node. A job has one row, and any number of named
 * parts, such as its attempts and the results of its dependencies. A part is written on its own, so
 * a job with many parts is never rewritten as a whole. Parts are deleted together with their job.
 *
 * This interface only reads and prunes. Rows and parts are written as {@link JobChange}s through
 * `QueueStore.change`, in the same transaction as the messages that they describe.
 */
export interface JobTable {
  /** Returns the rows of those ids that exist, in no particular order. */
  readJobs(queue: string, ids: readonly string[]): readonly JobRow[]
  /** Returns the blocked and the queued jobs, oldest first. */
  openJobs(queue: string): readonly JobRow[]
  /** Returns the suspended jobs that are due, and the time at which the next one is. */
  dueJobs(queue: string, untilMs: number, max: number): DueJobs
  countSuspended(queue: string): number
  /**
   * Examines `max` suspended jobs, newest first, and returns those that may have got a signal, a
   * slot or another history since their suspension.
   */
  missedWakeUps(queue: string, before: JobScan['before'], max: number): MissedWakeUps
  /** Returns the part with this name of each job that is open, or is arriving in a merge. */
  openParts(queue: string, part: IndexedPart): readonly OpenPart[]
  /** Groups the `max` oldest and the `max` newest suspended jobs by what they wait for. */
  groupSuspended(queue: string, max: number): readonly SuspendedGroup[]
  scanJobs(queue: string, scan: JobScan): readonly ScannedJob[]
  /** Returns the jobs that have a flag, in the order of their ids, starting after `afterId`. */
  flaggedJobs(queue: string, flag: JobFlag, afterId: string, max: number): readonly ScannedJob[]
  /**
   * Returns the parts whose names start with `prefix` and sort after `afterName`, in that order. It
   * stops after about `charactersMax` or {@link PART_CHARACTERS_MAX} characters, so an empty list
   * marks the end.
   */
  jobParts(
    queue: string,
    id: string,
    prefix: string,
    afterName: string,
    charactersMax?: number,
  ): readonly JobPart[]
  /** Returns the name and the size of every part whose name starts with `prefix`. */
  jobPartSizes(queue: string, id: string, prefix: string): readonly JobPartSize[]
  /**
   * Deletes one bounded batch of the jobs that ended first, if any exceed the limits. A job with a
   * hold is set aside instead, so that later rounds do not examine it again.
   */
  pruneJobs(queue: string, limits: PruningLimits): PrunedJobs
  /** Counts the jobs that have been set aside. It may take time in proportion to their number. */
  countSetAside(queue: string): number
  /**
   * Returns the failed and expired jobs, from the one that ended last backwards.
   * @param needed Allows the table to leave out jobs, because there may be millions.
   */
  listFailures(queue: string, needed?: NeededFailures): readonly ListedFailure[]
}

export interface ScannedJob {
  readonly id: string
  /**
   * `blocked`, `queued` (its message waits or is in flight), `suspended`, or the state in which it
   * ended.
   */
  readonly state: string
  readonly key: string | null
  readonly traceId: string | null
  /** Unix milliseconds. Writing a row again never makes this time later. */
  readonly submittedMs: number
  /** When the job entered its state, in Unix milliseconds. */
  readonly sinceMs: number
  readonly attempts: number
  readonly error: string | null
  /** For a job that failed because of a dependency, that dependency as JSON. */
  readonly cause: string | null
  /** It is absent if the job has no tags, and from a {@link JobRow}. */
  readonly tags?: Tags | undefined
}

export interface JobRow extends ScannedJob {
  /** For a queued job, the id of its message in the store. */
  readonly row: number | null
  /** When a suspended job is due, in Unix milliseconds. It is 0 for a blocked job that resumes. */
  readonly wakeMs: number | null
  /** Whether the job has failed for good, and no failure handler has finished with it yet. */
  readonly isUnhandled: boolean
  readonly progress: readonly string[]
  readonly progressCount: number
  /** JSON text. */
  readonly result: string | null
}

export type JobFlag = 'cause' | 'isUnhandled'

/**
 * Selects jobs from the most recently submitted one backwards. Only one index is used: that of the
 * ids or their prefix, or else of one of the tags, of the key, or of the states. The caller applies
 * the other filters.
 */
export interface JobScan {
  /** That index is not ordered by time, so all jobs with the prefix are read and sorted. */
  readonly idPrefix?: string | undefined
  readonly ids?: readonly string[] | undefined
  readonly tags?: Tags | undefined
  readonly key?: string | undefined
  readonly states: readonly string[]
  /** The scan starts after this position. */
  readonly before: Pick<ScannedJob, 'id' | 'submittedMs'>
  readonly sinceMs: number
  readonly max: number
}

export interface JobPart {
  readonly name: string
  readonly value: string
}

export interface JobPartSize {
  readonly name: string
  readonly size: number
}

/** The parts that a queue reads for all of its open jobs when it starts. */
export type IndexedPart = (typeof JOB_PARTS)['deadline' | 'ticket']

export interface OpenPart extends Pick<ScannedJob, 'state'>, Pick<JobPart, 'value'> {}

export interface DueJobs {
  readonly ids: readonly string[]
  readonly nextWakeMs: number | null
}

export interface MissedWakeUps {
  readonly ids: readonly string[]
  /** Where the search goes on, or null at its end. */
  readonly next: JobScan['before'] | null
}

/** What a suspended job waits for. */
export interface WaitCause {
  /** Words that fit after "wait for". */
  readonly reason: string
  /** A stored wait may lack this and `names`, and a later release may add kinds. */
  readonly kind?: RunWait['kind'] | 'slot' | undefined
  /** The signals, or the one request, queue, step, limit or change. */
  readonly names?: readonly string[] | undefined
  /** The run's worker has offered its slot, and only strict turns have made it keep that. */
  readonly offersSlot?: true | undefined
}

/** The columns in which a statement returns a {@link WaitCause}. */
export interface WaitColumns {
  /** It is null for jobs whose worker or node did not say what they wait for. */
  readonly reason: string | null
  readonly waitKind: string | null
  /** JSON text. */
  readonly waitNames: string | null
}

/** The wait of a suspended job. It is stored as JSON. */
export interface StoredWait extends WaitCause {
  /** When the wait began, in Unix milliseconds. */
  readonly sinceMs: number
  /** The signals that the job waits for, with the ids in their names folded. */
  readonly signals: readonly string[]
  /** The run yields its slot if it has borrowed one. See slot-store.ts of the queues. */
  readonly yieldsSlot?: true
}

/** The value of {@link JOB_PARTS.wait}. */
export interface WaitPart extends StoredWait {
  /** The `sinceMs` of the job's row. If it differs, this part is of an earlier wait. */
  readonly suspendedMs: number
}

export interface SuspendedGroup extends WaitColumns {
  readonly count: number
  /** The job that has waited longest, and when its wait began in Unix milliseconds. */
  readonly id: string
  readonly sinceMs: number
}

export interface PruningLimits {
  /** Jobs that ended at this time or earlier are deleted. */
  readonly endedUntilMs: number
  readonly keptMax: number
  /** The holds of jobs that ended at this time or earlier no longer count. */
  readonly holdsEndedUntilMs: number
  /** If true, failed and expired jobs are set aside, and the caller applies their limits. */
  readonly sparesFailures?: boolean
  /** The jobs that have changes which the table may not have yet. They stay as they are. */
  readonly skippedIds?: readonly string[]
  /** Allows the table not to visit the jobs that it has set aside, because there are many. */
  readonly skipsSetAside?: boolean
}

/** The limits on the failed runs of a queue. See jobs/server/front/jobs/failure-limits.ts. */
export interface FailureLimits {
  readonly seconds: number
  /** It counts only the runs that have no dead letter. */
  readonly countMax: number
  /** The limit on the total text of those runs. Only a queue without storage has one. */
  readonly charactersMax?: number
  /** Whether `seconds` also applies to a run with a dead letter, which is then deleted too. */
  readonly expiresLetters: boolean
}

export interface NeededFailures {
  /** If set, only the oldest jobs are needed that have been set aside and ended by this time. */
  readonly endedUntilMs: number | undefined
  /** A job with an indexed dead letter is needed only if it ended by this time. */
  readonly withLetterUntilMs: number
}

export interface ListedFailure extends Pick<ScannedJob, 'id' | 'sinceMs'> {
  readonly hasHold: boolean
  /** The size of its text. Only the table in memory reports it. */
  readonly characters?: number
}

export interface PrunedJobs {
  /** The number of ended jobs that remain, without those that have been set aside. */
  readonly kept: number
  /** The number of jobs that this round has set aside. */
  readonly spared: number
  /** The number of jobs that were deleted before their time, to make room. */
  readonly dropped: number
  readonly isMore: boolean
}

export type JobChange =
  /** Writes a job's row. A null row deletes the job with its parts. */
  | readonly ['job', id: string, part: '', row: JobRow | null]
  /** Writes a part of a job, or deletes it if the value is null. */
  | readonly ['jobPart', id: string, part: string, value: string | null, only?: 'existing']

/** The names of parts, or the prefixes of their names. */
export const JOB_PARTS = {
  /** Only the last `JOB_ATTEMPTS_KEPT` parts with this prefix are kept. */
  attempt: 'attempt/',
  children: 'children',
  parent: 'parent/',
  /** See jobs/server/front/jobs/descendant-parts.ts. */
  descendant: 'descendant/',
  /**
   * When `startOrSignal` replaced an ended run with this one, in Unix milliseconds. Only local
   * queues need it, because their row keeps the time of its first submission.
   */
  replaced: 'replaced',
  /** An earlier run with this id was kept under another. See `NewJobSignal.sent`. */
  followsKept: 'follows-kept',
  /**
   * The `SCHEDULED_HEADER` of a tick or an event's run in a local queue. Unlike the message, it
   * outlasts the job's end.
   */
  scheduled: 'scheduled',
  /** `NAME=VALUE` follows this prefix. PostgreSQL has a column for the tags. */
  tag: 'tag/',
  /**
   * A part with this prefix keeps an ended job from being pruned, unless its value is the name of
   * another part that the job has.
   */
  hold: 'hold/',
  /** The hold for a waiter that has been announced. Its value is the name of that parent's part. */
  announcedHold: 'hold/ announced',
  /** For each queue that was merged into this one, the last copy of the job that it has sent. */
  merged: 'merged/',
  /** Unlike the `ENCRYPTED_ONLY_HEADER` of the message, it outlasts the job's end. */
  encryptedOnly: 'encrypted-only',
  /** Parts with this prefix are deleted when the job completes or is removed. */
  input: 'input/',
  /** The message that a blocked job will send, or that a retry sends again. */
  message: 'input/message',
  dependency: 'input/dependency/',
  /** What a handler has thrown last, with the attempt's number and end. */
  error: 'input/error',
  /** What the handler of a dependency has thrown, if the job has failed because of that. */
  inheritedError: 'input/inherited-error',
  /** The {@link WaitPart} of the job's latest suspension. */
  wait: 'input/wait',
  /** The run's claim to a slot. PostgreSQL has columns for it. */
  ticket: 'input/ticket',
  /** The loans of a run that is about to join its line. PostgreSQL has a table for them. */
  loans: 'input/loans',
  /** The deadline of a run. PostgreSQL has a column for it. */
  deadline: 'input/deadline',
  /** See jobs/server/jobs/checkpoints.ts. */
  checkpoint: 'input/checkpoint/',
  /** The running delivery, if its consumer can outlive the node. PostgreSQL has the message. */
  delivery: 'input/delivery',
  /** How many further deliveries the job has got by being told to wait, and since when. */
  postponements: 'input/postponements',
  /** The parts with these two prefixes are numbered from 0, without gaps. */
  step: 'step/',
  signal: 'signal/',
  /** Marks the key of a signal as taken. */
  signalKey: 'signalled/',
  /** The outcome of a request. See jobs/server/jobs/run-answers.ts. */
  answer: 'answer/',
  /** The number of signals. PostgreSQL has a column for it. */
  signalCount: 'signals',
  /** See jobs/server/output/stored-output.ts. */
  outputChunks: 'stream/chunks/',
  outputMark: 'stream/marks/',
} as const

/** The parts that a run loses when a fork takes its place. */
export const REWOUND_PARTS = [
  JOB_PARTS.step,
  JOB_PARTS.signal,
  JOB_PARTS.checkpoint,
  JOB_PARTS.error,
  JOB_PARTS.outputChunks,
  JOB_PARTS.outputMark,
] as const

/** What was read of a run. It is rewound only if all of this still holds. */
export interface SeenRun {
  /** It tells the run from a later one with its id. See `JobInstance`. */
  readonly beganMs: number
  readonly endedMs: number | undefined
  /** What {@link INTERRUPTED_NOTE}'s pattern finds in its first list, or an empty text. */
  readonly generation: string
  readonly signalCount: number
  /** The name of the list of records that would come next. */
  readonly nextList: string
  /** No list from `nextList` on may contain this text. An empty text allows no further list. */
  readonly conflictingText: string
}

export function numberedPart(prefix: string, place: number): string {
  return prefix + String(place).padStart(8, '0')
}

/**
 * The values of the parts {@link JOB_PARTS.signalKey}. A key that was chosen for a plain signal is
 * `fresh`, becomes `old` when its run starts over, and is forgotten the next time. The key of a
 * `startOrSignal`, and one that a client has generated, must outlast any number of rounds. It is
 * `lasting` at first, and then gets the number of its round, as in `round 00000007`.
 */
export const SIGNAL_KEY_AGES = {
  fresh: '',
  old: 'old',
  lasting: 'lasting',
  round: 'round ',
} as const

/** A lasting key is forgotten once later rounds have brought this many others. */
export const LASTING_KEYS_KEPT = 1_000

/** For this long after a job was first told to wait, each such wait gives it one more delivery. */
export const JOB_POSTPONED_SECONDS = 3_600

/**
 * A redrive resets the count of a run's attempts, from which its worker would learn that a delivery
 * was lost, perhaps inside a step. So the redrive adds this record, which lacks only its times and
 * the `generation` that the run's first record begins with.
 */
export const INTERRUPTED_NOTE = {
  members:
    '"name":"(interrupted)","note":"interrupted","kind":"step","state":"completed","after":-1',
  generation: /^\[\{("generation":[0-9]+,)/,
} as const

/** The record with which a node notes the cancellation of a failed run. It holds no data. */
export const CANCELLATION_NOTE = {
  name: '(cancellation)',
  note: 'cancellation',
  kind: 'step',
  state: 'completed',
  after: -1,
  result: 'an event has arrived',
} as const

/** A run that is still open this long after it was reported as overdue is reported again. */
export const OVERDUE_AGAIN_MS = 5_000
export const OVERDUE_AT_ONCE = 200
/** In PostgreSQL, a job that is due within this time gets a timer. It spans several polls. */
export const DUE_SOON_MS = 2_000

export const PART_CHARACTERS_MAX = 4_000_000
/** How long after the end of a job its holds count. It bounds the cost of waiters that vanish. */
export const JOB_HOLD_SECONDS = 7 * 86_400
export const JOBS_PRUNED_AT_ONCE = 1_000
/** Sorts after every character in the name of a part. */
export const LAST_NAME = '\u{10FFFF}'

export function hasEnded({ state }: Pick<ScannedJob, 'state'>): boolean {
  return state !== 'blocked' && state !== 'queued' && state !== 'suspended'
}

/** Returns whether a job in this state has ended without its work being done or called off. */
export function isFailure(state: string | undefined): boolean {
  return state === 'failed' || state === 'expired'
}

/** {@link isFailure} as a condition in SQL. */
export const IS_FAILURE = "state IN ('failed', 'expired')"

/** Returns what a suspended job waits for, given the text of its part {@link JOB_PARTS.wait}. */
export function waitOf(job: ScannedJob, text: string | undefined): StoredWait | undefined {
  const wait = text === undefined ? undefined : (JSON.parse(text) as WaitPart)
  return job.state === 'suspended' && wait?.suspendedMs === job.sinceMs ? wait : undefined
}

export function needsNoInput({ state }: Pick<ScannedJob, 'state'>): boolean {
  return state === 'completed' || state === 'removed'
}

/** Returns whether writing this part, or deleting it if the value is null, can end a hold. */
export function mayEndHold(name: string, value: string | null): boolean {
  return name.startsWith(value === null ? JOB_PARTS.hold : JOB_PARTS.parent)
}

/** Applies the bounds, the order and the limit of a scan to its candidates. */
export function scanned(
  candidates: readonly ScannedJob[],
  { before, max, sinceMs }: JobScan,
): ScannedJob[] {
  return candidates
    .filter((job) => job.submittedMs >= sinceMs && newestFirst(before, job) < 0)
    .sort(newestFirst)
    .slice(0, max)
}

/**
 * Given one scan for each tag, returns the one that reaches furthest back. That tag is the rarest
 * in this range, so a tenant's million jobs do not slow the search for one customer's hundred.
 */
export function sparsest<Job extends JobScan['before']>(
  scans: readonly (readonly Job[])[],
  max: number,
): readonly Job[] {
  return scans.reduce((best, other) => {
    const [end, otherEnd] = [best[max - 1], other[max - 1]]
    return end && (!otherEnd || newestFirst(end, otherEnd) < 0) ? other : best
  })
}

function newestFirst(a: JobScan['before'], b: JobScan['before']): number {
  return b.submittedMs - a.submittedMs || (a.id > b.id ? -1 : Number(a.id < b.id))
}

/** @param first The suspended jobs that are due first, in that order: up to `max + 1` of them. */
export function dueAmong(
  first: readonly Pick<JobRow, 'id' | 'wakeMs'>[],
  untilMs: number,
  max: number,
): DueJobs {
  const due = first.slice(0, max).filter(({ wakeMs }) => (wakeMs as number) <= untilMs)
  return { ids: due.map(({ id }) => id), nextWakeMs: first[due.length]?.wakeMs ?? null }
}

/** Returns the first parts, up to the one that reaches the limit. */
export function firstParts(
  parts: Iterable<JobPart>,
  charactersMax = PART_CHARACTERS_MAX,
): JobPart[] {
  const first: JobPart[] = []
  let characters = 0
  for (const part of parts) {
    first.push(part)
    characters += part.value.length
    if (characters >= charactersMax) break
  }
  return first
}

/**
 * The prefix that marks a stored message body as a job. A JSON parser treats it like the plain `[`
 * with which other messages begin.
 */
export const JOB_BODY_START = '[ '
