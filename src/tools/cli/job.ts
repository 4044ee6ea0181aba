/** `mpreg job` finds, shows, retries and cancels the jobs of a queue through the management API. */
import { type Command, Option } from 'commander'
import { asSentence, commands } from '../../core/telemetry/index.ts'
import type { ManagementAnswer } from '../../core/wire/index.ts'
import { JOB_STATES, tagsText } from '../../jobs/wire/index.ts'
import { type ActFlags, findOffered, perform } from './act.ts'
import { type TailFlags, tailJob } from './job-tail.ts'
import { jobListText, jobText } from './job-text.ts'
import { answerFailure, bodyOf, queryOf } from './monitoring/answers.ts'
import type { MonitorClient } from './monitoring/client.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from './options/monitoring-options.ts'
import { type TagsFlag, tagsOption } from './options/tags-option.ts'
import { printBody, printJson } from './output/body-output.ts'
import { listAt, textAt } from './output/json-value.ts'
import { UsageError } from './output/outcome.ts'
import { notice } from './output/remark.ts'
import { timeOf } from './work/local-time.ts'

interface Filters extends TagsFlag {
  readonly state?: string
  readonly key?: string
  readonly error?: string
  readonly since?: number
  readonly until?: number
}

type JobFlags = MonitoringFlags & { readonly json?: boolean }
type ListFlags = JobFlags &
  Filters & { readonly id?: string; readonly limit?: string; readonly cursor?: string }
type ChangeFlags = JobFlags & Filters & Pick<ActFlags, 'dryRun' | 'reason' | 'yes'>
type JobList = ManagementAnswer<'/queues/{cluster}/{name}/jobs'>

export function declareJobCommands(job: Command): void {
  const onQueue = (name: string, description: string, queue = '<queue>'): Command =>
    monitoringOptions(job.command(name))
      .description(description)
      .argument(queue, 'name of the queue; CLUSTER/NAME if it is in another cluster')
      .option('--json', 'print JSON')

  filtering(
    onQueue(
      'list',
      'List and search the jobs of a queue or of all queues, the newest first.',
      '[queue]',
    ),
    JOB_STATES,
  )
    .option('--id <id>', 'only the job with this id')
    .option('--limit <count>', 'number of jobs, up to 500', '50')
    .option('--cursor <cursor>', 'continue an earlier list that had the same filters')
    .action(list)

  onQueue('show', 'Show a job with its attempts, progress, parents, children and payload.')
    .argument('<id>', 'id of the job')
    .action(show)

  onQueue('tail', 'Print the output of a job, follow it to its end, and fail unless it completed.')
    .argument('<id>', 'id of the job')
    .option('--no-follow', 'print only what the job has written so far')
    .option('--after <offset>', 'begin after this offset, which --json shows')
    .action(async (queue: string, id: string, flags: JobFlags & TailFlags) => {
      const client = monitorClient(flags)
      await tailJob(
        client,
        `${await jobsPath(client, queue)}/${encodeURIComponent(id)}/output`,
        flags,
      )
    })

  const retry = onQueue(
    'retry',
    'Run jobs again: those with the given ids, or all that match.',
    '[queue]',
  )
  changing(filtering(retry, ['failed', 'cancelled', 'expired']))
    .argument('[ids...]', 'ids of the jobs; default: all failed jobs that match the filters')
    .action((queue: string | undefined, ids: string[], flags: ChangeFlags) =>
      change('retry', queue, ids, flags),
    )

  changing(
    onQueue(
      'cancel',
      'Cancel jobs that have not ended: by their ids, or by their tags.',
      '[queue]',
    ),
  )
    .addOption(tagsOption())
    .argument('[ids...]', 'ids of the jobs')
    .action((queue: string | undefined, ids: string[], flags: ChangeFlags) =>
      change('cancel', queue, ids, flags),
    )
}

function filtering(command: Command, states: readonly string[]): Command {
  const time = (text: string) => timeOf(text)
  return command
    .addOption(new Option('--state <state>', 'only jobs in this state').choices(states))
    .option('--key <key>', 'only jobs with this order key, fair key or replace key')
    .addOption(tagsOption())
    .option('--error <text>', 'only jobs that ended with an error that contains this text')
    .option('--since <time>', 'only jobs submitted since then, such as 2h or 03:12', time)
    .option('--until <time>', 'only jobs submitted until then', time)
}

function changing(command: Command): Command {
  return command
    .option('--dry-run', 'change nothing, and say what would be done')
    .option('--reason <text>', 'reason, which is stored in the audit log')
    .option('--yes', 'do not ask for confirmation')
}

async function list(queue: string | undefined, flags: ListFlags): Promise<void> {
  const { error, id, key, limit, since: from, state, until: to } = flags
  const client = monitorClient(flags)
  const path = queue === undefined ? '/mgmt/v1/jobs' : await jobsPath(client, queue)
  const tags = flags.tags && tagsText(flags.tags)
  const ask = async (cursor: string | undefined) => {
    const query = queryOf({ state, id, key, tags, error, from, to, limit, cursor })
    return (await bodyOf(client, `${path}?${query}`)) as unknown as JobList
  }
  let found = await ask(flags.cursor)
  // One request examines a limited number of jobs, so an empty page does not end a search.
  while (found.jobs.length === 0 && found.page.next_cursor !== null)
    found = await ask(found.page.next_cursor)
  const { jobs, missing, page } = found
  if (flags.json) return printJson(found)
  process.stdout.write(`${jobs.length === 0 ? 'No job matches.' : jobListText(jobs)}\n`)
  if (missing) notice(asSentence(missing))
  if (page.next_cursor !== null) notice(`For older jobs, add --cursor ${page.next_cursor}`)
}

async function show(queue: string, id: string, flags: JobFlags): Promise<void> {
  const client = monitorClient(flags)
  const answer = await client.getJson(`${await jobsPath(client, queue)}/${encodeURIComponent(id)}`)
  if (answer.status !== 200) throw answerFailure(answer)
  if (flags.json) return printBody(answer.text, 'json')
  const { job, observed_at: now } =
    answer.body as unknown as ManagementAnswer<'/queues/{cluster}/{name}/jobs/{id}'>
  process.stdout.write(`${jobText(queue, job, now)}\n`)
  if (job.has_output) notice(`To see its output, use: ${commands.jobTail(queue, id)}`)
}

async function change(verb: string, queue: string | undefined, ids: string[], flags: ChangeFlags) {
  const { dryRun, error, json, key, reason, since, state, tags, until, yes } = flags
  const name = tags === undefined ? queue : tagsText(tags)
  if (name === undefined) throw new UsageError('Name a queue, or pass --tags.')
  if (tags !== undefined && ids.length > 0) throw new UsageError('Pass either ids or --tags.')
  if (verb === 'cancel' && tags === undefined && ids.length === 0)
    throw new UsageError('Pass the ids of the jobs, or --tags.')
  const wanted = tags
    ? { subject: 'tags', action: verb }
    : { subject: 'queue', action: `job-${verb}` }
  const client = monitorClient(flags)
  const [cluster, only] = tags && queue !== undefined ? await addressOf(client, queue) : []
  const target = cluster === undefined ? name : `${cluster}/${name}`
  const filters = Object.entries({ state, key, error, since, until, queue: only })
  const input = [
    ...ids.map((id) => `job_ids=${id}`),
    ...filters.flatMap(([filter, value]) => (value === undefined ? [] : `${filter}=${value}`)),
  ]
  const offered = await findOffered(client, { ...wanted, name: target })
  // An operator who names the jobs knows what will change, unlike one who gives a filter.
  await perform(client, offered, target, {
    input,
    dryRun,
    json,
    reason,
    yes: yes || ids.length > 0,
  })
}

/**
 * A queue's name may contain slashes, so its first part is a cluster only if that cluster exists.
 */
async function addressOf(
  client: MonitorClient,
  queue: string,
): Promise<[cluster: string, name: string]> {
  const [first = '', ...rest] = queue.split('/')
  const topology = rest.length === 0 ? {} : await bodyOf(client, '/mgmt/v1/topology?limit=1000')
  return listAt(topology, 'clusters').some((one) => textAt(one, 'cluster_id') === first)
    ? [first, rest.join('/')]
    : [textAt(await bodyOf(client, '/mgmt/v1/whoami'), 'node', 'cluster_id') ?? '', queue]
}

export async function jobsPath(client: MonitorClient, queue: string): Promise<string> {
  const parts = await addressOf(client, queue)
  return `/mgmt/v1/queues/${parts.map(encodeURIComponent).join('/')}/jobs`
}
