/** Tests the ledger file under disk faults and outside interference. */
import fs, { mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { openChainDatabase } from '../../../src/core/storage/chains/chain-database.ts'
import { damagePages } from './damage-pages.ts'

const CHAIN = { chain_id: 'x', consensus_config: '{}', crypto_config: '{}', created_at: 0 }
const block = (height: number, block_json = '{}') => ({
  height,
  block_hash: `hash-${height}`,
  timestamp: height,
  block_json,
})

let folder: string
let path: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'mpreg-chains-'))
  path = join(folder, 'ledger.sqlite')
})
afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
  rmSync(folder, { recursive: true, force: true })
})

describe('the ledger file', () => {
  it('leaves part of the disk free, and stays unchanged if a block does not fit', () => {
    const bsize = 4_096
    const free = {
      type: 0,
      bsize,
      blocks: 2 ** 30,
      bfree: 0,
      bavail: (64 * 2 ** 20 + 300_000) / bsize,
      files: 0,
      ffree: 0,
      frsize: bsize,
    }
    vi.spyOn(fs, 'statfsSync').mockReturnValue(free)
    syncBuiltinESMExports()
    const chains = openChainDatabase({ path })
    chains.append(CHAIN, [block(0)], '')
    expect(() => chains.append(CHAIN, [block(1, 'x'.repeat(500_000))], 'hash-0')).toThrow(
      expect.objectContaining({
        code: 'storage_full',
        message: expect.stringMatching(
          /ledger\.sqlite cannot grow, .* until the disk has more free space$/,
        ),
      }),
    )
    chains.append(CHAIN, [block(1)], 'hash-0')
    expect(chains.chains()).toMatchObject([{ height: 1 }])
    chains.close()
  })

  it('rejects a block that does not follow the last one, whichever process wrote that', () => {
    const [one, other] = [openChainDatabase({ path }), openChainDatabase({ path })]
    one.append(CHAIN, [block(0), block(1)], '')
    other.save(CHAIN, [block(0), { ...block(1), block_hash: 'another' }])
    expect(() => one.append(CHAIN, [block(2)], 'hash-1')).toThrow(
      'block 1 is another there, not hash-1: another program has changed this chain',
    )
    expect(() => one.append(CHAIN, [block(1)], 'hash-0')).toThrow(
      'Block height mismatch: expected 2, got 1',
    )
    expect(other.read('x', 0, 10)).toHaveLength(2)
    one.close()
    other.close()
  })

  it('rejects writes once it has been removed or replaced by a copy, because they would be lost', () => {
    const chains = openChainDatabase({ path })
    chains.append(CHAIN, [block(0)], '')
    fs.copyFileSync(path, `${path}.copy`)
    fs.renameSync(`${path}.copy`, path)
    expect(() => chains.append(CHAIN, [block(1)], 'hash-0')).toThrow(
      'was removed or replaced while it was open',
    )
    rmSync(path)
    expect(() => chains.append(CHAIN, [block(1)], 'hash-0')).toThrow(
      'was removed or replaced while it was open',
    )
    chains.close()
  })

  it.each(['sqlite_autoindex_chains_1', 'sqlite_autoindex_blocks_1', 'blocks'])(
    'is repaired if an index is damaged, but never if a block is: %s',
    (name) => {
      const chains = openChainDatabase({ path })
      chains.append(
        CHAIN,
        Array.from({ length: 200 }, (_, height) => block(height)),
        '',
      )
      chains.close()
      damagePages(path, name, (pages) => pages.slice(-1))
      if (name === 'blocks') {
        const damaged = openChainDatabase({ path })
        expect(() => damaged.read('x', 0, 999)).toThrow('restore it from a copy')
        damaged.close()
        damagePages(path, 'sqlite_autoindex_blocks_1')
        expect(() => openChainDatabase({ path })).toThrow('restore it from a copy')
        expect(fs.readdirSync(folder).join()).not.toMatch(/damaged|copying/)
        return
      }
      const repaired = openChainDatabase({ path })
      expect(repaired.remark).toMatch(/All blocks were copied.*ledger\.sqlite\.damaged\./)
      expect(repaired.read('x', 0, 999)).toHaveLength(200)
      repaired.append(CHAIN, [block(200)], 'hash-199')
      repaired.close()
    },
  )

  it('returns large blocks a few at a time', () => {
    const chains = openChainDatabase({ path })
    chains.append(
      CHAIN,
      Array.from({ length: 5 }, (_, height) => block(height, 'x'.repeat(3_000_000))),
      '',
    )
    expect(
      [0, 2, 4, 5].map((height) => chains.read('x', height, 100).map((row) => row.height)),
    ).toEqual([[0, 1], [2, 3], [4], []])
    chains.close()
  })
})
