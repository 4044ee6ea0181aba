/** `mpreg queue` operates on the queues of a fabric by calling the queue functions of its nodes. */
import { randomUUID } from 'node:crypto'
import { type Command, Option } from 'commander'
import {
  type Client,
  ConnectionLostError,
  RequestTimeoutError,
  RpcError,
} from '../../client-node.ts'
import {
  backOff,
  createRealEnv,
  isTransientError,
  memberAt,
  silentLog,
} from '../../core/base/index.ts'
import { readQueueRefusal } from '../../core/wire/index.ts'
import {
  QUEUE_OPERATIONS,
  type QueueKwargs,
  type QueueOperationName,
  type QueueOutput,
  type QueueSendResult,
} from '../../jobs/wire/index.ts'
import {
  type ConnectionFlags,
  collectPair,
  connecting,
  LASTING,
  pairs,
  timeoutOption,
  value,
  withClient,
} from './client.ts'
import { collectNames, numberParser, positiveInteger } from './options/option-values.ts'
import { type TagsFlag, tagsOption } from './options/tags-option.ts'
import { type FormatFlags, formatOption, printBody, printShort } from './output/body-output.ts'
import { indentJson } from './output/json-output.ts'
import { listAt, objectAt, textAt } from './output/json-value.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { queueTable } from './output/queue-table.ts'
import { zonedTime } from './output/table.ts'
import { blockedJobs, declareJobs } from './queue-jobs.ts'
import { confirmed } from './terminal/confirm.ts'

type ListedFlags = ConnectionFlags & FormatFlags

interface ClusterFlags extends ConnectionFlags {
  readonly targetCluster?: string
}

interface CreateFlags extends ClusterFlags {
  readonly force?: boolean
  readonly option?: readonly string[]
}

interface SendFlags extends ClusterFlags {
  readonly topic?: string
  readonly guarantee?: string
  readonly option?: readonly string[]
  readonly clusters?: readonly string[]
  readonly allClusters?: true
  readonly quorum?: number
  readonly weight?: readonly string[]
  readonly id?: string
  readonly timeout: number
}

interface ReceiveFlags extends ConnectionFlags {
  readonly max: number
  readonly wait: number
  readonly subscriber: string
  readonly ack: boolean
}

interface ScheduleFlags extends ClusterFlags {
  readonly timeZone: string
  readonly topic?: string
  readonly option?: readonly string[]
}

/** The fields that `queue info` shows without `--all`. */
const INFO_FIELDS = [
  'name',
  'paused',
  'config.queue_type',
  'config.max_size',
  'config.max_retries',
  'subscriptions',
  'statistics.current_queue_size',
  'statistics.current_in_flight_count',
  'statistics.dead_letters',
  'statistics.messages_sent',
  'statistics.messages_acknowledged',
  'statistics.messages_failed',
]
/** The time allowed for a reply, on top of any long-poll wait. */
const REPLY_TIMEOUT_MS = 15_000
const WAIT_SECONDS_MAX = 20
const waitSeconds = numberParser(
  `a number of seconds from 0 to ${WAIT_SECONDS_MAX}`,
  (number) => number >= 0 && number <= WAIT_SECONDS_MAX,
)
const share = numberParser('a number above 0 and up to 1', (number) => number > 0 && number <= 1)
/** The timeout for changes to a whole queue, which may have to remove a million messages. */
const BULK_CHANGE_TIMEOUT_MS = 120_000

const REMOVED = {
  queue_discard: 'The contents of the set-aside copies of',
  queue_delete: 'The options and all contents of',
  queue_purge: 'The waiting messages and jobs of',
}
type Removal = keyof typeof REMOVED

export function declareQueueCommands(queue: Command): void {
  declareQueues(queue)
  declareSend(queue)
  declareReceive(queue)
  declareMessageList(queue, 'queue_peek', 'messages')
  declareJobs(queue)
  declareChanges(queue)
  declareSchedules(queue)
  declareMessageList(queue, 'queue_dead_letters', 'dead_letters')
  commandOf(queue, 'queue_redrive')
    .option('--message <id>', 'redrive only this message')
    .action((name: string, flags: ClusterFlags & { readonly message?: string }) => {
      const { message } = flags
      const kwargs = { queue_name: name, message_id: message ?? null, ...clusterOf(flags) }
      return request(flags, 'queue_redrive', kwargs, ({ redriven }) =>
        message === undefined || redriven > 0
          ? undefined
          : `Queue ${name} has no dead letter ${message}, or no room for it.`,
      )
    })
}

function declareQueues(queue: Command): void {
  connecting(queue.command('list'))
    .description(QUEUE_OPERATIONS.queue_list.summary)
    .argument('[pattern]', 'list only matching names; * and # are wildcards')
    .addOption(formatOption('table'))
    .action((pattern: string | undefined, { format = 'table', ...flags }: ListedFlags) =>
      withClient(flags, async (client) => {
        const text = await ask(client, 'queue_list', { pattern: pattern ?? null })
        if (format !== 'table') return printBody(`{"queues":${text}}`, format)
        printBody(await queueTable(client, text, pattern), format)
      }),
    )

  commandOf(queue, 'queue_declare')
    .addOption(queueOption())
    .action((name: string, flags: CreateFlags) => {
      const kwargs = { queue_name: name, config: pairs(flags.option) ?? null, ...clusterOf(flags) }
      return request(flags, 'queue_declare', kwargs, ({ reason, status }) =>
        status === 'deferred' ? `Not applied yet, but the node keeps trying: ${reason}` : undefined,
      )
    })

  commandOf(queue, 'queue_update')
    .addOption(queueOption().makeOptionMandatory())
    .action((name: string, flags: CreateFlags) => {
      const kwargs = { queue_name: name, config: pairs(flags.option) ?? {}, ...clusterOf(flags) }
      return request(flags, 'queue_update', kwargs)
    })

  commandOf(queue, 'queue_create')
    .addOption(queueOption())
    .option('--force', 'even if an unreachable node has a queue of that name')
    .action((name: string, flags: CreateFlags) => {
      const kwargs = {
        queue_name: name,
        config: pairs(flags.option) ?? null,
        ...clusterOf(flags),
        force: flags.force,
      }
      return request(flags, 'queue_create', kwargs, (answer) => answer.error_message ?? undefined)
    })

  commandOf(queue, 'queue_info')
    .option('--all', 'also show the whole configuration and every counter')
    .addOption(formatOption('table'))
    .action(
      (
        name: string,
        { all = false, format = 'table', ...flags }: ListedFlags & { readonly all?: boolean },
      ) =>
        withClient(flags, async (client) => {
          const text = await ask(client, 'queue_info', { queue_name: name })
          printShort(text, format, INFO_FIELDS, all)
          if (format === 'table' && !all) printLists(JSON.parse(text))
        }),
    )
}

function declareSend(queue: Command): void {
  onQueue(queue, 'send', 'Send a message. The payload is JSON, or else plain text.')
    .argument('<payload>', 'what to send')
    .option('--topic <topic>', 'topic of the message; default: the name of the queue')
    .option('--guarantee <guarantee>', 'fire_and_forget, at_least_once, broadcast or quorum')
    .option(
      '--option <name=value>',
      'option of the message, such as priority=5, delay_seconds=10 or replace_key=cart-7; repeatable',
      collectPair,
    )
    .option('--target-cluster <id>', 'cluster of the queue; default: the nearest one that has it')
    .option(
      '--clusters <ids>',
      'send to the queue of that name in each of these clusters, separated by commas',
      collectNames,
    )
    .option('--all-clusters', 'send to the queue of that name in every cluster that has it')
    .option(
      '--quorum <share>',
      'send only if clusters with this share of the weight agree, such as 0.67; needs --clusters',
      share,
    )
    .option(
      '--weight <cluster=number>',
      'weight of the vote of a cluster, 1 by default; repeatable',
      collectPair,
    )
    .option(
      '--id <id>',
      'id of the message; sent again under the same id, it is enqueued once; default: a new id',
    )
    .addOption(timeoutOption())
    .action((name: string, payload: string, flags: SendFlags) =>
      withClient(flags, (client) => send(client, name, payload, flags)),
    )
}

function declareReceive(queue: Command): void {
  onQueue(queue, 'receive', 'Print messages, and acknowledge the printed ones.')
    .option('--max <n>', 'largest number of messages', positiveInteger, 1)
    .option(
      '--wait <seconds>',
      `how long to wait for the first, at most ${WAIT_SECONDS_MAX}`,
      waitSeconds,
      0,
    )
    .option('--subscriber <id>', 'name of the consumer', 'cli')
    .option(
      '--no-ack',
      'do not acknowledge: the queue delivers the messages again after their visibility timeout',
    )
    .action((name: string, { ack, max, subscriber, wait, ...flags }: ReceiveFlags) => {
      const kwargs = {
        queue_name: name,
        max_messages: max,
        wait_seconds: wait,
        subscriber_id: subscriber,
      }
      const receiveAll = async (client: Client): Promise<void> => {
        const text = await receive(client, kwargs)
        await writeStdout(`${indentJson(text)}\n`)
        if (ack) await acknowledge(client, name, subscriber, JSON.parse(text) as Received[])
      }
      return withClient(flags, receiveAll, LASTING)
    })
}

/**
 * Declares a command that lists messages of a queue. The node returns a bare array, which is
 * printed under the key `member`.
 */
function declareMessageList(
  queue: Command,
  fun: 'queue_dead_letters' | 'queue_peek',
  member: string,
): void {
  const { limit: limited } = QUEUE_OPERATIONS[fun].input
  commandOf(queue, fun)
    .option('--limit <n>', 'largest number of messages', positiveInteger, limited.default)
    .addOption(tagsOption())
    .addOption(formatOption('json'))
    .action(
      (
        queueName: string,
        {
          format = 'json',
          limit,
          tags,
          ...flags
        }: ListedFlags & TagsFlag & { readonly limit: number },
      ) =>
        withClient(flags, async (client) => {
          const text = await ask(client, fun, {
            queue_name: queueName,
            limit,
            ...(tags && { tags }),
          })
          printBody(`{"${member}":${text}}`, format)
        }),
    )
}

/** Declares the commands that change a whole queue. They can take a long time. */
function declareChanges(queue: Command): void {
  const plain = ['queue_pause', 'queue_resume', 'queue_merge'] as const
  const change = (name: string, fun: (typeof plain)[number] | Removal, flags: ClusterFlags) =>
    request(
      flags,
      fun,
      { queue_name: name, ...clusterOf(flags) },
      undefined,
      BULK_CHANGE_TIMEOUT_MS,
    )

  for (const fun of plain)
    commandOf(queue, fun).action((name: string, flags: ClusterFlags) => change(name, fun, flags))

  for (const fun of Object.keys(REMOVED) as Removal[])
    commandOf(queue, fun)
      .option('--yes', 'do not ask for confirmation')
      .action(async (name: string, flags: ClusterFlags & { readonly yes?: boolean }) => {
        if (flags.yes !== true) await confirmRemoval(fun, name, flags)
        await change(name, fun, flags)
      })
}

/** Without a terminal, a purge needs `--yes`, and the other removals go ahead. */
async function confirmRemoval(fun: Removal, name: string, flags: ClusterFlags): Promise<void> {
  if (fun !== 'queue_purge' && !(process.stdin.isTTY && process.stdout.isTTY)) return
  await withClient(flags, async (client) => {
    const kwargs = { queue_name: name, of_deletion: fun === 'queue_delete', ...clusterOf(flags) }
    const uncounted = `${REMOVED[fun]} ${name} are deleted, including open runs and pending events`
    // A queue that cannot be counted, as with a failing storage, may still have to be removed.
    const summary =
      fun === 'queue_discard'
        ? uncounted
        : await ask(client, 'queue_purge_preview', kwargs).then(
            (text) => textAt(JSON.parse(text), 'summary'),
            (error: Error) => `${uncounted}. They cannot be counted (${error.message})`,
          )
    if (!process.stdin.isTTY)
      throw new UsageError(
        `Nothing was removed yet. ${summary}. This cannot be undone: confirm it with --yes.`,
      )
    if (!(await confirmed(`Nothing was removed yet. ${summary}. Continue?`)))
      throw new CommandFailure('Nothing was removed.')
  })
}

function declareSchedules(queue: Command): void {
  commandOf(queue, 'queue_schedule')
    .argument('<schedule>', 'name of the schedule')
    .argument(
      '<cron>',
      'minute, hour, day of the month, month, weekday; "0 9 * * 1-5" is 9:00 on working days',
    )
    .argument('<payload>', 'what to send, as JSON or plain text')
    .option('--time-zone <zone>', 'time zone of the schedule, such as Europe/Berlin', 'UTC')
    .option('--topic <topic>', 'topic of the message; default: the name of the queue')
    .option(
      '--option <name=value>',
      'option of the message, such as priority=5; repeatable',
      collectPair,
    )
    .action((name: string, schedule: string, cron: string, payload: string, flags: ScheduleFlags) =>
      request(flags, 'queue_schedule', {
        queue_name: name,
        schedule_name: schedule,
        cron,
        payload: value(payload),
        time_zone: flags.timeZone,
        topic: flags.topic ?? null,
        options: pairs(flags.option) ?? null,
        ...clusterOf(flags),
      }),
    )

  commandOf(queue, 'queue_unschedule')
    .argument('<schedule>', 'name of the schedule')
    .action((name: string, schedule: string, flags: ClusterFlags) => {
      const kwargs = { queue_name: name, schedule_name: schedule, ...clusterOf(flags) }
      return request(flags, 'queue_unschedule', kwargs, ({ unscheduled }) =>
        unscheduled
          ? undefined
          : `Queue ${name} has no schedule ${schedule}; mpreg queue info ${name} lists those it has.`,
      )
    })
}

/** Declares the command of an operation, with the name, description and cluster from its entry. */
function commandOf(group: Command, fun: QueueOperationName): Command {
  const { input, summary } = QUEUE_OPERATIONS[fun]
  const command = onQueue(group, fun.slice('queue_'.length).replace('_', '-'), summary)
  return 'target_cluster' in input ? command.addOption(clusterOption()) : command
}

function queueOption(): Option {
  const description = 'option of the queue, such as max_retries=5; repeatable'
  return new Option('--option <name=value>', description).argParser<readonly string[]>(collectPair)
}

function onQueue(group: Command, name: string, description: string): Command {
  return connecting(group.command(name))
    .description(description)
    .argument('<queue>', 'name of the queue')
}

function clusterOption(): Option {
  return new Option('--target-cluster <id>', 'cluster of the queue; default: that of the node')
}

function clusterOf({ targetCluster }: ClusterFlags) {
  return { target_cluster: targetCluster ?? null }
}

/** Prints the lists in a `queue_info` result as tables, such as schedules and progress. */
function printLists(info: unknown): void {
  const schedules = listAt(info, 'schedules').map((schedule) => {
    // Show the next due time in the schedule's own time zone, which is printed next to it.
    const due_at = zonedTime(memberAt(schedule, 'due_at'), textAt(schedule, 'time_zone'))
    return { ...objectAt(schedule), due_at }
  })
  const progress = listAt(info, 'progress')
  const held_by_key = listAt(memberAt(info, 'held_by_key'), 'keys')
  if (held_by_key.length > 0) printBody(JSON.stringify({ held_by_key }), 'table')
  const blocked_jobs = blockedJobs(info)
  if (blocked_jobs.length > 0) printBody(JSON.stringify({ blocked_jobs }), 'table')
  if (schedules.length > 0) printBody(JSON.stringify({ schedules }), 'table')
  if (progress.length > 0) printBody(JSON.stringify({ progress }), 'table')
}

async function send(
  client: Client,
  name: string,
  payload: string,
  flags: SendFlags,
): Promise<void> {
  const { allClusters, clusters, id = randomUUID(), quorum, targetCluster, timeout, weight } = flags
  const isForSeveral = [allClusters, clusters, quorum, weight].some((flag) => flag !== undefined)
  if (isForSeveral && targetCluster !== undefined)
    throw new UsageError('--target-cluster is for one cluster; name several with --clusters.')
  if (allClusters && clusters !== undefined)
    throw new UsageError('Choose one of --clusters and --all-clusters.')
  const kwargs = {
    queue_name: name,
    payload: value(payload),
    topic: flags.topic ?? null,
    options: pairs(flags.option) ?? null,
    message_id: id,
    delivery_guarantee: flags.guarantee,
    target_cluster: targetCluster,
    ...(isForSeveral && {
      clusters: clusters ?? null,
      quorum: quorum ?? null,
      weights: pairs(weight) ?? null,
      // The node's reply, which includes the result for each cluster, must arrive before this
      // command times out.
      timeout_seconds: Math.max(0.1, timeout > 2 ? timeout - 1 : timeout / 2),
    }),
  }
  const again = `To repeat it without a duplicate, send it again with --id ${id} within five minutes.`
  const fun = isForSeveral ? 'queue_send_clusters' : 'queue_send'
  const text = await ask(client, fun, kwargs, timeout * 1000).catch((error: Error) => {
    if (!isOutcomeUnknown(error)) throw error
    const doubt = `It is not known whether queue ${name} has message ${id}: ${error.message}`
    throw new CommandFailure([doubt, again], { cause: error })
  })
  const { error_code: code, error_message: failure } = JSON.parse(text) as QueueSendResult
  if (failure == null) return show(text)
  if (isForSeveral)
    return show(text, [
      `${failure}.`,
      `mpreg explain dispatch ${id} shows the answer of each cluster.`,
    ])
  if (readQueueRefusal(failure, code).code === 'outcome_unknown')
    return show(text, [failure, again])
  const { explainCommand } = await import('./output/explain-command.ts')
  show(text, [failure, `${explainCommand('queue', name)} shows why.`])
}

/** Returns whether an error means that the request was sent but its outcome is unknown. */
function isOutcomeUnknown(error: unknown): boolean {
  if (error instanceof RpcError) return error.rpcCode === RPC_TIMED_OUT
  return error instanceof RequestTimeoutError || error instanceof ConnectionLostError
}

const RPC_TIMED_OUT = 1004

interface Received {
  readonly message_id: string
  readonly attempt: number
}

/**
 * Writes to standard output and resolves when the write completes. If the reader has closed the
 * pipe, the process exits instead.
 */
function writeStdout(text: string): Promise<void> {
  return new Promise((resolve, reject) =>
    process.stdout.write(text, (error) => (error ? reject(error) : resolve())),
  )
}

async function acknowledge(
  client: Client,
  queue: string,
  subscriber: string,
  messages: readonly Received[],
): Promise<void> {
  const late: string[] = []
  for (const { attempt, message_id } of messages) {
    const kwargs = { queue_name: queue, message_id, subscriber_id: subscriber, attempt }
    const answer = await ask(client, 'queue_ack', kwargs)
    if (memberAt(JSON.parse(answer), 'acknowledged') !== true) late.push(message_id)
  }
  if (late.length > 0)
    throw new CommandFailure(
      `Not acknowledged in time, so the queue delivers them again: ${late.join(', ')}`,
    )
}

/**
 * Receives messages, and keeps waiting if the node restarts. A message that was in transit at that
 * moment is redelivered after its visibility timeout.
 */
async function receive(
  client: Client,
  kwargs: { readonly wait_seconds: number } & Readonly<Record<string, unknown>>,
): Promise<string> {
  const env = createRealEnv({ log: silentLog })
  const endMs = performance.now() + kwargs.wait_seconds * 1000
  for (let failures = 0; ;) {
    const leftMs = Math.max(0, endMs - performance.now())
    const wait_seconds = failures === 0 ? kwargs.wait_seconds : leftMs / 1000
    try {
      return await ask(
        client,
        'queue_receive',
        { ...kwargs, wait_seconds },
        leftMs + REPLY_TIMEOUT_MS,
      )
    } catch (error) {
      if (leftMs === 0 || !isTransientError(error, failures > 0)) throw error
      await backOff(env, ++failures)
    }
  }
}

/**
 * Calls a function on the node and prints the result.
 * @param failureIn Returns an error message if the result describes a failure.
 */
function request<Name extends QueueOperationName>(
  flags: ConnectionFlags,
  fun: Name,
  kwargs: QueueKwargs<Name>,
  failureIn: (answer: QueueOutput<Name>) => string | undefined = () => undefined,
  timeoutMs?: number,
): Promise<void> {
  return withClient(flags, async (client) => {
    const text = await ask(client, fun, kwargs, timeoutMs)
    show(text, failureIn(JSON.parse(text)))
  })
}

/** Calls a function and returns its result as raw JSON text. */
async function ask(
  client: Client,
  fun: string,
  kwargs: Readonly<Record<string, unknown>>,
  timeoutMs = REPLY_TIMEOUT_MS,
): Promise<string> {
  return (await client.callRaw({ kwargs, timeoutMs }, fun)).text
}

function show(text: string, failure?: string | readonly string[]): void {
  process.stdout.write(`${indentJson(text)}\n`)
  if (failure !== undefined) throw new CommandFailure(failure)
}
