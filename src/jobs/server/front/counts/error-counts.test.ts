import { describe, expect, it } from 'vitest'
import { ErrorCounts } from './error-counts.ts'

describe('errors of messages', () => {
  it('are counted by what they say, not by ids, addresses and times in them', () => {
    const tally = new ErrorCounts()
    for (const error of [
      'SMTP 550 mailbox unavailable: anna@example.com',
      'SMTP 550 mailbox unavailable: ben@example.com',
      'SMTP 421 try again later',
      "order 'A-1' not found after 17 ms",
      "order 'B-22' not found after 230 ms",
      'no customer 01MAB7RTXQ8W5N2C4D6F8G0H2J',
      'no customer 01MAB7RTXQ8W5N2C4D6F8G0H2K',
    ])
      tally.add(error, 1)
    expect(tally.list().map(({ count, error }) => [count, error])).toEqual([
      [2, 'SMTP 550 mailbox unavailable: …'],
      [2, "order 'B-22' not found after 230 ms"],
      [2, 'no customer 01MAB7RTXQ8W5N2C4D6F8G0H2K'],
      [1, 'SMTP 421 try again later'],
    ])
  })

  it('are those of the messages that are still there', () => {
    const tally = new ErrorCounts()
    tally.add('timeout', 1)
    tally.add('timeout', 1_000)
    tally.add('refused', 1_000)
    tally.remove(tally.keyOf('refused'))
    expect(tally.list()).toEqual([{ error: 'timeout', count: 2, lastAt: 1_000, lately: 1 }])
  })

  it('are limited: those beyond the limit count together', () => {
    const tally = new ErrorCounts()
    const letters = 'abcdefghijklmnopqrstuvwxyz'
    for (const first of letters) for (const second of 'abc') tally.add(`${first}${second}`, 1)
    expect(tally.list()).toHaveLength(51)
    expect(tally.list()[0]).toMatchObject({ error: 'other errors', count: 28 })
  })
})
