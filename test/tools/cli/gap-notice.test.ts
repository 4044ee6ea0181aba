import { expect, it } from 'vitest'
import { READING_TOOLS } from '../../../src/tools/cli/mcp/reading-tools.ts'
import { gapLines } from '../../../src/tools/cli/output/gap-notice.ts'

const gap = { node: 'stock-2', reason: 'down', since: 1_800_000_000, until: 1_800_000_060 }

it('names a gap with its time', () => {
  expect(gapLines({ gaps: [gap] })).toEqual([
    expect.stringMatching(/stock-2 from 2027.* to 2027.* the node is down/),
  ])
  expect(gapLines({})).toEqual([])
})

it('has one line for each reason, which names five nodes and counts the others', () => {
  const restarted = [...'abcdefga'].map((node) => ({ ...gap, node, reason: 'restarted' }))
  expect(gapLines({ gaps: [gap, ...restarted], more_gaps: 2 })).toEqual([
    expect.stringMatching(/stock-2 from 2027.* to 2027.* the node is down/),
    expect.stringMatching(
      /^Data of a, b, c, d, e and 2 more between 2027.* and 2027.* the nodes restarted without it/,
    ),
    'There are 2 more gaps.',
  ])
})

it.each(['work', 'trace', 'investigate'])('warns an agent of the gaps in %s', async (name) => {
  const answer = { status: 200, body: { gaps: [gap], work: [], changes: [] } }
  const findNode = async () => ({ with: () => ({ getJson: async () => answer }) }) as never
  const tool = READING_TOOLS.find((one) => one.name === name)
  const text = await tool?.answer({}, { findNode, signal: new AbortController().signal })
  expect(text).toContain('stock-2')
  expect(text).toContain('Do not conclude')
})
