import { describe, expect, it } from 'vitest'
import type { Message, Subscription } from '../../../core/wire/index.ts'
import { Replay } from './replay.ts'

const subscription = { subscriptionId: 's', patterns: [] } as unknown as Subscription

function message(timestamp: number): Message {
  const messageId = `${timestamp}`
  return { topic: 'a', timestamp, messageId, publisher: 'p', text: messageId }
}

function sent(replay: Replay): string[] {
  const all: string[] = []
  while (!replay.isDone) {
    const { message, origin } = replay.next()
    all.push(`${origin} ${message.messageId}`)
  }
  return all
}

describe('a backlog that is replayed to a subscription', () => {
  it('is sent before live messages, merged with the backlogs of other nodes, without duplicates', () => {
    const replay = new Replay(subscription, [message(2)])
    replay.addLive(message(4), 100)
    replay.addMissed([message(1), message(2), message(3), message(4)])
    expect(replay.liveCharacters).toBe(1)
    expect(sent(replay)).toEqual(['backlog 1', 'backlog 2', 'backlog 3', 'live 4'])
    expect(replay.liveCharacters).toBe(0)
  })

  it('may have any length, because only buffered live messages are limited', () => {
    const one = message(1)
    const replay = new Replay(subscription, new Array<Message>(100_001).fill(one))
    expect(replay.addLive(one, 2)).toBe(true)
    expect(replay.addLive(one, 2)).toBe(true)
    expect(replay.addLive(one, 2)).toBe(false)
    let hasRoom = true
    for (let live = 4; live <= 100_000; live++) hasRoom = replay.addLive(one, 1e9)
    expect(hasRoom).toBe(true)
    expect(replay.addLive(one, 1e9)).toBe(false)
  })
})
