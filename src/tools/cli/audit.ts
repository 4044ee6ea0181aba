/**
 * `mpreg audit` shows who changed what in a cluster, and verifies that the audit log has not been
 * tampered with.
 */
import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import {
  FileError,
  JsonTextError,
  parseJsonText,
  readTextFileSync,
} from '../../core/files/index.ts'
import { usualDatabases, verifyRecords } from '../../core/storage/index.ts'
import { asSentence } from '../../core/telemetry/index.ts'
import { answerFailure, bodyOf, queryOf } from './monitoring/answers.ts'
import type { MonitorClient } from './monitoring/client.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from './options/monitoring-options.ts'
import { positiveInteger, positiveSeconds } from './options/option-values.ts'
import { type FormatFlags, formatOption, printBody, printJson } from './output/body-output.ts'
import { listAt, numberAt, textAt } from './output/json-value.ts'
import { printable } from './output/lines.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { notice, printResult } from './output/remark.ts'
import { localTime, printTable } from './output/table.ts'

interface ListFlags extends MonitoringFlags, FormatFlags {
  readonly last: number
  readonly text?: string
  readonly limit: number
}

interface TailFlags extends MonitoringFlags {
  readonly last: number
  readonly count?: number
}

interface RevertFlags extends MonitoringFlags {
  readonly dryRun?: boolean
  readonly force?: boolean
  readonly reason?: string
}

const WEEK_SECONDS = 604_800
const LIMIT = 100
const POLL_INTERVAL_MS = 1_000
const FOLDER = 'audit'

export function declareAuditCommands(audit: Command): void {
  declareProofCommands(audit)

  monitoringOptions(audit.command('list'))
    .description(
      'List who changed what on the nodes of a cluster, or tried to. The latest comes first.',
    )
    .option('--last <seconds>', 'how far to look back', positiveSeconds, WEEK_SECONDS)
    .option(
      '--text <text>',
      'only records that contain this in their text, or in the name or address of the actor',
    )
    .option('--limit <n>', 'number of records', positiveInteger, LIMIT)
    .addOption(formatOption('table'))
    .action(async ({ format = 'table', last, limit, text, ...flags }: ListFlags) => {
      const answer = await monitorClient(flags).getJson(
        `/mgmt/v1/audit?${queryOf({ last, limit, text: text || undefined })}`,
      )
      if (answer.status !== 200) throw answerFailure(answer)
      if (format !== 'table') return printBody(answer.text, format)
      const records = listAt(answer.body, 'records')
      const silent =
        (numberAt(answer.body, 'asked') ?? 0) - (numberAt(answer.body, 'answered') ?? 0)
      if (silent > 0)
        notice(
          `${silent} ${silent === 1 ? 'node does' : 'nodes do'} not answer: records there are missing here.`,
        )
      if (records.length === 0) printResult('✅', 'No changes were made in this period.')
      else
        printTable({
          head: ['When', 'Who', 'What', 'To undo it'],
          rows: records.map((one) => [...cellsOf(one), undoLinesOf(one)]),
        })
    })

  monitoringOptions(audit.command('tail'))
    .description('Print each change as it is made, until Ctrl-C.')
    .option(
      '--last <seconds>',
      'first print the changes from this many seconds back',
      positiveSeconds,
      0,
    )
    .option('--count <n>', 'end after so many', positiveInteger)
    .action(async ({ count = Number.POSITIVE_INFINITY, last, ...flags }: TailFlags) => {
      const client = monitorClient(flags)
      for await (const line of changeLines(client, { last, count })) console.log(line)
    })

  monitoringOptions(audit.command('revert'))
    .description('Undo a change made on any node, unless its subject has changed again since.')
    .argument('<record>', 'id of the record: mpreg audit list shows it')
    .option('--dry-run', 'change nothing, and say what would be done')
    .option('--reason <text>', 'reason, which is stored in the audit log')
    .option('--force', 'proceed even if others depend on the node; admins only')
    .action(async (id: string, { dryRun = false, force, reason, ...flags }: RevertFlags) => {
      const path = `/mgmt/v1/audit/${encodeURIComponent(id)}/revert${dryRun ? '?dry_run=true' : ''}`
      const { body, ...answer } = await monitorClient(flags).postJson(path, { force, reason })
      if (answer.status !== 200) throw answerFailure({ body, ...answer })
      const summary = textAt(body, 'summary') ?? ''
      if (dryRun) printResult('📝', `${asSentence(summary)} Nothing was changed.`)
      else printResult('✅', asSentence(summary))
    })

  audit
    .command('verify')
    .description(
      'Read the records that a node of this machine keeps, and prove that none was changed or removed. The node may be running.',
    )
    .argument(
      '[directory]',
      'directory with the state of the node; default: all in the state directory of this user',
    )
    .action(verify)
}

/**
 * Yields one line for each change in the past `last` seconds, and then one for each new change.
 * @param signal Aborts the polling.
 */
export async function* changeLines(
  client: MonitorClient,
  { count, last, signal }: { count: number; last: number; signal?: AbortSignal },
): AsyncGenerator<string> {
  let printed = 0
  for await (const record of changes(client, Math.max(last, 1), signal)) {
    yield printable(cellsOf(record).join('  '))
    if (++printed >= count) return
  }
}

/**
 * Yields the audit records of the past `lastSeconds` seconds, and then polls for new records
 * indefinitely.
 */
async function* changes(
  client: MonitorClient,
  lastSeconds: number,
  signal?: AbortSignal,
): AsyncGenerator<unknown> {
  const known = new Set<string>()
  let from: number | undefined
  for (;;) {
    // The time range is based on the node's clock, not on this machine's.
    const range = from === undefined ? `last=${lastSeconds}` : `from=${from}`
    const body = await bodyOf(client, `/mgmt/v1/audit?${range}&limit=1000`)
    from ??= (numberAt(body, 'observed_at') ?? 0) - lastSeconds
    const records = listAt(body, 'records').toReversed()
    for (const record of records) {
      const id = textAt(record, 'id') ?? ''
      if (!known.has(id)) yield record
      known.add(id)
    }
    // Records from other nodes can arrive late, so consecutive polls overlap.
    from = Math.max(from, (numberAt(records.at(-1), 'at') ?? 0) - LATE_SECONDS)
    await sleep(POLL_INTERVAL_MS, undefined, signal && { signal })
  }
}

async function verify(given: string | undefined): Promise<void> {
  let isWhole = true
  for (const directory of given === undefined ? defaultAuditDirectories() : [recordsIn(given)]) {
    const { count, first, last, problems } = await verifyRecords(directory)
    if (problems.length === 0) {
      const range =
        first === undefined ? '' : `, from ${localTime(first.at)} to ${localTime(last?.at)}`
      printResult(
        '✅',
        `${directory}: ${count} ${count === 1 ? 'record' : 'records'}${range}. None was changed or removed.`,
      )
      continue
    }
    isWhole = false
    console.log(printable(`${directory}: these are not the records that were written.`))
    for (const problem of problems.slice(0, SHOWN_MAX)) console.log(`- ${printable(problem)}`)
    if (problems.length > SHOWN_MAX) console.log(`- and ${problems.length - SHOWN_MAX} more`)
  }
  if (!isWhole)
    throw new CommandFailure(
      'The log of the node has the hash of each record (audit id=… hash=…): compare it with those that are left.',
    )
}

/**
 * Declares `audit prove` and `audit check`. They import their implementation only when they run,
 * because the ledger has many dependencies.
 */
function declareProofCommands(audit: Command): void {
  audit
    .command('prove')
    .description(
      'Print a proof for one record, for people who may not see the others. The ledger must be enabled, and the hour of the record must have ended.',
    )
    .argument('<record>', 'number or id of the record')
    .argument(
      '[directory]',
      'directory with the state of the node; default: the only one in the state directory of this user',
    )
    .action(async (record: string, given: string | undefined) => {
      const [directory = '', ...others] =
        given === undefined ? defaultAuditDirectories() : [recordsIn(given)]
      if (others.length > 0)
        throw new UsageError(['several nodes keep records here; name one:', directory, ...others])
      const { proofFor } = await import('./audit-proof.ts')
      printJson(await proofFor(directory, record))
    })

  audit
    .command('check')
    .description('Check such a proof. It shows the record, and who has signed it.')
    .argument('<file>', 'the proof')
    .action(async (file: string) => {
      const { checkedProof } = await import('./audit-proof.ts')
      const { block, record, transaction } = checkedProof(parseJsonFile(file))
      printResult('✅', `${localTime(record.at)}  ${record.actor}  ${record.text}`)
      console.log(
        printable(
          `Sealed in block ${block.height} of the ledger, signed by ${transaction.sender} with the key ${transaction.public_key}`,
        ),
      )
      console.log(`Is the block in the ledger? mpreg ledger verify --expect ${block.block_hash}`)
    })
}

function parseJsonFile(file: string): unknown {
  try {
    return parseJsonText(readTextFileSync(file))
  } catch (error) {
    if (error instanceof FileError)
      throw new CommandFailure(`Error: ${error.message}`, { cause: error })
    throw error instanceof JsonTextError
      ? new CommandFailure(`Error: ${file}: ${error.message}`, { cause: error })
      : error
  }
}

const LATE_SECONDS = 5
const SHOWN_MAX = 20

function cellsOf(record: unknown): string[] {
  const address = textAt(record, 'address') ?? ''
  const who = textAt(record, 'actor') ?? ''
  return [
    localTime(numberAt(record, 'at')),
    address === '' || address === who ? who : `${who} from ${address}`,
    textAt(record, 'text') ?? '',
  ]
}

/**
 * Returns the lines of the table cell that says how to undo a change. `mpreg audit revert`, which
 * is listed first, works only if nothing has changed since.
 */
function undoLinesOf(record: unknown): readonly string[] {
  const by = textAt(record, 'taken_back', 'actor')
  if (by !== undefined) return [`undone by ${by}`]
  const undo = textAt(record, 'undo') ?? ''
  const isAction = textAt(record, 'undo_call', 'action') !== undefined
  return isAction ? [`mpreg audit revert ${textAt(record, 'id')}`, `or ${undo}`] : [undo]
}

/**
 * Returns the audit log directories in the default state locations.
 * @throws {UsageError} If there are none.
 */
function defaultAuditDirectories(): string[] {
  const found = usualDatabases()
    .map((database) => join(dirname(database), FOLDER))
    .filter(existsSync)
  if (found.length === 0)
    throw new UsageError(
      'no node keeps records in the default directory: name the directory of its state',
    )
  return [...new Set(found)]
}

/**
 * Returns the audit log directory, given either a node's state directory or the audit log directory
 * itself.
 * @throws {UsageError} If there is no such directory.
 */
function recordsIn(directory: string): string {
  const found = [join(directory, FOLDER), directory].find(
    (path) => basename(path) === FOLDER && existsSync(path),
  )
  if (found === undefined)
    throw new UsageError(
      `${directory} has no folder ${FOLDER}: name the directory with the state of a node (persistence_config.data_dir)`,
    )
  return found
}
