import { describe, expect, it } from 'vitest'
import { DeliveryOutcomes } from './delivery-outcomes.ts'

function setUp() {
  const outcomes = new DeliveryOutcomes()
  let nowMs = 0
  return {
    fail(times = 1, error = 'SMTP 550') {
      for (let time = 0; time < times; time++) {
        nowMs += 100
        outcomes.fail(error, true, nowMs, 1)
      }
    },
    handle(times = 1) {
      for (let time = 0; time < times; time++) outcomes.complete(10)
    },
    wait(ms: number) {
      nowMs += ms
    },
    streak: () => outcomes.streak(nowMs),
  }
}

describe('a queue of which every message fails', () => {
  it('is known with the error and since when, until messages are handled again', () => {
    const queue = setUp()
    queue.handle(50)
    queue.fail(94)
    queue.fail(1, 'SMTP 421')
    queue.wait(60_000)
    expect(queue.streak()).toMatchObject({
      ...{ beganMs: 100, messages: 95, acknowledged: 0 },
      errors: [{ error: 'SMTP 550', count: 94 }, { count: 1 }],
    })
    queue.handle()
    expect(queue.streak()).toBeUndefined()
  })

  it('still fails when one message in fifty is handled', () => {
    const queue = setUp()
    for (let round = 0; round < 3; round++) {
      queue.fail(50)
      queue.handle()
    }
    queue.fail(1)
    expect(queue.streak()).toMatchObject({ messages: 151, acknowledged: 3 })
  })

  it('is not one where bad messages are among good ones', () => {
    const queue = setUp()
    for (let round = 0; round < 20; round++) {
      queue.fail(2)
      queue.handle(2)
    }
    queue.fail(2)
    expect(queue.streak()).toMatchObject({ messages: 2 })
  })
})
