/**
 * Builds chains of any length. It measures appending to them, and verifying signed blocks compared
 * with verifying only their signatures.
 */
import { createPublicKey, verify } from 'node:crypto'
import { createRealEnv, silentLog } from '../../src/core/base/index.ts'
import type { BlockRow, ChainRows } from '../../src/core/storage/index.ts'
import {
  type Block,
  blockJson,
  type Chain,
  createChain,
  createDao,
  createGenesis,
  createGovernance,
  createLedger,
  createSigner,
  createTransaction,
  nextBlock,
  signingText,
  signTransaction,
  verifyChain,
} from '../../src/ledger.ts'
import { serveRole } from '../role.ts'

const SHORT = 100
const signer = createSigner('07'.repeat(32))
let long: Chain | undefined
let signed: SignedChain | undefined

interface SignedChain {
  readonly rows: readonly BlockRow[]
  readonly signatures: readonly (readonly [text: Buffer, signature: Buffer])[]
}

const operations = {
  /** Builds the long chain. */
  prepareLong({ blocks }: { readonly blocks: number }): void {
    long = grown(newChain(), blocks)
  },
  /**
   * Returns the blocks appended per second of processor time, which hardly depends on other load on
   * the machine.
   */
  appendToLong({ blocks }: { readonly blocks: number }): number {
    return rateOf(blocks, () => {
      long = grown(long as Chain, blocks)
    })
  },
  appendToShort({ blocks }: { readonly blocks: number }): number {
    const short = grown(newChain(), SHORT)
    return rateOf(blocks, () => grown(short, blocks))
  },

  /**
   * Returns the governance steps per second for an organisation that records its votes on the long
   * or the short chain.
   */
  async govern({
    isLong,
    steps,
  }: {
    readonly isLong: boolean
    readonly steps: number
  }): Promise<number> {
    const ledger = createLedger(
      { env: createRealEnv({ log: silentLog }) },
      isLong ? (long as Chain) : grown(newChain(), SHORT),
    )
    const governance = createGovernance(
      ledger,
      createDao({ name: 'Crew', description: 'Decides', chain: ledger.head }),
    )
    const before = process.cpuUsage()
    for (let i = 0; i < steps; i++)
      await governance.addMember({ member_id: `member-${i}`, voting_power: 1 })
    const { system, user } = process.cpuUsage(before)
    return (steps * 1e6) / (system + user)
  },

  prepareSigned({ blocks }: { readonly blocks: number }): void {
    let latest: Block = createGenesis({ miner: 'oak', isSealed: true })
    const rows = [rowOf(latest)]
    const signatures: SignedChain['signatures'][number][] = []
    while (rows.length < blocks) {
      const transaction = signTransaction(transfer(rows.length), signer)
      signatures.push([
        Buffer.from(signingText(transaction)),
        Buffer.from(transaction.signature, 'hex'),
      ])
      latest = nextBlock(latest, { miner: 'oak', transactions: [transaction] })
      rows.push(rowOf(latest))
    }
    signed = { rows, signatures }
  },
  /** Returns the blocks verified per second, and the number of progress reports. */
  async verifyBlocks(): Promise<{ readonly rate: number; readonly reports: number }> {
    const { rows } = signed as SignedChain
    const chain = {
      chain_id: 'signed',
      consensus_config: '{}',
      crypto_config: '{"require_signatures": true}',
      created_at: 0,
    }
    const stored: Pick<ChainRows, 'chains' | 'read'> = {
      chains: async () => [{ ...chain, height: rows.length - 1 }],
      read: async (_id, height, max) => rows.slice(height, height + max),
    }
    let reports = 0
    const startedMs = performance.now()
    await verifyChain(stored, { now: Date.now() / 1000, onProgress: () => reports++ })
    return { rate: (rows.length * 1000) / (performance.now() - startedMs), reports }
  },
  /** Returns the signatures verified per second, sequentially and without any other work. */
  verifySignatures(): number {
    const { signatures } = signed as SignedChain
    const key = createPublicKey({
      key: Buffer.from(`302a300506032b6570032100${signer.publicKey}`, 'hex'),
      format: 'der',
      type: 'spki',
    })
    const startedMs = performance.now()
    for (const [text, signature] of signatures)
      if (!verify(null, text, key, signature)) throw new Error('a signature does not fit')
    return (signatures.length * 1000) / (performance.now() - startedMs)
  },
}

function newChain(): Chain {
  return createChain({ genesis: createGenesis({ miner: 'oak', isSealed: true }) })
}

function transfer(index: number) {
  return createTransaction({ sender: 'oak', receiver: 'elm', data: { crates: index } })
}

function grown(chain: Chain, blocks: number): Chain {
  let held = chain
  for (let i = 0; i < blocks; i++) {
    const block = nextBlock(held.latest, { miner: 'oak', transactions: [transfer(i)] })
    held = held.add(block, block.timestamp)
  }
  return held
}

function rateOf(blocks: number, work: () => void): number {
  const before = process.cpuUsage()
  work()
  const { system, user } = process.cpuUsage(before)
  return (blocks * 1e6) / (system + user)
}

function rowOf(block: Block): BlockRow {
  return {
    height: block.height,
    block_hash: block.block_hash,
    timestamp: block.timestamp,
    block_json: blockJson(block),
  }
}

export type LedgerRole = typeof operations
serveRole(operations)
