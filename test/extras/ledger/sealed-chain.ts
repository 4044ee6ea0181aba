/**
 * Stores a sealed chain in a file, and checks that no byte of it can be changed without detection.
 */
import { DatabaseSync } from 'node:sqlite'
import * as fc from 'fast-check'
import { expect } from 'vitest'
import type { BlockRow, ChainRow, ChainRows } from '../../../src/core/storage/index.ts'
import {
  type Chain,
  createChain,
  createGenesis,
  createSigner,
  createTransaction,
  openLedger,
  signTransaction,
  verifyChain,
} from '../../../src/ledger.ts'

/**
 * @param blocks The number of blocks after the genesis block. Each contains one signed transaction.
 */
export async function storeSealedChain(file: string, blocks: number): Promise<Chain> {
  const signer = createSigner('07'.repeat(32))
  const genesis = createGenesis({ miner: 'oak', isSealed: true })
  await using ledger = await openLedger(
    file,
    createChain({ id: 'sealed', genesis, crypto: { require_signatures: true } }),
  )
  await Promise.all(
    Array.from({ length: blocks }, (_, i) =>
      ledger.append('oak', [
        signTransaction(
          createTransaction({ sender: 'oak', receiver: 'elm', data: { crates: i, to: 'Köln' } }),
          signer,
        ),
      ]),
    ),
  )
  return ledger.chain
}

/**
 * Changes each byte of the first, the second and the last block in turn, and expects verification
 * to fail. The file itself is not modified.
 */
export async function expectChangedBytesRefused(file: string): Promise<void> {
  const db = new DatabaseSync(file, { readOnly: true })
  const [row] = db.prepare('SELECT * FROM chains').all() as unknown as [ChainRow]
  const blocks = db.prepare('SELECT * FROM blocks ORDER BY height').all() as unknown as BlockRow[]
  db.close()
  const rowsOf = (held: readonly BlockRow[]) =>
    ({
      chains: async () => [row],
      read: async (_id: string, from: number, max: number) => held.slice(from, from + max),
    }) as unknown as ChainRows
  expect(await verifyChain(rowsOf(blocks), { now: Date.now() / 1000 })).toMatchObject({
    blocks: blocks.length,
    is_sealed: true,
  })
  for (const index of [0, 1, blocks.length - 1]) {
    const block = blocks[index] as BlockRow
    const { block_json: text } = block
    const printable = await fc.sample(fc.integer({ min: 32, max: 126 }), { numRuns: text.length })
    const changes = printable.map((code, at) => [at, code] as const)
    // Also try backslashes, because a backslash changes the meaning of the next character.
    for (let at = 0; at < text.length; at += 10) changes.push([at, 92])
    for (const [at, code] of changes) {
      const other = String.fromCharCode(text.charCodeAt(at) === code ? code ^ 1 : code)
      const changed = { ...block, block_json: text.slice(0, at) + other + text.slice(at + 1) }
      const verdict = verifyChain(rowsOf(blocks.with(index, changed)), { now: Date.now() / 1000 })
      const message = expect.stringContaining(`Invalid block at height ${index}: `)
      await expect(verdict, `${other} at ${at} of ${text}`).rejects.toMatchObject({
        name: 'BlockError',
        message,
      })
    }
  }
}
