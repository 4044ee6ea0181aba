/** `mpreg storage keys` says which encryption keys the stored values need. */
import type { Command } from 'commander'
import { databaseIn, StorageError } from '../../core/storage/index.ts'
import { isKeyId } from '../../jobs/wire/index.ts'
import { type KeyUse, loadKeyUses, loadMaintenance } from '../../node/storage/index.ts'
import { type FormatFlags, formatOption, printJson } from './output/body-output.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { printTable } from './output/table.ts'

interface KeysFlags extends FormatFlags {
  readonly from: string
}

/** It never guesses the storage, because an answer about another one could cost the user a key. */
export function declareKeysCommand(storage: Command): void {
  storage
    .command('keys')
    .description('Show which encryption keys the stored values need. Nodes may be running.')
    .argument('[id]', 'check only this key, and exit with 1 if it is still in use')
    .requiredOption(
      '--from <storage>',
      'a PostgreSQL URL, or the file or directory of SQLite storage',
    )
    .addOption(formatOption('table'))
    .action(showKeys)
}

async function showKeys(
  id: string | undefined,
  { format = 'table', from }: KeysFlags,
): Promise<void> {
  // The argument is not repeated, because it may be a secret.
  if (id !== undefined && !isKeyId(id))
    throw new UsageError('the argument must be the id of a key in encryption.keys, such as k1')
  if (from === '') throw new UsageError('--from is empty; check that its variable is set')
  const { place, uses: all } = await search(from)
  const uses = all.filter(({ key }) => key === (id ?? key))
  if (format !== 'table') printJson({ place, uses })
  else if (uses.length > 0) printUses(uses)
  else if (all.length === 0) console.log(`${place} has no encrypted values.`)
  else console.log(`No value in ${place} needs the key '${id}'. Older backups may still need it.`)
  if (id !== undefined && uses.length > 0)
    throw new CommandFailure(
      `The key '${id}' is still in use. Keep it until that work has ended and was pruned or erased, and declare its schedules again.`,
    )
}

async function search(from: string): Promise<{ place: string; uses: KeyUse[] }> {
  try {
    if (/^postgres(?:ql)?:/i.test(from)) return await (await loadKeyUses()).keyUsesAt(from)
    const place = databaseIn(from)
    return { place, uses: (await loadMaintenance()).keyUsesOfDatabase(place) }
  } catch (error) {
    if (error instanceof StorageError) throw new CommandFailure(error.message, { cause: error })
    throw error
  }
}

function printUses(uses: readonly KeyUse[]): void {
  const head = (['key', 'cluster', 'queue', 'values', 'example'] as const).filter(
    (column) => uses[0]?.[column] !== null,
  )
  printTable({ head, rows: uses.map((use) => head.map((column) => String(use[column]))) })
}
