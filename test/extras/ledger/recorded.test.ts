/** Tests chains, trees and databases exactly as the Python implementation wrote them. */
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import {
  type Chain,
  chainJson,
  createChain,
  createMerkleTree,
  createSigner,
  decodeChain,
  nextBlock,
  openLedger,
  signingText,
  signTransaction,
  verifyLedger,
} from '../../../src/ledger.ts'
import { expectChangedBytesRefused, storeSealedChain } from './sealed-chain.ts'

const recorded = (name: string) => path.join(root, 'test', 'vectors', 'ledger', name)
const read = (name: string) => readFileSync(recorded(name), 'utf8')

let folder: string
beforeAll(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'mpreg-ledger-'))
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** Returns the text of one member of a document, with its numbers exactly as written. */
function memberText(text: string, name: string): string {
  const start = text.indexOf(`\n "${name}": `) + `\n "${name}": `.length
  return text.slice(start, text.lastIndexOf('\n}'))
}

describe('a recorded chain', () => {
  const document = JSON.parse(read('chain.json')) as {
    keys: Record<string, { private_key: string; public_key: string }>
    signed_with: Record<string, string>
    signing_text: Record<string, string>
    balances: Record<string, number>
    chain: object
  }
  const chain = decodeChain(memberText(read('chain.json'), 'chain'))
  const transactions = [...chain.blocks()].flatMap((block) => block.transactions)

  it('has the recorded texts, signatures and balances, and keeps its hashes when it is written again', () => {
    expect(
      Object.fromEntries(
        transactions.map((transaction) => [transaction.transaction_id, signingText(transaction)]),
      ),
    ).toEqual(document.signing_text)
    for (const [id, key] of Object.entries(document.signed_with)) {
      const transaction = chain.find(id)?.transaction as (typeof transactions)[number]
      expect(
        signTransaction(transaction, createSigner(document.keys[key]?.private_key ?? '')),
      ).toEqual(transaction)
    }
    for (const [node, balance] of Object.entries(document.balances))
      expect(chain.balance(node)).toBe(balance)
    expect(JSON.parse(chainJson(chain))).toEqual(document.chain)
    expect(decodeChain(chainJson(chain)).latest).toEqual(chain.latest)
  })

  it('is the same when decoded from a parsed value that has lost the formatting of its numbers', () => {
    expect(chainJson(decodeChain(document.chain))).toBe(chainJson(chain))
  })

  it('loads from a database, validates, and is written back character for character', async () => {
    const file = path.join(folder, 'again.sqlite')
    copyFileSync(recorded('chain.sqlite'), file)
    const ledger = await openLedger(file, createChain({ id: 'shipping' }))
    expect(chainJson(ledger.chain)).toBe(chainJson(chain))
    await ledger.close()
    const copy = path.join(folder, 'copy.sqlite')
    await (await openLedger(copy, chain)).close()
    const rows = (name: string) => {
      const db = new DatabaseSync(name, { readOnly: true })
      const all = ['chains', 'blocks'].map((table) => db.prepare(`SELECT * FROM ${table}`).all())
      db.close()
      return all
    }
    expect(rows(copy)).toEqual(rows(recorded('chain.sqlite')))
    expect(await verifyLedger(recorded('chain.sqlite'))).toMatchObject({
      chain_id: 'shipping',
      blocks: 7,
      transactions: 10,
      signed: 5,
    })
  })
})

describe('recorded Merkle trees', () => {
  const { trees } = JSON.parse(read('merkle.json')) as {
    trees: {
      leaf_count: number
      depth: number
      root_hash: string
      proof: { leaf_index: number }
      tree: { leaves: string[] }
    }[]
  }

  it.each(trees)(
    'with $leaf_count leaves have the recorded root, depth and proof',
    ({ depth, proof, root_hash, tree }) => {
      const built = createMerkleTree(tree.leaves.map((leaf) => Buffer.from(leaf, 'hex')))
      expect([built.root, built.depth, built.proof(proof.leaf_index)]).toEqual([
        root_hash,
        depth,
        proof,
      ])
      expect(built.toJSON()).toEqual(tree)
    },
  )
})

describe('a stored chain', () => {
  let file: string
  let chain: Chain

  beforeAll(async () => {
    file = path.join(folder, 'sealed.sqlite')
    // The chain is short because, for each changed byte, the signatures of all preceding blocks are
    // verified again.
    chain = await storeSealedChain(file, 3)
  })

  it('keeps the summary that it was stored with, and accepts only a block of the next height', async () => {
    await using ledger = await openLedger(file, createChain({ id: 'sealed' }))
    expect(ledger.chain.summary()).toEqual(chain.summary())
    expect(chain.height).toBe(3)
    const db = new DatabaseSync(file)
    const next = nextBlock(ledger.chain.latest, { miner: 'oak' })
    db.exec('DELETE FROM blocks WHERE height = 3')
    db.close()
    await expect(ledger.add(next)).rejects.toThrow('Block height mismatch: expected 3, got 4')
    expect([ledger.chain.height, ledger.head.height]).toEqual([3, 3])
    await expect(verifyLedger(file, { expected: chain.latest.block_hash })).rejects.toThrow(
      `block ${chain.latest.block_hash} is missing: chain sealed ends at height 2`,
    )
  })

  it('is rejected if any byte of any block is changed, and the error gives the height of the block', async () => {
    await expectChangedBytesRefused(file)
  })

  it('is reported as missing in an unrelated file, and is not created if the file does not exist', async () => {
    await expect(verifyLedger(path.join(folder, 'nowhere.sqlite'))).rejects.toThrow(
      'there is no file',
    )
    await expect(verifyLedger(recorded('dao.json'))).rejects.toThrow('holds no ledger')
    const other = path.join(folder, 'other.sqlite')
    new DatabaseSync(other).exec('CREATE TABLE notes (text TEXT)')
    await expect(verifyLedger(other)).rejects.toThrow(
      'holds no ledger (no such table: chains): name the file of one',
    )
  })
})
