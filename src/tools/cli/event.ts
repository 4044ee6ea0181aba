/** `mpreg event` explains the events of workflows, and sends test events. */
import type { Command } from 'commander'
import { commands } from '../../core/telemetry/index.ts'
import type { EventsReport } from '../../core/wire/index.ts'
import { EVENTS_QUEUE, termsOf } from '../../jobs/wire/index.ts'
import { type ActFlags, findOffered, perform } from './act.ts'
import { bodyOf, queryOf } from './monitoring/answers.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from './options/monitoring-options.ts'
import { printJson } from './output/body-output.ts'
import { textAt } from './output/json-value.ts'
import { localTime, tableText, wrappedLines } from './output/table.ts'

type Flags = MonitoringFlags & Pick<ActFlags, 'dryRun' | 'json'> & { readonly id?: string }

export function declareEventCommands(event: Command): void {
  monitoringOptions(event.command('list'))
    .description('Show what each event triggers, and what the latest events have done.')
    .argument('[name]', 'name of the event; default: all names')
    .option('--id <id>', 'only the event with this name and id')
    .option('--json', 'print JSON')
    .action(list)

  monitoringOptions(event.command('send'))
    .description('Send a test event to a database, or to a node that has the setting development.')
    .argument('<name>', 'name of the event')
    .argument('[data]', 'its data as JSON', 'null')
    .option('--dry-run', 'send nothing, and say which workflows would get it')
    .option('--json', 'print JSON')
    .action(send)
}

async function list(name: string | undefined, flags: Flags): Promise<void> {
  const path = `/mgmt/v1/workflow-events?${queryOf({ name, id: flags.id })}`
  const report = (await bodyOf(monitorClient(flags), path)) as unknown as EventsReport
  if (flags.json) return printJson(report)
  process.stdout.write(`${triggersText(report)}\n\n${recentText(report)}\n`)
}

async function send(name: string, data: string, flags: Flags): Promise<void> {
  const client = monitorClient(flags)
  // A name may contain a slash, so its first part must not be taken for a cluster.
  const target = `${textAt(await bodyOf(client, '/mgmt/v1/whoami'), 'node', 'cluster_id')}/${name}`
  const offered = await findOffered(client, { subject: 'event', action: 'send', name: target })
  const { dryRun, json } = flags
  await perform(client, offered, target, { input: [`data=${data}`], dryRun, json, yes: true })
}

function triggersText({ names }: EventsReport): string {
  if (names.length === 0) return 'No workflow has a trigger.'
  const rows = names.flatMap(({ name, similar, triggers }) =>
    triggers.length === 0
      ? [[name, '-', wrappedLines(`has no trigger${similar ? `; did you mean ${similar}?` : ''}`)]]
      : triggers.map(({ does, workflow }) => [name, workflow, wrappedLines(does)]),
  )
  return tableText({ head: ['Event', 'Workflow', 'What it does'], rows })
}

function recentText({ recent }: EventsReport): string {
  if (recent.length === 0) return 'No such event is stored.'
  const rows = recent.map(({ effects, job_id, keys = [], name, sent_at, tags, unfinished }) => {
    const lines = [
      ...effects.map(
        ({ effect, reason, run_id, workflow }) =>
          `${workflow}: ${[run_id && `${effect} ${run_id}`, reason].filter(Boolean).join('; ')}`,
      ),
      ...unfinished.map((job) => `${job.state}: see ${commands.jobShow(EVENTS_QUEUE, job.job_id)}`),
    ]
    return [
      localTime(sent_at),
      [
        job_id.startsWith(name) ? job_id : name,
        ...keys.map((key) => `key ${key}`),
        ...termsOf(tags),
      ],
      (lines.length > 0 ? lines : ['no workflow had a trigger for it']).flatMap((line) =>
        wrappedLines(line),
      ),
    ]
  })
  return tableText({ head: ['Sent', 'Event', 'What it did'], rows })
}
