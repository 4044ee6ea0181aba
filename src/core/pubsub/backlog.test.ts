import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../base/index.ts'
import { Backlog } from './backlog.ts'
import { UNKNOWN_ID } from './dropped-topics.ts'

const message = (topic: string) => ({
  topic,
  timestamp: 1,
  messageId: topic,
  publisher: 'p',
  text: '{}',
})

function createBacklog(bytesMax: number) {
  const { clock } = createVirtualEnv({ seed: 1 })
  const backlog = new Backlog(clock, { bytesMax, messagesPerTopicMax: 10, retentionSeconds: 60 })
  return { backlog, lacks: () => backlog.lacks([{ pattern: 'a', exact: true }], 60, () => false) }
}

describe('a backlog', () => {
  it('admits that it may lack messages of the run from which it was restored', () => {
    const { backlog, lacks } = createBacklog(1_000)
    expect(lacks().hasRestarted).toBe(false)
    backlog.restore({ message: message('b'), arrivedMs: 0, order: 0 })
    expect(lacks().hasRestarted).toBe(true)
  })

  it('still admits a loss when it has dropped more topics than it can remember', () => {
    const { backlog, lacks } = createBacklog(0)
    backlog.add(message('a'))
    expect(lacks().dropped).toEqual(['a'])
    for (let n = 0; n < 10_000; n++) backlog.add(message(`b.${n}`))
    expect(lacks().dropped).toEqual([UNKNOWN_ID])
  })
})
