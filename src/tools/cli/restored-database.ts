/**
 * The commands of `mpreg storage` for a PostgreSQL database that was restored or copied. They never
 * take the URL from the environment, where it may be that of production.
 */
import type { Command } from 'commander'
import { StorageError } from '../../core/storage/index.ts'
import {
  type CopyContents,
  loadRestoredDatabase,
  type RestoredDatabase,
} from '../../node/storage/index.ts'
import { printable } from './output/lines.ts'
import { CommandFailure } from './output/outcome.ts'
import { printTable } from './output/table.ts'
import { confirmed } from './terminal/confirm.ts'

interface CopyFlags {
  readonly discard?: boolean
  readonly dryRun?: boolean
  readonly yes?: boolean
}

const PLANS = {
  pause: 'pause these queues, with their schedules, workflow runs and failure handlers',
  discard:
    'delete all messages, dead letters, jobs, workflow runs and schedules, and resume the empty queues',
}

export function declareRestoredDatabaseCommands(storage: Command): void {
  storage
    .command('prepare-copy')
    .description(
      'Make a copy of a PostgreSQL database safe for staging: pause its work, and forget the nodes of the original. No node may run on it.',
    )
    .argument('<url>', 'the URL of the copy')
    .option('--discard', 'delete the copied work instead of pausing it')
    .option('--dry-run', 'only show what would be done')
    .option('--yes', 'do not ask for confirmation')
    .action((url: string, flags: CopyFlags) => withDatabase(url, (copy) => prepare(copy, flags)))

  storage
    .command('raise-tokens')
    .description(
      'Raise the fencing tokens of a restored PostgreSQL database above all earlier ones. Nodes may be running.',
    )
    .argument('<url>', 'the URL of the database')
    .option('--cluster <id>', 'the cluster_id of a cluster that the database does not know yet')
    .action((url: string, { cluster }: { cluster?: string }) =>
      withDatabase(url, async (database) => {
        const raised = await database.raiseTokens(cluster)
        if (raised.length === 0)
          throw new CommandFailure(`${database.place} knows no cluster. Name one with --cluster.`)
        for (const one of raised)
          console.log(`The tokens of cluster ${printable(one.cluster)} are now above ${one.above}.`)
      }),
    )
}

async function prepare(copy: RestoredDatabase, { discard, dryRun, yes }: CopyFlags): Promise<void> {
  console.log(`Checking that no node uses ${copy.place}.`)
  const contents = await copy.inspect()
  printPlan(contents, discard ? PLANS.discard : PLANS.pause)
  if (dryRun) return console.log('Nothing was changed.')
  if (!yes && !(await confirmed(`Is ${copy.place} a copy, and not production?`)))
    throw new CommandFailure('Nothing was changed. In a script, confirm with --yes.')
  if (discard) {
    await copy.discardWork()
    return console.log('The copied work is deleted. You can start the application now.')
  }
  await copy.pauseWork()
  console.log(
    [
      'The copied work is paused. You can start the application now.',
      'To run the work of one queue, including what was copied: mpreg queue resume QUEUE',
      'To delete all of it, stop the application and repeat this command with --discard.',
    ].join('\n'),
  )
}

function printPlan(contents: CopyContents, plan: string): void {
  const { heartbeatAgeSeconds: age, leases, queues, replicas } = contents
  if (age !== null) console.log(`Its latest heartbeat is ${age} s old.`)
  const rows = queues.map((one) =>
    [one.cluster, one.name, one.messages, one.waitingJobs, one.schedules].map(String),
  )
  if (rows.length === 0) console.log('It has no queues.')
  else
    printTable({
      head: ['cluster', 'queue', 'messages', 'waiting runs and jobs', 'schedules'],
      rows,
    })
  console.log('This command will:')
  if (rows.length > 0) console.log(`- ${plan}`)
  console.log(
    `- remove the registered replicas (${replicas}), the leases of locks (${leases}), the heartbeats and the saved addresses of nodes`,
  )
  console.log('- apply the migrations of this release that the copy lacks')
}

async function withDatabase(
  url: string,
  work: (database: RestoredDatabase) => Promise<void>,
): Promise<void> {
  const { RestoredDatabase } = await loadRestoredDatabase()
  let database: RestoredDatabase | undefined
  try {
    database = new RestoredDatabase(url)
    await database.open()
    await work(database)
  } catch (error) {
    if (error instanceof StorageError) throw new CommandFailure(error.message, { cause: error })
    throw error
  } finally {
    await database?.close()
  }
}
