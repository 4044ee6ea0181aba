import { expect, it } from 'vitest'
import { READING_TOOLS } from '../../../src/tools/cli/mcp/reading-tools.ts'
import { gapLines } from '../../../src/tools/cli/output/gap-notice.ts'

const gap = { node: 'stock-2', reason: 'down', since: 1_800_000_000, until: 1_800_000_060 }

it('names five gaps with their times, and counts the others', () => {
  const lines = gapLines({ gaps: Array(6).fill(gap), more_gaps: 2 })
  expect(lines[0]).toMatch(/stock-2 from 2027.* to 2027.* is down/)
  expect(lines.slice(5)).toEqual(['There are 3 more gaps.'])
  expect(gapLines({})).toEqual([])
})

it.each(['work', 'trace', 'investigate'])('warns an agent of the gaps in %s', async (name) => {
  const answer = { status: 200, body: { gaps: [gap], work: [], changes: [] } }
  const findNode = async () => ({ with: () => ({ getJson: async () => answer }) }) as never
  const tool = READING_TOOLS.find((one) => one.name === name)
  const text = await tool?.answer({}, { findNode, signal: new AbortController().signal })
  expect(text).toContain('stock-2')
  expect(text).toContain('Do not conclude')
})
