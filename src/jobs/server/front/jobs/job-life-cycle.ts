/**
 * The life cycle of a job: its stages, the events that can happen to it, and what each event
 * writes. An event that a stage does not list changes nothing.
 *
 * The local engine runs this table (`JobRecords.apply`). PostgreSQL has one statement for each
 * event in `storage/postgres/life-cycle.ts`, and `test/jobs/queue/life-cycle` holds every pair on
 * every storage against the table.
 */
import { JOB_STEPS_MAX, type JobEnd } from '../../../wire/index.ts'

/** A `closed` job is running, is about to complete, and refuses signals. */
export type JobStage =
  'unknown' | 'blocked' | 'waiting' | 'running' | 'closed' | 'suspended' | JobEnd

/**
 * The events from `giveBack` to `fail` come from the job's consumer. They count only with the token
 * of the delivery that is in flight, so a request that arrives after its repetition has no effect.
 */
export type JobEvent =
  /** It is submitted with dependencies. */
  | 'block'
  /** Its message enters the queue, because it is submitted, released or redriven. */
  | 'enqueue'
  /** It has entered the queue, and must wait for a slot. */
  | 'hold'
  | 'deliver'
  /** Its message returns although no handler has seen it. */
  | 'giveBack'
  /** Its attempt has failed or timed out, and another one is allowed. */
  | 'requeue'
  | 'suspend'
  /** It continues as a new run. */
  | 'restart'
  | 'close'
  | 'complete'
  /** Its last attempt has failed. */
  | 'fail'
  | 'failDependency'
  /** Its time has come, a signal has arrived, or it has got its slot. */
  | 'wake'
  | 'cancel'
  | 'expire'
  /** It is purged, replaced or moved. */
  | 'remove'
  | 'retry'
  /** `startOrSignal` begins a new run under its id, or a fork takes its place. */
  | 'start'

/** What an event stores besides the new stage, in the same transaction. */
export type JobWrite =
  /** These three change the log of attempts. */
  | 'beginAttempt'
  | 'endAttempt'
  | 'discardAttempt'
  /** The job keeps its message, so that it can be retried. */
  | 'keepMessage'
  /** The message leaves the queue, although no consumer has settled it. */
  | 'withdrawMessage'
  | 'dropDeadLetter'
  /** A failure handler gets the job. A cancelled job gets there only if its queue asks for that. */
  | 'report'

export interface Transition {
  readonly to: JobStage
  readonly writes: readonly JobWrite[]
}

type Transitions = Readonly<Partial<Record<JobEvent, Transition>>>

const to = (stage: JobStage, ...writes: JobWrite[]): Transition => ({ to: stage, writes })

const IN_FLIGHT: Transitions = {
  giveBack: to('waiting', 'discardAttempt'),
  requeue: to('waiting', 'endAttempt'),
  suspend: to('suspended', 'endAttempt'),
  restart: to('waiting', 'endAttempt'),
  close: to('closed'),
  complete: to('completed', 'endAttempt'),
  fail: to('failed', 'endAttempt', 'keepMessage', 'report'),
  cancel: to('cancelled', 'endAttempt', 'keepMessage', 'report', 'withdrawMessage'),
}

export const LIFE_CYCLE: Readonly<Record<JobStage, Transitions>> = {
  unknown: { block: to('blocked'), enqueue: to('waiting'), start: to('waiting') },
  blocked: {
    enqueue: to('waiting'),
    failDependency: to('failed', 'keepMessage', 'report'),
    cancel: to('cancelled', 'keepMessage', 'report'),
    remove: to('removed'),
  },
  waiting: {
    enqueue: to('waiting'),
    hold: to('suspended'),
    deliver: to('running', 'beginAttempt'),
    cancel: to('cancelled', 'keepMessage', 'report', 'withdrawMessage'),
    expire: to('expired', 'keepMessage', 'report'),
    remove: to('removed'),
  },
  running: IN_FLIGHT,
  closed: IN_FLIGHT,
  suspended: {
    wake: to('waiting'),
    cancel: to('cancelled', 'keepMessage', 'report'),
    remove: to('removed'),
  },
  completed: { start: to('waiting') },
  failed: {
    enqueue: to('waiting'),
    retry: to('blocked', 'dropDeadLetter'),
    start: to('waiting', 'dropDeadLetter'),
  },
  cancelled: { retry: to('blocked'), start: to('waiting') },
  expired: { enqueue: to('waiting'), retry: to('blocked'), start: to('waiting') },
  removed: { enqueue: to('waiting'), start: to('waiting') },
}

/**
 * A `sender` is an application or an operator. As a `senderForRetry`, it wants a failed run to keep
 * the signal for its retry. The `node` sends the outcomes of a run's jobs, its cancellation and its
 * lenders. PostgreSQL also has `transaction`, for a signal that it has accepted before and
 * therefore always stores.
 */
export type SignalOrigin = 'sender' | 'senderForRetry' | 'node'

/** `ending` means that the run takes no signal, but its id is not free yet. */
export type SignalOutcome = 'stored' | 'repeated' | 'ending' | 'refused' | 'full'

const FROM_ALL = { sender: 'stored', senderForRetry: 'stored', node: 'stored' } as const
/** A retry of the run will need the outcomes of its jobs. */
const FROM_NODE = { sender: 'refused', senderForRetry: 'refused', node: 'stored' } as const
const FOR_RETRY = { ...FROM_NODE, senderForRetry: 'stored' } as const
const FROM_NONE = { sender: 'refused', senderForRetry: 'refused', node: 'refused' } as const

/** What becomes of a signal that is neither a repeat nor one too many. */
export const SIGNAL_OUTCOMES: Readonly<Record<JobStage, Record<SignalOrigin, SignalOutcome>>> = {
  unknown: FROM_NONE,
  blocked: FROM_ALL,
  waiting: FROM_ALL,
  running: FROM_ALL,
  closed: { sender: 'ending', senderForRetry: 'ending', node: 'stored' },
  suspended: FROM_ALL,
  completed: FROM_NONE,
  failed: FOR_RETRY,
  cancelled: FROM_NODE,
  expired: FOR_RETRY,
  removed: FROM_NONE,
}

/**
 * A run that has all the signals that it may have must still learn of its jobs and be cancelled.
 */
export const SIGNALS_MAX: Readonly<Record<SignalOrigin, number>> = {
  sender: JOB_STEPS_MAX,
  senderForRetry: JOB_STEPS_MAX,
  node: 10 * JOB_STEPS_MAX,
}
