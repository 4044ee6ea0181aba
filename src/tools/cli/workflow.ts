/** The commands `mpreg workflow …`, which start, inspect and control runs. */

import type { Command } from 'commander'
import {
  type Client,
  JobError,
  type JobQuery,
  RequestTimeoutError,
  type RunHandle,
  RunRequestError,
} from '../../client-node.ts'
import { duration, shellCommand } from '../../core/telemetry/index.ts'
import { encodeJson, RawJson, workflowQueue } from '../../core/wire/index.ts'
import {
  type JobDetails,
  type JobPage,
  type LimitStatus,
  type RunPage,
  shownJob,
  shownRow,
  tagsText,
} from '../../jobs/wire/index.ts'
import { type ConnectionFlags, connecting, LASTING, print, value, withClient } from './client.ts'
import { jobListText, jobText } from './job-text.ts'
import { positiveInteger } from './options/option-values.ts'
import { type TagsFlag, tagsOption } from './options/tags-option.ts'
import { CommandFailure } from './output/outcome.ts'
import { localTime, printTable } from './output/table.ts'
import { declareReplayCommands } from './replay-commands.ts'
import { declareControlCommands } from './workflow-control.ts'

type Flags<More> = ConnectionFlags & Readonly<More>

export function declareWorkflowCommands(workflow: Command): void {
  const onWorkflow = (name: string, description: string): Command =>
    connecting(workflow.command(name))
      .description(description)
      .argument('<workflow>', 'name of the workflow')
  const onRun = (name: string, description: string): Command =>
    onWorkflow(name, description).argument('<id>', 'id of the run')

  onWorkflow('start', 'Start a run, and print its id.')
    .argument('[input]', 'its input, as JSON or plain text', 'null')
    .option('--id <id>', 'id of the run; a known one is not started again; default: a new id')
    .addOption(tagsOption('tags of the run'))
    .action((name: string, input: string, flags: Flags<{ id?: string } & TagsFlag>) =>
      withClient(flags, async (client) => {
        const run = await client.workflows.start(name, value(input), {
          id: flags.id,
          tags: flags.tags,
        })
        print(encodeJson({ id: run.id, is_new: run.isNew }))
      }),
    )

  connecting(workflow.command('list'))
    .description('List the latest runs. In a pipe, it prints JSON.')
    .argument('[workflow]', 'name of the workflow; default: all workflows')
    .option('--state <state>', 'only runs in this state, such as suspended or failed')
    .addOption(tagsOption())
    .action((name: string | undefined, flags: Flags<Pick<JobQuery, 'state' | 'tags'>>) =>
      withClient(flags, async (client) => {
        const query = { state: flags.state, tags: flags.tags }
        if (name === undefined) printAllRuns(await client.workflows.list(query))
        else printRuns(name, await client.jobs.list(workflowQueue(name), query))
      }),
    )

  onRun('show', 'Show the state, steps, signals and result of a run. In a pipe, it prints JSON.')
    .option('--wait', 'wait for the run to end, and fail unless it completed')
    .action((name: string, id: string, flags: Flags<{ wait?: true }>) =>
      withClient(flags, (client) => show(client, name, id, flags), flags.wait && LASTING),
    )

  onRun('signal', 'Send a signal to a run.')
    .argument('<signal>', 'name of the signal')
    .argument('[value]', 'its value, as JSON or plain text', 'null')
    .action((name: string, id: string, signal: string, given: string, flags: ConnectionFlags) =>
      change([name, id], flags, 'signalled', (run) => run.signal(signal, value(given))),
    )

  declareRequest(onRun('request', 'Send a request to a run, and print its answer.'))

  onRun('cancel', 'Cancel a run. No further step begins, apart from those of its cleanup.')
    .option('--reason <text>', 'reason, reported to callers that wait for the run')
    .option('--force', 'end the run at once, without its cleanup')
    .action((name: string, id: string, flags: Flags<{ reason?: string; force?: true }>) =>
      change([name, id], flags, 'cancelled', (run) =>
        run.cancel(flags.reason, { force: flags.force }),
      ),
    )

  onRun('retry', 'Continue a failed or cancelled run from the step that has failed.').action(
    (name: string, id: string, flags: ConnectionFlags) =>
      change([name, id], flags, 'retried', (run) => run.retry()),
  )

  declareControlCommands(workflow)
  declareReplayCommands(workflow)

  connecting(workflow.command('limits'))
    .description('List the limits that steps are using. In a pipe, it prints JSON.')
    .option('--resume <limit>', 'first end the pause that Retry-After has caused in this limit')
    .action((flags: Flags<{ resume?: string }>) =>
      withClient(flags, async (client) => {
        if (flags.resume !== undefined) await resumeLimit(client, flags.resume)
        printLimits((await client.call('queue_limit_list')) as LimitStatus[])
      }),
    )
}

function declareRequest(command: Command): void {
  type RequestFlags = Flags<{ id?: string; timeout: number }>
  command
    .argument('<request>', 'name of the request')
    .argument('[input]', 'its input, as JSON or plain text', 'null')
    .option('--id <id>', 'id of the request; a repetition gets the same answer; default: a new id')
    .option('--timeout <seconds>', 'how long to wait for the answer', positiveInteger, 30)
    .action((name: string, id: string, request: string, input: string, flags: RequestFlags) =>
      withClient(flags, async (client) => {
        const options = { id: flags.id, timeoutMs: 1000 * flags.timeout }
        const asking = client.workflows.get(name, id).request(request, value(input), options)
        const answer = await asking.catch((cause: unknown) => {
          const isExpected =
            cause instanceof RunRequestError || cause instanceof RequestTimeoutError
          throw isExpected ? new CommandFailure(`Error: The ${cause.message}`, { cause }) : cause
        })
        print(encodeJson(answer ?? null))
      }),
    )
}

async function resumeLimit(client: Client, name: string): Promise<void> {
  const { unchanged } = (await client.call('queue_limit_resume', name)) as { unchanged?: true }
  if (unchanged)
    throw new CommandFailure(
      `No limit '${name}' is paused. To list them, use: mpreg workflow limits`,
    )
}

async function show(
  client: Client,
  name: string,
  id: string,
  flags: { wait?: true },
): Promise<void> {
  let failure: JobError | undefined
  try {
    if (flags.wait) await client.workflows.get(name, id).result()
  } catch (error) {
    if (!(error instanceof JobError)) throw error
    failure = error
  }
  const details = await client.jobs.details(workflowQueue(name), id)
  if (details === undefined) throw new CommandFailure(`Workflow ${name} has no run ${id}.`)
  printRun(name, details)
  if (failure !== undefined) throw new CommandFailure(failure.message)
}

function printLimits(limits: readonly LimitStatus[]): void {
  if (!process.stdout.isTTY) return print(encodeJson(limits))
  printTable({
    title: 'Limits in use',
    head: ['Limit', 'Per second', 'Running', 'Steps wait', 'Paused'],
    rows: limits.map(({ concurrency, hasWaiters, name, pausedMs, permits, perSecond }) => [
      name,
      `${perSecond ?? '-'}`,
      concurrency === undefined ? '-' : `${permits} of ${concurrency}`,
      hasWaiters ? 'yes' : 'no',
      pausedMs > 0 ? `for another ${Math.ceil(pausedMs / 1000)} s` : 'no',
    ]),
  })
  const rows = limits.flatMap(({ holders, name }) =>
    holders.map(({ heldMs, run, workflow }) => [name, workflow, run, duration(heldMs / 1000)]),
  )
  if (rows.length > 0)
    printTable({ title: 'Oldest permits', head: ['Limit', 'Workflow', 'Run', 'Held for'], rows })
}

function printAllRuns(page: RunPage): void {
  if (!process.stdout.isTTY) return print(encodeJson(page))
  const rows = page.runs.map((run) => [
    run.workflow,
    run.id,
    run.state,
    localTime(run.startedAt),
    tagsText(run.tags) || '-',
  ])
  if (rows.length === 0) process.stdout.write('No run matches.\n')
  else printTable({ head: ['Workflow', 'Id', 'State', 'Started', 'Tags'], rows })
  if (page.cursor !== null) process.stdout.write('To find older runs, use: mpreg job list\n')
}

function printRuns(name: string, page: JobPage): void {
  if (!process.stdout.isTTY) return print(encodeJson(page))
  const text = page.jobs.length === 0 ? 'No run matches.' : jobListText(page.jobs.map(shownRow))
  const more =
    page.cursor === null ? '' : `\nTo find older runs, use: mpreg job list ${workflowQueue(name)}`
  const waits = page.jobs.some(({ state }) => state === 'suspended')
    ? `\nTo see what runs wait for, use: ${shellCommand('mpreg work show', name, ['--kind', 'run'])}`
    : ''
  process.stdout.write(`${text}${more}${waits}\n`)
}

function printRun(name: string, run: JobDetails<unknown>): void {
  if (!process.stdout.isTTY) return print(encodeJson({ ...run, ...inputOf(run) }))
  const raw = (data: unknown) => (data === null ? null : new RawJson(encodeJson(data)))
  const shown = shownJob({ ...run, payload: raw(run.payload), result: raw(run.result) })
  const queue = workflowQueue(name)
  const title = `Run ${run.job_id} of workflow ${name}`
  const text = jobText(queue, { ...shown, withheld: null, commands: [] }, Date.now() / 1000, title)
  process.stdout.write(`${text}\n`)
}

/** An input that was cut is no longer JSON, so it is shown only as `kept_input`. */
function inputOf({ kept_input: kept, payload }: JobDetails<unknown>): { input?: unknown } {
  if (kept === undefined) return { input: payload }
  return kept.is_cut ? {} : { input: new RawJson(kept.json) }
}

function change(
  [name, id]: readonly [workflow: string, id: string],
  flags: ConnectionFlags,
  done: string,
  act: (run: RunHandle) => Promise<boolean>,
): Promise<void> {
  return withClient(flags, async (client) => {
    const run = client.workflows.get(name, id)
    if (await act(run)) return print(encodeJson({ [done]: true }))
    const { state } = await run.status()
    throw new CommandFailure(
      `Run ${id} of workflow ${name} was not ${done}: its state is ${state}.`,
    )
  })
}
