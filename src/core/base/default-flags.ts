/**
 * The behaviours that the setting `defaults` turns on. A better default that would break a working
 * program gets a flag here. A node or a client resolves its flags once, and other code asks for a
 * flag, never for a release. docs/reference/defaults.md is generated from this table.
 */

/** The values of the setting `defaults`, oldest first. Each includes the flags of earlier ones. */
export const DEFAULTS_RELEASES = ['0.6', '0.7', '0.8'] as const

export type DefaultsRelease = (typeof DEFAULTS_RELEASES)[number]

/** The texts are Markdown, with links that are relative to the reference. */
interface DefaultFlag {
  /** The first value of `defaults` that turns the flag on. It never changes. */
  readonly since: DefaultsRelease
  readonly subject: string
  readonly on: string
  readonly off: string
  /** The option of `workflow()` that overrides the flag. */
  readonly option?: string
}

/** @internal Only the generator of the reference reads the texts. */
export const DEFAULT_FLAGS = {
  unwindsRuns: {
    since: '0.6',
    subject: 'Cancelling a run, and open work when its function ends',
    on: 'Its work is aborted, its jobs and children are cancelled, and its [cleanup](../build/workflow-cancellation.md) runs. Its last chunks of output are kept. When the function ends, its open steps are aborted and its jobs are cancelled.',
    off: 'It ends at once, and the `signal` of its running steps aborts. No `catch` or `finally` block runs, no job or child is reached, and chunks that were not stored yet are taken back. When the function ends, its open steps and jobs go on.',
    option: '`cancellation`',
  },
  hasExactStepTypes: {
    since: '0.6',
    subject: "The type of a step's result",
    on: 'That of the stored value, such as `string` for a `Date`.',
    off: 'That of the returned value.',
    option: '`exactTypes`',
  },
  sharesRunsFairly: {
    since: '0.6',
    subject: 'A `fairKey` for a run',
    on: 'The keys take turns.',
    off: 'It is refused, unless the queue has a limit per key.',
    option: '`queue: { fairShare }`',
  },
  refusesToCancelUnknownRuns: {
    since: '0.6',
    subject: '`cancel` for a run that does not exist',
    on: 'It rejects with `JobNotFoundError`.',
    off: 'It resolves with `false`.',
  },
  namesMissingWorkflows: {
    since: '0.6',
    subject: '`signal`, `cancel`, `retry` and `unschedule` for a workflow that does not exist',
    on: 'They reject with `WorkflowNotFoundError`.',
    off: 'They report the missing queue.',
  },
  refusesUndeclaredSignals: {
    since: '0.6',
    subject: 'A signal that the contract does not list',
    on: '`signal` rejects with `InvalidOptionError`. A new `waitFor` fails the run, which you can retry after the correction.',
    off: 'It is sent unchecked, with a warning, and a run may wait for it.',
  },
  refusesSignalsToFailedRuns: {
    since: '0.6',
    subject: '`signal` for a run that has failed or expired',
    on: 'It resolves with `false`, and stores nothing. Retry the run first.',
    off: 'It resolves with `true`, and a retry of the run gets the signal.',
  },
  waitsForRetryAfter: {
    since: '0.6',
    subject: 'An error with [`Retry-After`](jobs.md#retry-after)',
    on: 'With the status 429, 503 or 529, the step or job waits for that time, and uses no retry. The limit of such a step pauses.',
    off: 'It uses a retry like any other error. Only a limit pauses, and only for the status 429.',
  },
  keepsNumericCodes: {
    since: '0.6',
    subject: 'A numeric `code` in the `cause` of a failed step or job',
    on: 'It stays a number.',
    off: '`code` is undefined, and the number is in `numericCode`.',
  },
  loadsRoutingOnDemand: {
    since: '0.6',
    subject: 'The routing between clusters, on a node that accepts no other cluster',
    on: 'It is loaded on first use, and the graph monitor of `/topology/analysis` takes its samples from then on.',
    off: 'It is loaded at the start.',
  },
  treatsLoginErrorsAsOutages: {
    since: '0.6',
    subject: 'An [unrecognised error](users.md#when-a-hook-fails) from `authenticate` or `grant`',
    on: 'The login could not be checked (503).',
    off: 'The login is refused (401).',
  },
  cancelsReturnedRuns: {
    since: '0.7',
    subject: 'A cancellation or a deadline that a function misses, because it is returning',
    on: 'The function is replayed, its last step rejects, and the run is cancelled.',
    off: 'A run that unwinds completes, even if `cancel` has resolved with `true`.',
  },
  mergesQueuesOnRequest: {
    since: '0.7',
    subject: 'A [second queue of one name](queues.md#two-queues-of-the-same-name)',
    on: 'It is set aside until an operator merges or discards it.',
    off: 'The two are merged at once.',
  },
  notifiesOncePerProblem: {
    since: '0.7',
    subject: 'Several alerts about [one problem](alerts.md#one-notification-for-one-problem)',
    on: 'The first is sent, and then only a more severe one.',
    off: 'Each is sent.',
  },
  waitsForDatabase: {
    since: '0.7',
    subject: 'A node that starts while PostgreSQL is down',
    on: '`start` logs a warning, and tries again every two seconds until it succeeds or the node is stopped. A wrong password, database, host name or certificate still fails at once.',
    off: '`start` rejects with `StorageError`.',
  },
  loadsMonitoringLate: {
    since: '0.7',
    subject: 'The diagnosis and the alerts of a node',
    on: 'They are loaded a second after the start, or for the first monitoring request or link to another node. The port is open, and work is measured, from the start. A node with storage does this only once after each clean stop of itself or of a replica with the same release and settings.',
    off: '`start` loads them.',
  },
  checksOutputOffsets: {
    since: '0.7',
    subject: 'The [offsets](jobs.md#output) that a node gives to a new reader of output',
    on: 'They have a checksum of 29 bits. A node of 0.6.0 answers them with a rewind to 0.',
    off: 'They have one of 11 bits, so about one stale offset in 2,000 is not recognised.',
  },
  readsFurtherWaitForms: {
    since: '0.7',
    subject:
      'An error of a job or a step that names its wait [in another form](jobs.md#retry-after)',
    on: "A member `retryAfter`, Google's `retryDelay` and the header of a 403 count like `Retry-After` in a 429.",
    off: 'They are ignored.',
  },
  hidesRetriesOfAnswers: {
    since: '0.7',
    subject: 'A model call of a [chat](ai-sdk.md#callbacks-and-time-limits) that fails',
    on: 'The answer keeps its options, and its callbacks hear of the failure only if no retry follows.',
    off: '`onError` is called for the error of each attempt, and no `onEnd` follows it. If the run is suspended until its retry, the options are closed, and the function `answer` is called again.',
  },
  abortsMovedAnswers: {
    since: '0.7',
    subject:
      'An [answer of a chat](ai-sdk.md#close-what-an-answer-opens) without `onClose` that has moved to another replica',
    on: 'The options that it has left behind get `onAbort`, so that they can close their resources.',
    off: 'They get no further callback.',
  },
  expectsSiblingsToOverlap: {
    since: '0.7',
    subject: 'Siblings that [overlap in one slot](workflows.md#strict-turns)',
    on: 'Nothing is logged.',
    off: 'The node of their queue warns once.',
    option: '`queue: { strictTurns }`',
  },
  passesSlowKeyLookups: {
    since: '0.8',
    subject: 'Work whose encryption key is [being looked up](encryption.md#a-key-service)',
    on: 'Sends and deliveries with other keys pass it, unless they have the same order key. Lists and polls go on without it.',
    off: 'The later work of its queue waits for up to five seconds.',
  },
  leavesForeignEvents: {
    since: '0.8',
    subject:
      'An event whose key is [not in the keyring](encryption.md#a-missing-or-wrong-key) of a process',
    on: 'For 75 seconds, the process leaves it ready for those that have the key.',
    off: 'The process takes it, and gives it back with a delay of 1 to 30 seconds.',
  },
  choosesEventKeysByWorkflow: {
    since: '0.8',
    subject: 'The `queue` that [`keyFor`](encryption.md#which-key-a-value-gets) gets for an event',
    on: 'That of the workflow for which the event is stored.',
    off: '`mpreg.events`.',
  },
  rekeysContinuedRuns: {
    since: '0.8',
    subject:
      'The encryption key of a run that [continues as a new one](encryption.md#retire-a-key)',
    on: 'The run moves to the key that a new run would get.',
    off: 'The run keeps its key, or stays unencrypted.',
  },
  ordersDebounces: {
    since: '0.8',
    subject: 'Events of one key that are [debounced separately](events.md#debounces-and-batches)',
    on: 'A debounce that is due first ends those with older events, so the last run has the latest event.',
    off: 'Each ends at its own time. A process warns if it starts their runs in the wrong order.',
  },
  ordersMergedKeys: {
    since: '0.8',
    subject:
      'A message with an `orderKey` that is running or waits for a retry while its queue is [merged](queues.md#how-queues-of-the-same-name-are-merged)',
    on: 'The later messages of its key stay behind it. Its retry is not delayed any further.',
    off: 'They can pass it, and its node logs a warning. Events keep their order.',
  },
  defersBulkEvents: {
    since: '0.8',
    subject: 'A [flood of events](events.md#a-flood-of-events), such as an import',
    on: 'Other workflows and tenants pass it, and the last tenth of `mpreg.events` is reserved for occasional events.',
    off: 'Later events wait behind it, and are refused if it fills `mpreg.events`.',
  },
  awaitsWorkersOnce: {
    since: '0.8',
    subject: 'An [erasure](erasure.md) of many runs of a workflow that has no worker',
    on: 'It waits for `cleanupMs` once.',
    off: 'It waits for `cleanupMs` for each 1,000 runs.',
  },
  shedsRefusedEvents: {
    since: '0.8',
    subject:
      'An event for a [full or unreachable workflow](events.md#a-workflow-that-takes-no-events), while `mpreg.events` is half full',
    on: 'Its job fails at once, and can be retried. The other workflows go on getting events.',
    off: 'Its job waits, and a warning is logged. When `mpreg.events` is full, all events are refused.',
  },
  refusesMixedKeys: {
    since: '0.8',
    subject: 'Triggers with [different names in `key`](events.md#two-names-for-one-key)',
    on: '`workflow` throws `InvalidOptionError`, unless `sameAs` says that they name the same thing.',
    off: 'Their values are compared. The worker warns if a starting event has both fields with different values.',
  },
  triggersOnParsedEvents: {
    since: '0.8',
    subject: 'An event whose [schema changes a field](events.md#fields-and-schemas)',
    on: 'Triggers see the value that the schema returns. The flag of the sender decides.',
    off: 'Triggers see the value as it was sent. A sender warns if that affects one of its own workflows.',
  },
  describesRequests: {
    since: '0.8',
    subject: 'A query or another request in a [kept trace](measurements.md#requests-in-a-trace)',
    on: 'It has its verb and tables, its Redis command or its HTTP method, the kind of its answer, the phases of its connection and, if it was slow or failed, its calling line. Child processes, garbage collection and each statement of a database are measured too.',
    off: 'It has only its host and port.',
  },
  readsSpans: {
    since: '0.8',
    subject:
      'The [spans of your instrumentations](open-telemetry.md), and errors in an answer with the status 200',
    on: 'Slow and failed spans appear in kept traces. A GraphQL operation is a route of its own. An error of GraphQL, JSON-RPC or tRPC counts as a failure.',
    off: 'Only client spans are read. A route is judged by its status alone.',
  },
  reportsRareFailures: {
    since: '0.8',
    subject: '[Rare work](measurements.md#rare-work) that always fails',
    on: 'It is reported by its third failure in a row. For a route, a function or a workflow, that problem is critical.',
    off: 'The detectors need eight failures.',
  },
  keepsTraceIds: {
    since: '0.8',
    subject: 'The [trace id](tracing.md#one-id) of nested work',
    on: 'A message, job, run or event gets that of its sender, in the headers `traceparent` and `tracestate`. A function or handler always keeps its id after an `await`.',
    off: 'Without OpenTelemetry, each of them has its own id, and its trace is linked to that of its sender. A function that rarely starts other work may lose its id after an `await`.',
  },
  boundsTraces: {
    since: '0.8',
    subject: 'The trace of [endless work](tracing.md#endless-work)',
    on: 'A run that continues as a new one begins a new, linked trace. So does a chain of messages, jobs, runs or events after 20 of them.',
    off: 'All of it stays in the trace that has started it.',
  },
  boundsEvents: {
    since: '0.8',
    subject:
      "The timelines of requests and the dashboard's events in a node's [memory](deployment.md#memory)",
    on: "Their size is limited. A consumer's successful polls are counted, but have no timeline unless they were forwarded.",
    off: 'Only their number is limited, and polls take their share of it.',
  },
  boundsMemory: {
    since: '0.8',
    subject:
      "The detectors' series, the sampled cases, the list of calls, the traces of problems and the waiting gossip in a node's [memory](deployment.md#memory)",
    on: 'Their size is limited, so a node keeps fewer of them if they are large.',
    off: 'Only their number is limited.',
  },
  printsTraceIds: {
    since: '0.8',
    subject: 'The member `traceId` of an error',
    on: 'It is enumerable, so `console.error` and loggers print it.',
    off: 'It can be read, but is not enumerable.',
  },
  storesEvidence: {
    since: '0.8',
    subject:
      'The [kept traces and log lines](evidence.md) of a node with SQLite or PostgreSQL, and the kept traces of a serverless worker',
    on: 'They are stored, so they can be read after the node has stopped or crashed.',
    off: 'They end with the process.',
    option: '`storeEvidence`',
  },
  leavesLateRejections: {
    since: '0.8',
    subject:
      'An unhandled rejection in a callback that has [outlived its step or run](patches.md#contexts)',
    on: 'It takes its usual way: to your listener, or else it ends the process.',
    off: 'After the run, it goes to your listener and to `onError`, or else to the log. It never ends the process.',
  },
  isolatesWork: {
    since: '0.8',
    subject:
      'The [async context](patches.md#contexts) of handlers, runs and subscribers, and of the statements on a lent `pool`',
    on: 'It is empty, even if a request has started the node or the consumer.',
    off: "It is that of the code that has started the consumer, the client or the node. A node's subscriber has that of a publisher in its process. A statement has that of its request, so Sentry makes a span for it.",
  },
  describesRunsToUsers: {
    since: '0.8',
    subject: 'The tags and the event key of a run that a [user follows](users.md#lists-of-runs)',
    on: "`canFollow` gets `tags` and `eventKey`, and the rows of a user's list have `eventKey`.",
    off: 'They have neither.',
  },
  keepsFailedRuns: {
    since: '0.8',
    subject: 'An event or a `startOrSignal` for a [run that has failed](failed-runs.md)',
    on: 'The run keeps the events of `receives` and `cancelOn` for its retry, and stays as long as its dead letter. If a new run takes its id, it is kept under another.',
    off: 'It misses those events, and a new run with its id deletes it. The node logs a warning.',
    option: '`queue: { keepFailedRuns }`',
  },
  tracksDeployments: {
    since: '0.8',
    subject: 'The [deployments](serverless.md#deployments) of a worker without a node',
    on: "The triggers of the current deployment count, and a replaced one takes no work. Neither does a preview on production's database.",
    off: 'Any instance takes work, and its triggers replace those of a deployment that has been idle for a minute. It logs a warning, and the doctor reports it.',
  },
  judgesWorkerHistory: {
    since: '0.8',
    subject:
      'The [measurements of serverless workers](serverless.md#problems), on a node with their database',
    on: 'Its detectors judge them, so their failing or slow work is a problem and raises alerts.',
    off: 'It only shows them. It still reports a scheduler that has stopped, and calls that are killed.',
  },
  alertsWithoutNode: {
    since: '0.8',
    subject:
      'The setting `alerting` of a [serverless application](serverless.md#alerts) in Next.js',
    on: "The scheduler's requests send alerts to its channels.",
    off: 'It has no effect, and a warning says so.',
  },
  disconnectsBeforeFreezes: {
    since: '0.8',
    subject:
      "The [connection](serverless.md#connections) of a worker's client on a serverless host",
    on: 'It is closed before the host freezes the instance.',
    off: 'It stays open until the server closes it, which a pooler may never do.',
  },
} as const satisfies Readonly<Record<string, DefaultFlag>>

export type DefaultFlags = Readonly<Record<keyof typeof DEFAULT_FLAGS, boolean>>

/** Returns the flags of a program, which are all on. */
export function defaultFlagsOf(_defaults: DefaultsRelease | null | undefined): DefaultFlags {
  const flags = Object.keys(DEFAULT_FLAGS).map((name) => [name, true])
  return Object.fromEntries(flags) as DefaultFlags
}
