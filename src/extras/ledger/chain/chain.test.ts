import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { createLedgerWorld } from '../../../../test/support/ledger-world.ts'
import { sampled } from '../../../../test/support/sampled.ts'
import { compareClocks } from '../../../core/base/index.ts'
import {
  type Block,
  blockJson,
  createGenesis,
  decodeBlock,
  nextBlock,
  transactionProof,
} from './block.ts'
import { type Chain, chainJson, createChain, decodeChain, extended } from './chain.ts'
import { BlockError } from './errors.ts'
import { createSigner } from './keys.ts'
import { createTransaction, signTransaction } from './transaction.ts'

const world = createLedgerWorld()
const signer = createSigner('07'.repeat(32))
const transfer = (id: string, more: object = {}) =>
  createTransaction(world, { transaction_id: id, sender: 'node-a', receiver: 'node-b', ...more })

function chainOf(count: number, isSealed = false): Chain {
  let chain = createChain(world, { genesis: createGenesis(world, { miner: 'genesis', isSealed }) })
  for (let i = 1; i <= count; i++)
    chain = extended(world, chain, 'miner', [
      signTransaction(transfer(`tx-${i}`), signer),
      transfer(`more-${i}`),
    ])
  return chain
}

describe('a block', () => {
  const first = createGenesis(world, { miner: 'm', timestamp: 1700000000.5 })

  it('matches the recorded hashes, and is ordered after its predecessor in every respect', () => {
    expect(first.block_hash).toBe(
      '467061ee078952cf438ca6a2ba1252087fe3e8e596d8df644df40046d701cebe',
    )
    const transaction = createTransaction(world, {
      transaction_id: 'tx-1',
      sender: 'node-a',
      receiver: 'node-b',
      payload: '0102',
      timestamp: 1700000000.25,
      fee: 3,
      nonce: 7,
    })
    const next = nextBlock(createLedgerWorld(1700000010.5), first, {
      miner: 'm',
      transactions: [transaction],
    })
    expect(next).toMatchObject({
      height: 1,
      merkle_root: '4bec86513f23cec03dac8ba80b73cba12666d1ec11010094f06742932f7d55d2',
      block_hash: '865139d3c5a4298aa7be1ffcd1303dabd60be0213d6ed333811dfa9477dfb159',
    })
    expect(compareClocks(next.vector_clock, first.vector_clock)).toBe('after')
    expect(nextBlock(createLedgerWorld(1), next, { miner: 'm' }).timestamp).toBeGreaterThan(
      next.timestamp,
    )
    expect(() =>
      decodeBlock({ ...JSON.parse(blockJson(next)), merkle_root: first.block_hash }),
    ).toThrow('Merkle root does not match transactions')
    expect(() =>
      decodeBlock({ ...JSON.parse(blockJson(first)), merkle_root: first.block_hash }),
    ).toThrow('Merkle root must be empty when there are no transactions')
  })

  it('can prove that it contains a transaction without revealing the others', () => {
    const { latest } = chainOf(1)
    expect(transactionProof(latest, 1)).toMatchObject({
      root_hash: latest.merkle_root,
      proof_path: [{ is_right_sibling: false }],
    })
    expect(() => transactionProof(latest, 2)).toThrow(RangeError)
  })

  it.each<[object, string]>([
    [{ miner: '' }, 'Miner cannot be empty'],
    [{ difficulty: 0 }, 'Difficulty must be positive'],
    [{ nonce: -1 }, 'Nonce cannot be negative'],
    [{ timestamp: -1 }, 'Timestamp cannot be negative'],
    [{ block_id: '' }, 'Block ID cannot be empty'],
    [{ height: -1 }, 'Block height cannot be negative'],
  ])('with %j is refused', (wrong, message) => {
    expect(() => createGenesis(world, { miner: 'm', ...wrong })).toThrow(message)
  })
})

describe('a chain', () => {
  it('refuses unsigned content if signatures are required, and always refuses a modified transaction', () => {
    const strict = createChain(world, { crypto: { require_signatures: true } })
    expect(() => extended(world, strict, 'm', [transfer('a')])).toThrow(
      'at height 1: transaction a: it is not signed, but a signature is required',
    )
    expect(extended(world, strict, 'm', [signTransaction(transfer('a'), signer)]).height).toBe(1)
    const changed = createTransaction(world, {
      ...signTransaction(transfer('a'), signer),
      fee: 500,
    })
    expect(() => extended(world, createChain(world), 'm', [changed])).toThrow(
      'its signature does not match',
    )
  })

  it('is surpassed only by a chain with the same origin and more work', () => {
    const origin = createChain(world)
    const grown = (difficulty: number, count: number, from = origin) =>
      Array.from({ length: count }).reduce<Chain>(
        (chain) => chain.add(nextBlock(world, chain.latest, { miner: 'm', difficulty }), world.now),
        from,
      )
    const main = grown(1, 2)
    expect(main.isSurpassedBy(grown(2, 3))).toBe(true)
    expect(grown(2, 3).isSurpassedBy(main)).toBe(false)
    expect(main.isSurpassedBy(grown(2, 3, createChain(createLedgerWorld(5))))).toBe(false)
    // Claiming a high difficulty costs nothing here, and no hash covers it.
    expect(grown(1, 200).isSurpassedBy(grown(1_000_000, 1))).toBe(false)
  })

  it('refuses a duplicate transaction, in another block or in the same one', () => {
    const chain = chainOf(3)
    expect(() => extended(world, chain, 'm', [transfer('more-2')])).toThrow(
      'transaction more-2 is already in block 2',
    )
    expect(() => extended(world, chain, 'm', [transfer('x'), transfer('x')])).toThrow(
      'transaction x is already in block 4',
    )
  })

  it('reports the height and the mismatch of a block that does not follow', () => {
    const chain = chainOf(2)
    const foreign = extended(
      world,
      extended(world, chain.fork(chain.genesis.block_hash), 'm', []),
      'm',
      [],
    )
    const last = nextBlock(world, foreign.latest, { miner: 'm' })
    const message = `Invalid block: cannot be added to chain at height 3: it follows ${last.previous_hash}, but block 2 here is ${chain.latest.block_hash}`
    expect(() => chain.add(last, world.now)).toThrow(
      expect.objectContaining({ name: 'BlockError', height: 3, message }),
    )
    expect(() => chain.add(chain.at(1) as Block, world.now)).toThrow(
      'it has height 1, but 3 is next',
    )
    const strict = createChain(world, { rules: { authorities: ['oak'] } })
    expect(() => extended(world, strict, 'elm', [])).toThrow(
      'elm is not one of the authorities that may create blocks',
    )
    const work = createChain(world, { consensus: { consensus_type: 'proof_of_work' } })
    expect(() => extended(world, work, 'elm', [])).toThrow('does not begin with 0000')
  })

  it('is not modified when it is extended twice or forked from any of its blocks', () => {
    const chain = chainOf(3)
    const one = extended(world, chain, 'm', [transfer('one')])
    const other = extended(world, chain, 'm', [transfer('other')])
    expect([chain.height, chain.find('one'), one.find('other'), other.find('one')]).toEqual([
      3,
      undefined,
      undefined,
      undefined,
    ])
    expect([
      one.latest.transactions[0]?.transaction_id,
      other.latest.transactions[0]?.transaction_id,
    ]).toEqual(['one', 'other'])
    const fork = one.fork((chain.at(1) as Block).block_hash)
    expect([fork.id, fork.height, fork.summary().total_work, fork.find('tx-2')]).toEqual([
      'default_fork',
      1,
      2,
      undefined,
    ])
    expect(() => chain.fork('00')).toThrow('Block 00 not found')
  })

  it('contains only its own blocks, however many forks branch from it and from each other', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.nat(), fc.nat(), fc.boolean()), { minLength: 30, maxLength: 60 }),
        (steps) => {
          const chains = [{ chain: createChain(world), ids: [] as string[] }]
          for (const [step, [which, where, isFork]] of steps.entries()) {
            const from = chains[which % Math.min(chains.length, 4)] as (typeof chains)[number]
            const height = isFork ? where % (from.chain.height + 1) : from.chain.height
            const start = isFork
              ? from.chain.fork(from.chain.at(height)?.block_hash as string)
              : from.chain
            const id = `tx-${step}`
            chains.unshift({
              chain: extended(world, start, 'm', [transfer(id)]),
              ids: [...from.ids.slice(0, height), id],
            })
          }
          for (const { chain, ids } of chains) {
            expect(
              [...chain.blocks(1)].map(({ transactions: [first] }) => first?.transaction_id),
            ).toEqual(ids)
            expect(chain.summary()).toMatchObject({
              height: ids.length,
              total_transactions: ids.length,
            })
            for (let step = 0; step < steps.length; step++)
              expect(chain.find(`tx-${step}`) !== undefined).toBe(ids.includes(`tx-${step}`))
          }
        },
      ),
      { numRuns: sampled(30) },
    )
  })

  it('suggests a difficulty based on how fast blocks arrived', () => {
    const at = createLedgerWorld(1000)
    const paced = (seconds: number, difficulty: number, count = 6) => {
      let chain = createChain(at, { consensus: { difficulty_adjustment_interval: 5 } })
      for (let i = 0; i < count; i++) {
        at.now += seconds
        chain = chain.add(nextBlock(at, chain.latest, { miner: 'm', difficulty }), at.now)
      }
      return chain.nextDifficulty()
    }
    expect([
      paced(1, 4),
      paced(10, 4),
      paced(60, 4),
      paced(60, 1),
      paced(1, 80),
      paced(1, 7, 2),
    ]).toEqual([8, 4, 2, 1, 100, 7])
  })

  it('survives a round trip through its encoding', () => {
    for (const chain of [chainOf(4), chainOf(4, true)]) {
      const text = chainJson(chain)
      expect(chainJson(decodeChain(text, world.now))).toBe(text)
      expect(chainJson(decodeChain(JSON.parse(text), world.now))).toBe(text)
    }
    expect(() => decodeChain('[]', 0)).toThrow('a chain must be a JSON object')
    expect(() => decodeChain('{', 0)).toThrow('a chain must be a JSON object: ')
  })

  it('is refused if blocks are missing, reordered or duplicated', async () => {
    const document = JSON.parse(chainJson(chainOf(6, true))) as { blocks: object[] }
    const shapes = fc.constantFrom<(blocks: object[], i: number, j: number) => object[]>(
      (blocks, i) => blocks.toSpliced(Math.min(i, 4), 1),
      (blocks, i) => blocks.toSpliced(i, 0, blocks[i] as object),
      (blocks, i, j) => blocks.with(i, blocks[j] as object).with(j, blocks[i] as object),
    )
    await fc.assert(
      fc.property(shapes, fc.nat(5), fc.nat(5), (shape, i, j) => {
        fc.pre(i !== j)
        expect(() =>
          decodeChain({ ...document, blocks: shape(document.blocks, i, j) }, world.now),
        ).toThrow(BlockError)
      }),
    )
  })
})
