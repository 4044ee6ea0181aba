/**
 * Stores ledger chains in a SQLite file, in the same format as the Python implementation, so that
 * either implementation can continue a file written by the other.
 */
import { existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { StorageError, type StorageErrorCode } from '../errors.ts'
import { isEmptyFile, prepared, withDatabase } from '../sqlite/database.ts'
import { makeDirectory } from '../sqlite/directory-lock.ts'
import { createSizeLimit } from '../sqlite/size-limit.ts'
import { CORRUPT, primaryCode, storageError } from '../sqlite/sqlite-error.ts'
import {
  type BlockRow,
  type ChainRow,
  checkHeight,
  checkLast,
  type StoredChain,
} from './chain-rows.ts'
import { repairChainFile } from './repair-chain-file.ts'

export interface ChainFileOptions {
  readonly path: string
  /** Opens the file for reading only. The file must already exist. */
  readonly isReadOnly?: boolean
}

export type ChainDatabase = ReturnType<typeof openChainDatabase>

/** How long to wait for a file lock, because another process may be writing to the ledger. */
const BUSY_TIMEOUT_MS = 5_000
/** Size at which one read stops adding blocks. A single block can hold a record of a megabyte. */
const READ_CHARACTERS_MAX = 4_000_000

const TABLES = `
  CREATE TABLE IF NOT EXISTS chains (
    chain_id TEXT PRIMARY KEY,
    consensus_config TEXT NOT NULL,
    crypto_config TEXT NOT NULL,
    created_at REAL NOT NULL
  );
  CREATE TABLE IF NOT EXISTS blocks (
    chain_id TEXT NOT NULL,
    height INTEGER NOT NULL,
    block_hash TEXT NOT NULL,
    timestamp REAL NOT NULL,
    block_json TEXT NOT NULL,
    PRIMARY KEY (chain_id, height),
    FOREIGN KEY (chain_id) REFERENCES chains(chain_id) ON DELETE CASCADE
  );`

/**
 * Opens a ledger file, and creates it if needed unless `isReadOnly` is set.
 * @throws {StorageError} If the file cannot be opened or is not a ledger.
 */
export function openChainDatabase({ isReadOnly = false, path }: ChainFileOptions) {
  if (isReadOnly && !existsSync(path))
    throw new StorageError('storage_missing', `there is no file ${path}`)
  if (!isReadOnly) makeDirectory(dirname(path), 'name another place for the ledger')
  const remark = isReadOnly ? undefined : attempt(() => emptyRemark(path) ?? repairedIndexes(path))
  const db = attempt(
    () =>
      new DatabaseSync(path, {
        readOnly: isReadOnly,
        timeout: BUSY_TIMEOUT_MS,
        enableForeignKeyConstraints: true,
      }),
  )

  function attempt<T>(work: () => T): T {
    try {
      return work()
    } catch (error) {
      throw ledgerError(error, path)
    }
  }

  function opened(): ReturnType<typeof prepareStatements> {
    try {
      return attempt(() => prepareStatements(db, path, isReadOnly))
    } catch (error) {
      db.close()
      throw error
    }
  }
  const statements = opened()

  /**
   * The inode number reveals whether the file was removed or replaced while open. Anything written
   * to the old file after that would be lost.
   */
  const fileNumber = () => statSync(path, { throwIfNoEntry: false })?.ino
  const ownNumber = fileNumber()

  function transact(work: () => void): void {
    if (fileNumber() !== ownNumber)
      throw new StorageError(
        'storage_missing',
        `${path} was removed or replaced while it was open: open it again, or restart its node`,
      )
    attempt(() => {
      statements.limit?.refresh()
      db.exec('BEGIN IMMEDIATE')
      try {
        work()
        db.exec('COMMIT')
      } catch (error) {
        if (db.isTransaction) db.exec('ROLLBACK')
        throw error
      }
    })
  }

  function append(chain: ChainRow, blocks: readonly BlockRow[], follows: string): void {
    const { chain_id: id, consensus_config, created_at, crypto_config } = chain
    statements.addChain.run(id, consensus_config, crypto_config, created_at)
    const last = statements.last.get(id) as Pick<BlockRow, 'block_hash' | 'height'> | undefined
    checkHeight(last === undefined ? 0 : last.height + 1, blocks)
    if (last !== undefined) checkLast(last, follows)
    for (const { block_hash, block_json, height, timestamp } of blocks)
      statements.addBlock.run(id, height, block_hash, timestamp, block_json)
  }

  function read(chainId: string, height: number, max: number): BlockRow[] {
    const rows: BlockRow[] = []
    let characters = 0
    for (const row of statements.read.iterate(
      chainId,
      height,
      max,
    ) as Iterable<unknown> as Iterable<BlockRow>) {
      rows.push(row)
      characters += row.block_json.length
      if (characters > READ_CHARACTERS_MAX) break
    }
    return rows
  }

  return {
    /** A warning about the file, for the node to log. */
    remark,
    chains: () => attempt(() => statements.chains.all() as unknown as readonly StoredChain[]),
    read: (...range: Parameters<typeof read>) => attempt(() => read(...range)),
    append: (...given: Parameters<typeof append>) => transact(() => append(...given)),
    save: (chain: ChainRow, blocks: readonly BlockRow[]) =>
      transact(() => {
        // Deleting the chain also deletes its blocks, through the cascading foreign key.
        statements.forget.run(chain.chain_id)
        append(chain, blocks, '')
      }),
    close: () => db.close(),
  }
}

/**
 * Checks the indexes of an existing ledger file, and rebuilds the file if an index is damaged.
 * @returns A description of the repair, or undefined if nothing was repaired.
 */
function repairedIndexes(path: string): string | undefined {
  if (!existsSync(path)) return undefined
  const read = (db: DatabaseSync) =>
    db.exec(
      'SELECT chain_id FROM chains ORDER BY chain_id; SELECT max(height) FROM blocks GROUP BY chain_id',
    )
  try {
    withDatabase(path, read, { timeout: BUSY_TIMEOUT_MS })
    return undefined
  } catch (error) {
    // Errors other than corruption will surface when the file is used.
    if (primaryCode(error) !== CORRUPT) return undefined
    const kept = repairChainFile(path, TABLES, BUSY_TIMEOUT_MS)
    if (kept === undefined) throw error
    return `an index of ${path} was damaged. All blocks were copied into a new file, and the damaged one is now ${kept}`
  }
}

/**
 * Converts a SQLite error into a StorageError with advice that applies to ledgers. A file that is
 * not a database, or lacks the ledger tables, is reported as foreign and left unchanged.
 */
function ledgerError(error: unknown, path: string): unknown {
  const known = storageError(error, path)
  if (!(known instanceof StorageError)) return known
  const { message: said } = error as Error
  const isOther = known.code === 'storage_foreign' || /no such (?:column|table)/.test(said)
  if (isOther)
    return new StorageError(
      'storage_foreign',
      `${path} holds no ledger (${said}): name the file of one`,
      { cause: error },
    )
  const remedy = REMEDIES[known.code]
  return remedy === undefined
    ? known
    : new StorageError(known.code, `${path} ${remedy(said)}`, { cause: error })
}

/** Ledger-specific advice. The usual messages describe a node's storage and do not help here. */
const REMEDIES: Partial<Record<StorageErrorCode, (said: string) => string>> = {
  storage_damaged: (said) =>
    `is damaged (${said}): restore it from a copy. If only an index is damaged, the next start of its node repairs that`,
  storage_full: () =>
    'cannot grow, because only the reserve of its disk is free: no more records are added until the disk has more free space',
}

function emptyRemark(path: string): string | undefined {
  return isEmptyFile(path)
    ? `${path} was empty, so the ledger starts from scratch. If it had records before, stop the node and restore it from a copy`
    : undefined
}

function prepareStatements(db: DatabaseSync, path: string, isReadOnly: boolean) {
  // The ledger uses no write-ahead log, so between writes this one file holds the whole ledger and
  // can be copied elsewhere.
  if (!isReadOnly) db.exec(`PRAGMA journal_mode = TRUNCATE; PRAGMA synchronous = FULL; ${TABLES}`)
  const limit = isReadOnly ? undefined : createSizeLimit(db, path, Number.POSITIVE_INFINITY)
  return { limit, ...prepared(db, STATEMENTS) }
}

const STATEMENTS = {
  chains: `SELECT chain_id, consensus_config, crypto_config, created_at,
    (SELECT ifnull(max(height), -1) FROM blocks WHERE blocks.chain_id = chains.chain_id) AS height FROM chains ORDER BY chain_id`,
  read: 'SELECT height, block_hash, timestamp, block_json FROM blocks WHERE chain_id = ? AND height >= ? ORDER BY height LIMIT ?',
  last: 'SELECT height, block_hash FROM blocks WHERE chain_id = ? ORDER BY height DESC LIMIT 1',
  forget: 'DELETE FROM chains WHERE chain_id = ?',
  addChain:
    'INSERT INTO chains (chain_id, consensus_config, crypto_config, created_at) VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING',
  addBlock:
    'INSERT INTO blocks (chain_id, height, block_hash, timestamp, block_json) VALUES (?, ?, ?, ?, ?)',
}
