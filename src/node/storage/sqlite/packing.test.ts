import { describe, expect, it } from 'vitest'
import type { Call } from '../../../jobs/storage/calls.ts'
import { type PostedAnswer, packAnswers, packCalls, unpackAnswers, unpackCalls } from './packing.ts'

describe('packing for transfer between threads', () => {
  it('preserves every call', () => {
    const message = { body: 'x', rank: 1, sentMs: 2.5, dueMs: null, keep: true }
    const calls: readonly Call[] = [
      ['queues', 'add', 'jobs', message],
      ['queues', 'add', 'jobs', { ...message, dueMs: 7, fingerprint: { text: 'f', endsMs: 9 } }],
      ['queues', 'add', 'jobs', { ...message, repeatKey: { text: 'key ü', endsMs: 9.5 } }],
      [
        'queues',
        'change',
        'jobs',
        [
          ['remove', 1],
          ['remove', 2],
        ],
      ],
      [
        'queues',
        'change',
        'jobs',
        [
          ['remove', 3],
          ['note', 4, 1, null],
        ],
      ],
      ['queues', 'change', 'jobs', []],
      ['keys', 'get', 'a', 'b', 0],
      ['queues', 'add', 'other', message],
    ]
    expect(unpackCalls(packCalls(calls))).toEqual(calls)
  })

  it('preserves every answer', () => {
    const answers: readonly PostedAnswer[] = [
      { value: { id: 1, isKept: false } },
      { value: undefined },
      { failure: { code: 'storage_full', message: 'it is full' } },
      { value: [1, 2] },
      { value: null },
      { value: { id: 2, isKept: true } },
    ]
    expect(unpackAnswers(packAnswers(answers))).toEqual(answers)
  })
})
