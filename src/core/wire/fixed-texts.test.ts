import { describe, expect, it } from 'vitest'
import * as fixedTexts from './fixed-texts.ts'

const texts = { ...fixedTexts }

/** Messages as released nodes write them, each with the data that it carries. */
const PHRASES = [
  ['SIZE_LIMIT_TEXT', 'Message too large: over 1024 bytes', 1024],
  ['RETRY_AFTER_TEXT', 'OverloadedError: too many requests; retry after 0.5 s', 0.5],
  [
    'UNREACHED_MEMBERS_TEXT',
    'has a leader (out of reach: ws://a:1, ws://b:1)',
    ['ws://a:1', 'ws://b:1'],
  ],
  ['MISSING_FUNCTION_TEXT', 'it offers no queue_job_status. A Python node', 'queue_job_status'],
  [
    'CLUSTER_MISMATCH_TEXT',
    'Connection rejected: cluster_id mismatch. Local: eu.1, Remote: us.2. Cross-federation',
    { local: 'eu.1', remote: 'us.2' },
  ],
  ['DIAL_STATUS_TEXT', 'WebSocket connection failed: ws://a:1 answered 401: no token', 401],
  ['FAILED_RUN_TEXT', 'Error: declined (run order-7)', 'order-7'],
  ['LOCK_HOLDER_TEXT', 'cron at 10.0.0.1:4711', { program: 'cron', remote: '10.0.0.1:4711' }],
] as const

describe('the phrases that carry data', () => {
  it.each(PHRASES)('%s is read and written as the protocol has it', (name, message, data) => {
    expect(texts[name].read(message)).toEqual(data)
    expect(message).toContain(texts[name].write(data as never))
    expect(texts[name].read('the disk is full')).toBeUndefined()
  })

  it.each([
    ['ws://a:1 answered 401: no token', true],
    ['ws://a:1 answered 403: wrong origin', false],
    ['Connection rejected: a peer credential is required.', true],
    ["Connection rejected: the token 'web' admits clients, not nodes.", true],
  ])('recognises whether "%s" refuses a credential', (message, isRefusal) => {
    expect(texts.isCredentialRefusal(message)).toBe(isRefusal)
  })
})
