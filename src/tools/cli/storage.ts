/** `mpreg storage` maintains the databases in which nodes keep their state. */
import type { Command } from 'commander'
import { databaseIn, journalsOf, StorageError, usualDatabases } from '../../core/storage/index.ts'
import { commands } from '../../core/telemetry/index.ts'
import { loadMaintenance, type StorageReport } from '../../node/storage/index.ts'
import { type FormatFlags, formatOption, printJson } from './output/body-output.ts'
import { printable } from './output/lines.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { printTable } from './output/table.ts'
import { declareRestoredDatabaseCommands } from './restored-database.ts'
import { declareKeysCommand } from './storage-keys.ts'

interface PlaceFlags {
  readonly from?: string
}

export function declareStorageCommands(storage: Command): void {
  withFromOption(storage.command('info'))
    .description('Show what a storage holds. The node may be running.')
    .addOption(formatOption('table'))
    .action(async ({ format = 'table', from }: PlaceFlags & FormatFlags) => {
      const { inspectDatabase } = await loadMaintenance()
      const report = attempt(() => inspectDatabase(databaseAt(from)))
      if (format === 'table') printReport(report)
      else printJson(report)
    })

  withFromOption(storage.command('verify'))
    .description('Read all of a storage and report damage. The node may be running.')
    .action(async ({ from }: PlaceFlags) => {
      const { verifyDatabase } = await loadMaintenance()
      const path = databaseAt(from)
      const problems = attempt(() => verifyDatabase(path))
      if (problems.length > 0) throw new CommandFailure([`${path} is damaged:`, ...problems])
      console.log(`${path} is sound.`)
    })

  withFromOption(storage.command('backup'))
    .description('Copy a storage into a new file. The node may be running.')
    .argument('<file>', 'the new file')
    .action(async (file: string, { from }: PlaceFlags) => {
      const { copyDatabase } = await loadMaintenance()
      const path = databaseAt(from)
      attempt(() => copyDatabase(path, file))
      const hasMember = journalsOf(path).length > 0
      console.log(
        `Saved ${file}.${hasMember ? ' The state of Raft groups is not in it: mpreg raft backup saves shared settings.' : ''}`,
      )
    })

  withFromOption(storage.command('restore'))
    .description('Replace a storage with a backup. Stop the node first.')
    .argument('<file>', 'the backup')
    .option('--force', 'replace an existing storage, and keep the old one beside the new one')
    .action(async (file: string, { force, from }: PlaceFlags & { force?: boolean }) => {
      const { restoreDatabase } = await loadMaintenance()
      const path = databaseAt(from)
      const kept = attempt(() => restoreDatabase(file, path, force === true))
      const logs = journalsOf(path).length > 0 ? ' The state of Raft groups stays as it is.' : ''
      console.log(
        `Restored ${path}.${kept === undefined ? '' : ` What was there is now ${kept}.`}${logs}`,
      )
    })

  withFromOption(storage.command('repair'))
    .description(
      'Copy what can be read of a damaged storage into a new file, and say what is lost. Stop the node first.',
    )
    .action(async ({ from }: PlaceFlags) => {
      const { mendDatabase } = await loadMaintenance()
      const path = databaseAt(from)
      console.log(`${attempt(() => mendDatabase(path)) ?? `${path} is sound`}.`)
    })

  withFromOption(storage.command('compact'))
    .description('Give unused space back to the disk. Stop the node first.')
    .action(async ({ from }: PlaceFlags) => {
      const { compactDatabase } = await loadMaintenance()
      const { after, before } = attempt(() => compactDatabase(databaseAt(from)))
      console.log(`${megabytes(before)} before, ${megabytes(after)} now.`)
    })

  declareKeysCommand(storage)
  declareRestoredDatabaseCommands(storage)
}

function withFromOption(command: Command): Command {
  return command.option(
    '--from <path>',
    'file or directory of the storage; default: the only one in the state directory of this user',
  )
}

/**
 * Returns the database at `path` or, without a path, the only database in the default location.
 * @throws {UsageError} If the default location has no database, or several.
 */
function databaseAt(path: string | undefined): string {
  // The URL is not repeated, because it may contain a password.
  if (/^postgres(?:ql)?:/i.test(path ?? ''))
    throw new UsageError(
      '--from takes the file or directory of SQLite storage. For PostgreSQL, use mpreg doctor, psql or pg_dump',
    )
  if (path !== undefined) return databaseIn(path)
  const [found, ...others] = usualDatabases()
  if (found === undefined)
    throw new UsageError(
      'no node keeps its state in the default directory: name a file or directory with --from',
    )
  if (others.length > 0)
    throw new UsageError([
      'several nodes keep their state here; name one with --from:',
      found,
      ...others,
    ])
  return found
}

function attempt<T>(work: () => T): T {
  try {
    return work()
  } catch (error) {
    if (error instanceof StorageError) throw new CommandFailure(error.message, { cause: error })
    throw error
  }
}

function printReport({ disk, entries, journals, queues, ...storage }: StorageReport): void {
  const { bytes, format, owner, path } = storage
  const user = owner === null ? 'no node runs with it' : `in use by ${owner}`
  console.log(`${path}: format ${format}, ${megabytes(bytes)}, ${user}`)
  const queueRows = queues.map((one) => [one.name, `${one.messages}`, `${one.dead_letters}`])
  if (queueRows.length > 0)
    printTable({ head: ['queue', 'messages', 'dead letters'], rows: queueRows })
  const kept = [...entries, ...journals.flatMap(({ logs }) => logs)]
  const rows = kept.map(({ count, namespace }) => [namespace, `${count}`])
  if (rows.length > 0) printTable({ head: ['entries for', 'count'], rows })
  for (const journal of journals)
    console.log(`${journal.path}, which belongs to it: ${megabytes(journal.bytes)}`)
  for (const line of diskLines(disk, bytes)) console.log(line)
}

/**
 * Returns lines that say whether the disk has room for more data and, if it does not, how to find
 * what is using the space.
 */
function diskLines(
  { bytes, free_bytes: free, kept_free_bytes: keptFree, path }: StorageReport['disk'],
  stored: number,
): string[] {
  const room = `The disk at ${printable(path)} has ${megabytes(free)} of ${megabytes(bytes)} free`
  if (free > keptFree) return [`${room}: there is room for ${megabytes(free - keptFree)} more.`]
  const others = bytes - free - stored
  return [
    `${room}. A node leaves ${megabytes(keptFree)} free, so it stores no new messages.`,
    ...(others > stored
      ? [`Other files take ${megabytes(others)}. The largest:`, `$ ${commands.largestOn(path)}`]
      : []),
  ]
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`
}
