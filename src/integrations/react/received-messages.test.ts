import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Message } from '../../client.ts'
import type { Clock } from '../../core/base/index.ts'
import { ReceivedMessages } from './received-messages.ts'

const WANTED_SECONDS = 60

describe('a subscription that is interrupted', () => {
  it('gets each message since its backlog began, once, however far each replay has come', async () => {
    const visit = fc.record({
      /** Messages are published after each of these pauses, while the component is hidden. */
      pauses: fc.array(fc.integer({ min: 1, max: 100 }), { maxLength: 700, size: 'max' }),
      /** The component is hidden again after this many messages. */
      taken: fc.nat(700),
    })
    await fc.assert(
      fc.property(fc.array(visit, { minLength: 1, maxLength: 5 }), (visits) => {
        let now = 1_000
        const clock = { wall: () => now } as Clock
        const received = new ReceivedMessages()
        const backlog: Message[] = []
        const shown: Message[] = []
        let from: number | undefined
        for (const { pauses, taken } of [...visits, { pauses: [], taken: 1e6 }]) {
          for (const pause of pauses) {
            now += pause
            backlog.push({ messageId: `${now}`, timestamp: now } as Message)
          }
          from ??= now - WANTED_SECONDS
          const since = now - (received.backlogSeconds(WANTED_SECONDS, clock) ?? 0)
          const replay = backlog.filter(({ timestamp }) => timestamp >= since).slice(0, taken)
          shown.push(...replay.filter((message) => received.add(message, clock)))
        }
        expect(shown).toEqual(backlog.filter(({ timestamp }) => timestamp >= (from ?? 0)))
      }),
    )
  })

  it('requests no backlog unless the hook has that option', () => {
    const received = new ReceivedMessages()
    for (const now of [1, 100])
      expect(received.backlogSeconds(undefined, { wall: () => now } as Clock)).toBeUndefined()
  })
})
