/**
 * `mpreg raft backup` saves the shared settings of a Raft group to a file, and `mpreg raft restore`
 * loads them again.
 */
import { renameSync, writeFileSync } from 'node:fs'
import type { Client } from '../../client-node.ts'
import { parseJsonText, readTextFileSync } from '../../core/files/index.ts'
import { CommandFailure } from './output/outcome.ts'

/** A key and its value as JSON text. A null value means that the key is deleted. */
type Written = readonly [key: string, value: string | null]

interface Backup {
  readonly format: 'mpreg-coordination-1'
  /** An upper bound on all revisions and tokens that had been issued at the time of the backup. */
  readonly revision: number
  readonly values: readonly (readonly [key: string, value: string])[]
}

interface Page {
  readonly values: readonly (readonly [string, string])[]
  /** The cursor of the next page, or null on the last page. */
  readonly next: string | null
  readonly revision: number
  /** On the last page, the changes that were made since the first page was read. */
  readonly changes: readonly Written[]
}

/** The maximum total length of the values in one restore request. */
const BATCH_CHARACTERS_MAX = 512 * 1024
const BATCH_KEYS_MAX = 1_000

export async function readBackup(client: Client): Promise<Backup> {
  const values = new Map<string, string>()
  let after: string | null = ''
  let since: number | null = null
  let revision = 0
  while (after !== null) {
    const page = (await client.call('raft_backup', after, since)) as Page
    for (const [key, value] of page.values) values.set(key, value)
    for (const [key, value] of page.changes) {
      if (value === null) values.delete(key)
      else values.set(key, value)
    }
    since ??= page.revision
    revision = page.revision
    after = page.next
  }
  return { format: 'mpreg-coordination-1', revision, values: [...values] }
}

/** Writes the backup atomically, so that a partial file never appears under its final name. */
export function saveBackup(backup: Backup, file: string): void {
  const part = `${file}.part`
  try {
    writeFileSync(part, `${JSON.stringify(backup)}\n`, { mode: 0o600, flush: true })
    renameSync(part, file)
  } catch (error) {
    throw new CommandFailure(`${file} cannot be written: ${(error as Error).message}`, {
      cause: error,
    })
  }
}

export function loadBackup(file: string): Backup {
  let backup: Partial<Backup>
  try {
    backup = (parseJsonText(readTextFileSync(file)) ?? {}) as Partial<Backup>
  } catch (error) {
    throw new CommandFailure(
      `${file} ${(error as { readonly reason?: string }).reason ?? (error as Error).message}`,
      { cause: error },
    )
  }
  const { format, revision, values } = backup
  const isRead =
    format === 'mpreg-coordination-1' &&
    Number.isSafeInteger(revision) &&
    Array.isArray(values) &&
    values.every(isValue)
  if (!isRead)
    throw new CommandFailure(
      `${file} is not a backup of shared settings: create one with mpreg raft backup.`,
    )
  return backup as Backup
}

function isValue(given: unknown): boolean {
  return (
    Array.isArray(given) && given.length === 2 && given.every((part) => typeof part === 'string')
  )
}

/**
 * Writes the settings of a backup to the group.
 * @returns The number of keys that were deleted because they are not in the backup.
 */
export async function restoreBackup(
  client: Client,
  backup: Backup,
  isReplacing: boolean,
): Promise<number> {
  const present = await readBackup(client)
  if (present.values.length > 0 && !isReplacing)
    throw new CommandFailure(
      `The group has ${present.values.length} settings: add --replace to change them to those of the backup, and to delete the others.`,
    )
  const kept = new Set(backup.values.map(([key]) => key))
  const deleted = present.values
    .filter(([key]) => !kept.has(key))
    .map(([key]): Written => [key, null])
  for (const part of batchesOf([...backup.values, ...deleted]))
    await client.call('raft_restore', backup.revision, part)
  return deleted.length
}

/**
 * Splits the writes into batches. There is always at least one batch, so that restoring an empty
 * backup still raises the group's revision above the backup's.
 */
function batchesOf(all: readonly Written[]): Written[][] {
  let part: Written[] = []
  const parts = [part]
  let size = 0
  for (const written of all) {
    const [, value] = written
    size += value?.length ?? 0
    if (part.length > 0 && (part.length === BATCH_KEYS_MAX || size > BATCH_CHARACTERS_MAX)) {
      part = []
      parts.push(part)
      size = value?.length ?? 0
    }
    part.push(written)
  }
  return parts
}
