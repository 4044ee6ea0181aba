import { describe, expect, it } from 'vitest'
import { createLedgerWorld } from '../../../../test/support/ledger-world.ts'
import { createMemoryData, openMemoryStorage } from '../../../jobs/storage/index.ts'
import { createChain, extended } from './chain.ts'
import { chainLogs } from './chain-store.ts'
import { createLedger, openLedger } from './ledger.ts'
import { createTransaction } from './transaction.ts'

const env = createLedgerWorld()
const transfer = () => createTransaction(env, { sender: 'a', receiver: 'b' })

describe('a ledger', () => {
  it('exposes a block once it is stored, and stores blocks that arrive in the meantime together', async () => {
    const groups: number[] = []
    const rows = {
      ...chainLogs(openMemoryStorage(), 'x'),
      append: async (_chain: unknown, blocks: readonly unknown[]) =>
        void groups.push(blocks.length),
    }
    const ledger = createLedger({ env, rows }, createChain(env))
    const writes = [1, 2, 3].map(() => ledger.append('oak', [transfer()]))
    expect([ledger.head.height, ledger.chain.height]).toEqual([3, 0])
    expect((await Promise.all(writes)).map(({ height }) => height)).toEqual([1, 2, 3])
    expect([ledger.chain.height, groups]).toEqual([3, [1, 2]])
  })

  it('is unchanged when a block cannot be stored, and continues from there', async () => {
    const storage = chainLogs(openMemoryStorage(), 'x')
    let isFull = false
    const append: typeof storage.append = (...given) =>
      isFull ? Promise.reject(new Error('the disk is full')) : storage.append(...given)
    const ledger = await openLedger({ env, rows: { ...storage, append } }, createChain(env))
    isFull = true
    const lost = [ledger.append('oak', [transfer()]), ledger.append('oak', [transfer()])]
    for (const write of lost) await expect(write).rejects.toThrow('the disk is full')
    expect([ledger.head.height, ledger.chain.height]).toEqual([0, 0])
    isFull = false
    expect((await ledger.append('oak', [transfer()])).height).toBe(1)
  })

  it('restores its chain from any kind of storage', async () => {
    const data = createMemoryData()
    const begun = createChain(env, { id: 'x' })
    const first = await openLedger({ env, rows: chainLogs(openMemoryStorage(data), 'x') }, begun)
    for (let i = 0; i < 3; i++) await first.append('oak', [transfer()])
    const again = await openLedger(
      { env, rows: chainLogs(openMemoryStorage(data), 'x') },
      createChain(env, { id: 'x' }),
    )
    expect(again.chain.summary()).toEqual(first.chain.summary())
  })

  it('adopts a chain that extends its own, and refuses a foreign one', async () => {
    const ledger = createLedger({ env }, createChain(env))
    await ledger.replace(extended(env, ledger.chain, 'oak', [transfer()]))
    expect(ledger.chain.height).toBe(1)
    const foreign = createChain(createLedgerWorld(5))
    await expect(ledger.replace(foreign)).rejects.toThrow(
      `a foreign chain: its first block is ${foreign.genesis.block_hash}`,
    )
  })

  it('keeps its name and rules when it adopts a fork, continues from it immediately, and restores it after a restart', async () => {
    const rows = chainLogs(openMemoryStorage(), 'x')
    const begun = createChain(env, { id: 'x', rules: { authorities: ['oak', 'elm'] } })
    const ledger = await openLedger({ env, rows }, begun)
    for (let i = 0; i < 3; i++) await ledger.append('oak', [transfer()])
    const fork = extended(env, ledger.chain.fork(ledger.chain.at(1)?.block_hash as string), 'elm', [
      transfer(),
    ])
    const replaced = ledger.replace(fork)
    const next = ledger.append('oak', [transfer()])
    await replaced
    expect((await next).previous_hash).toBe(fork.latest.block_hash)
    const again = await openLedger({ env, rows }, createChain(env, { id: 'x' }))
    expect(again.chain.latest).toEqual(await next)
    expect([ledger.chain.id, ledger.chain.rules]).toEqual(['x', begun.rules])
    const stranger = extended(env, createChain(env, { genesis: begun.genesis }), 'ash', [])
    await expect(ledger.replace(stranger)).rejects.toThrow('ash is not one of the authorities')
  })
})
