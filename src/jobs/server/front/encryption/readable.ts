/**
 * Lists what may stay readable in the storage. Everything else is encrypted, including a part, a
 * header or a member that this release does not know. The types are exhaustive, so a new part,
 * member or method of an engine does not compile until it is listed here or is encrypted.
 */
import { JOB_PARTS } from '../../../storage/index.ts'
import { JOB_HEADER, type StepRecord, type StoredOrigin } from '../../../wire/index.ts'

/** What is `outlined` keeps its structure without its values. encrypted-parts.ts has the forms. */
type Exposure = 'readable' | 'outlined' | 'encrypted'

interface Exposures {
  /** `input` is only the beginning of other names. */
  readonly parts: Record<Exclude<keyof typeof JOB_PARTS, 'input'>, Exposure>
  readonly record: Record<keyof StepRecord, Exposure>
  readonly origin: Record<keyof StoredOrigin, Exposure>
}

const EXPOSURES: Exposures = {
  parts: {
    attempt: 'outlined',
    children: 'readable',
    parent: 'readable',
    descendant: 'readable',
    replaced: 'readable',
    followsKept: 'readable',
    scheduled: 'readable',
    tag: 'readable',
    hold: 'readable',
    announcedHold: 'readable',
    merged: 'readable',
    encryptedOnly: 'readable',
    message: 'outlined',
    dependency: 'encrypted',
    error: 'outlined',
    inheritedError: 'encrypted',
    wait: 'readable',
    ticket: 'readable',
    loans: 'readable',
    deadline: 'readable',
    checkpoint: 'encrypted',
    delivery: 'readable',
    postponements: 'readable',
    step: 'outlined',
    signal: 'outlined',
    signalKey: 'readable',
    answer: 'encrypted',
    signalCount: 'readable',
    outputChunks: 'encrypted',
    // Marks hold no value. But every reader begins with them, so a node without the key cannot
    // serve the live chunks either.
    outputMark: 'encrypted',
  },
  record: {
    name: 'readable',
    kind: 'readable',
    state: 'readable',
    started_at: 'readable',
    at: 'readable',
    after: 'readable',
    attempt: 'readable',
    nested_ms: 'readable',
    attributes: 'encrypted',
    first_release: 'readable',
    result: 'outlined',
    output: 'readable',
    error: 'outlined',
    wake_at: 'readable',
    signal: 'readable',
    may_have_lost: 'readable',
    has_lost: 'readable',
    heard: 'readable',
    returned_signal: 'readable',
    job: 'readable',
    user: 'readable',
    relay: 'readable',
    is_submitted: 'readable',
    lent: 'readable',
    reopened_for: 'readable',
    before: 'readable',
    generation: 'readable',
    retry: 'readable',
    followed_by: 'readable',
    is_cancelled: 'readable',
    is_tied: 'readable',
    is_resumed: 'readable',
    is_inserted: 'readable',
    is_begun: 'readable',
    unasked: 'readable',
    work: 'readable',
    asks: 'readable',
    inside: 'readable',
    assumed_inside: 'readable',
    branches: 'readable',
    signal_names: 'readable',
    postponed: 'readable',
    lacks_queue: 'readable',
    refusals: 'readable',
    limit: 'readable',
    answer: 'readable',
    answered: 'readable',
    request: 'readable',
    has_checkpoint: 'readable',
    note: 'readable',
    release: 'readable',
    input: 'encrypted',
    origin: 'outlined',
  },
  origin: {
    input: 'encrypted',
    schedule: 'readable',
    due_at: 'readable',
    priority: 'readable',
    fork_of: 'readable',
    replacement: 'readable',
  },
}

const PARTS = Object.entries(EXPOSURES.parts).map(([part, exposure]) => ({
  prefix: JOB_PARTS[part as keyof typeof JOB_PARTS],
  exposure,
}))

/** The prefixes of the known parts that are encrypted as a whole. */
export const ENCRYPTED_PARTS: readonly string[] = PARTS.flatMap(({ exposure, prefix }) =>
  exposure === 'encrypted' ? prefix : [],
)

/** The collectors of events keep their counts and times in `tally/`. */
const READABLE_PARTS: readonly string[] = [
  ...PARTS.flatMap(({ exposure, prefix }) => (exposure === 'readable' ? prefix : [])),
  'tally/',
  // The jobs of a match keep only keys, ids of runs and the names of effects here.
  'match/',
]

const READABLE_HEADERS: ReadonlySet<string> = new Set([
  'due_at',
  'schedule',
  'traceparent',
  'x-mpreg-ancestor-event',
  'x-mpreg-event',
  'x-mpreg-event-flow',
  'x-mpreg-event-order',
  'x-mpreg-event-run',
  'x-mpreg-job-relay',
  'x-mpreg-job-retry',
  'x-mpreg-job-waiter',
  'x-mpreg-run-ancestors',
  'x-mpreg-run-first-id',
  'x-mpreg-run-fork',
  'x-mpreg-run-instance',
  'x-mpreg-run-lane',
  'x-mpreg-run-lent',
  'x-mpreg-run-nested',
  'x-mpreg-run-replaces',
  'x-mpreg-run-timeout',
  'x-mpreg-scheduled',
  'x-mpreg-starter',
  'x-mpreg-tags',
])

/**
 * The members of an engine that need no wrapper. Most take and return no value. Sends are encrypted
 * before `intake`, `shared` and `add`, and deliveries are decrypted after `take`. `erasure`,
 * `moves` and `rewrite` handle ciphertexts as they are.
 */
export interface Unwrapped {
  readonly engine:
    | 'close'
    | 'countDeadByError'
    | 'counts'
    | 'deadByError'
    | 'dispatch'
    | 'dispatches'
    | 'erasure'
    | 'hasPast'
    | 'heldByKey'
    | 'heldMessages'
    | 'intake'
    | 'isDurable'
    | 'moves'
    | 'oldestWaitingAt'
    | 'oldestDeadLetterAt'
    | 'openGroups'
    | 'purge'
    | 'together'
    | 'reconfigure'
    | 'redrive'
    | 'shared'
    | 'storePaused'
    | 'subscribed'
    | 'subscriberGone'
    | 'take'
    | 'unfinished'
  readonly operations:
    | 'heldBy'
    | 'isRedriving'
    | 'orderOf'
    | 'redrive'
    | 'removeLetters'
    | 'removeWaiting'
    | 'retriesOf'
    | 'settle'
    | 'settleLetters'
    | 'taggedLetters'
    | 'unsettled'
  readonly jobs:
    | 'failedParents'
    | 'followBlocked'
    | 'followFailedParents'
    | 'followOverdue'
    | 'isNew'
    | 'leaseFailure'
    | 'noteRead'
    | 'partSizes'
    | 'recorded'
    | 'released'
    | 'removeParts'
    | 'runningIds'
    | 'settleFailure'
    | 'slots'
    | 'summary'
  readonly steps: 'dropRelay' | 'rewrite'
  readonly signals: 'followEnded' | 'outbox'
}

export function isReadablePart(name: string): boolean {
  return READABLE_PARTS.some((prefix) =>
    prefix.endsWith('/') ? name.startsWith(prefix) : name === prefix,
  )
}

/** The header of a job has the results of its dependencies, if there are any. */
export function isReadableHeader(name: string, value: string): boolean {
  return name === JOB_HEADER ? value === '[]' : READABLE_HEADERS.has(name)
}

/** It keeps the order of the members, on which `INTERRUPTED_NOTE` relies. */
export function readableMembers(kind: 'origin' | 'record', given: object): object {
  const exposures: Readonly<Record<string, Exposure>> = EXPOSURES[kind]
  return Object.fromEntries(
    Object.entries(given).filter(([name]) => exposures[name] === 'readable'),
  )
}
