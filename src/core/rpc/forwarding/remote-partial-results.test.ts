import { describe, expect, it } from 'vitest'
import { macroTurn } from '../../base/index.ts'
import type { RawJson } from '../../wire/index.ts'
import { PartialResultReceiver, partsText } from './remote-partial-results.ts'

function receiving() {
  const events: string[] = []
  const receiver = new PartialResultReceiver(
    {
      takesParts: true,
      part: async (part) => void events.push(`part ${(part as RawJson).text}`),
      progress: ({ percent }) => void events.push(`progress ${percent}`),
    },
    () => {},
  )
  const receive = (...report: Parameters<typeof partsText>) =>
    receiver.receive(partsText(...report), (taken) => events.push(`room ${taken}`))
  return { events, receive, receiver }
}

describe('partial results from another node', () => {
  it('are passed on in order, and each report with parts is acknowledged with the total', async () => {
    const { events, receive, receiver } = receiving()
    receive(0, ['1', '2'], { percent: 50, step: null }, false)
    receive(2, ['3'], undefined, false)
    receive(3, [], undefined, true)
    await receiver.finished()
    expect(events).toEqual(['progress 50', 'part 1', 'part 2', 'room 2', 'part 3', 'room 3'])
  })

  it('are complete if the function reported none', async () => {
    await expect(receiving().receiver.finished()).resolves.toBeUndefined()
  })

  it.each([
    ['an earlier', 1, true],
    ['the last', 0, false],
  ])('fail the call if %s report was lost', async (_, first, isLast) => {
    const { receive, receiver } = receiving()
    receive(first, ['1'], undefined, isLast)
    await macroTurn()
    await expect(receiver.finished()).rejects.toThrow('partial results were lost in transit')
  })
})
