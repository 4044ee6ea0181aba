/**
 * Checks that the cost of a ledger grows with the work done, not with the length of the chain. It
 * is measured in a separate process, as applications would run it.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Role, startRole } from '../../../bench/role.ts'
import type { LedgerRole } from '../../../bench/roles/ledger.ts'

const BLOCKS = 100_000

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1] as number
}

describe('a chain of 100,000 blocks', () => {
  let role: Role<LedgerRole>
  beforeAll(async () => {
    role = await startRole<LedgerRole>(new URL('../../../bench/roles/ledger.ts', import.meta.url))
  })
  afterAll(() => role?.stop())

  it('appends a block at no more than 1.5 times the cost on a chain of 100', async () => {
    await role.ask('prepareLong', { blocks: BLOCKS })
    const ratios: number[] = []
    for (let round = 0; round < 9; round++) {
      const short = await role.ask('appendToShort', { blocks: 2_000 })
      ratios.push(short / (await role.ask('appendToLong', { blocks: 2_000 })))
    }
    expect(median(ratios)).toBeLessThan(1.5)
  })

  it('records a step of an organisation at no more than 1.5 times the cost on a short chain', async () => {
    await role.ask('prepareLong', { blocks: BLOCKS })
    const ratios: number[] = []
    for (let round = 0; round < 5; round++) {
      const short = await role.ask('govern', { isLong: false, steps: 200 })
      ratios.push(short / (await role.ask('govern', { isLong: true, steps: 200 })))
    }
    expect(median(ratios)).toBeLessThan(1.5)
  })

  it('is verified at no less than 0.7 times the rate of checking its signatures alone, and reports progress', async () => {
    await role.ask('prepareSigned', { blocks: BLOCKS })
    const before = await role.ask('verifySignatures', undefined)
    const { rate, reports } = await role.ask('verifyBlocks', undefined)
    // Measures the baseline again, because the speed of the machine may have changed.
    const after = await role.ask('verifySignatures', undefined)
    expect(reports).toBe(BLOCKS / 1_000)
    expect(rate / ((before + after) / 2)).toBeGreaterThan(0.7)
  })
})
