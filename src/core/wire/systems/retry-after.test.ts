import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { carriedPause, retryAfterMs } from './retry-after.ts'

const NOW = 'Wed, 21 Oct 2026 07:28:00 GMT'
const LATER = 'Wed, 21 Oct 2026 07:28:30 GMT'
const pauseOf = (error: unknown) => retryAfterMs(error, Date.parse(NOW))

describe('the pause of an error', () => {
  it.each<[Record<string, string>, number]>([
    [{ 'Retry-After': '2' }, 2_000],
    [{ 'retry-after': '2', 'retry-after-ms': '1500' }, 1_500],
    [{ 'retry-after': LATER }, 30_000],
    [{ 'retry-after': LATER, date: 'Wed, 21 Oct 2026 07:28:20 GMT' }, 10_000],
    [{ 'retry-after': NOW, date: LATER }, 1_000],
    [{ 'retry-after': 'Wednesday, 21-Oct-26 07:28:30 GMT' }, 30_000],
    [{ 'retry-after': '0' }, 1_000],
    [{ 'retry-after-ms': '0' }, 1_000],
    [{ 'retry-after': '' }, 0],
    [{ 'retry-after': '1e999' }, 900_000],
    [{ 'retry-after': '-5' }, 0],
    [{ 'retry-after': 'soon' }, 0],
    [{}, 0],
  ])('with the headers %j is %i ms in each shape', (headers, ms) => {
    const ofAiSdk = { statusCode: 429, responseHeaders: headers }
    for (const cause of [
      new Response(null, { status: 429, headers }),
      { status: 429, headers },
      ofAiSdk,
      { lastError: ofAiSdk },
    ])
      expect([cause, new Error('outer', { cause })].map(pauseOf)).toEqual([ms, ms])
  })

  it.each([429, 503, 529])('is read for the status %i', (status) => {
    const headers = { 'retry-after': '3' }
    expect(pauseOf({ status, headers })).toBe(3_000)
    expect(pauseOf({ statusCode: status, responseHeaders: headers })).toBe(3_000)
  })

  it.each([
    { status: 403, headers: { 'retry-after': '3' } },
    { status: 429, message: '{"retryDelay":"3s"}' },
  ])('is read from %j too', (error) => {
    expect(pauseOf(error)).toBe(3_000)
  })

  it('takes a date without a zone as UTC', () => {
    vi.stubEnv('TZ', 'America/New_York')
    onTestFinished(() => void vi.unstubAllEnvs())
    expect(pauseOf({ status: 429, headers: { 'retry-after': 'Wed Oct 21 07:28:30 2026' } })).toBe(
      30_000,
    )
  })

  it("is read from Google's body, unless the quota is that of a day", () => {
    const bodyOf = (quotaId: string) =>
      JSON.stringify({ details: [{ quotaId }, { retryDelay: '1.5s' }] })
    expect(
      [
        { statusCode: 429, responseBody: bodyOf('RequestsPerMinute') },
        { status: 429, message: JSON.stringify({ message: bodyOf('RequestsPerMinute') }) },
        { statusCode: 429, responseBody: bodyOf('RequestsPerDay') },
        { statusCode: 400, responseBody: bodyOf('RequestsPerMinute') },
      ].map(pauseOf),
    ).toEqual([1_500, 1_500, 0, 0])
  })

  it.each([
    [30, 30_000],
    ['30', 30_000],
    [new Date(LATER), 30_000],
    [LATER, 30_000],
    [null, 0],
    [true, 0],
    ['', 0],
    [-1, 0],
  ])('with the member retryAfter %j is %i ms, also on another node', (retryAfter, ms) => {
    const nowMs = Date.parse(NOW)
    for (const error of [{ retryAfter }, carriedPause({ retryAfter }, nowMs)])
      expect(pauseOf(error)).toBe(ms)
  })

  it('is 0 for any other error', () => {
    const loop = new Error('loop')
    loop.cause = loop
    const others = [null, '429', loop, { status: 429 }, { status: 429, headers: { get: 1 } }]
    for (const error of [...others, { status: 500, headers: { 'retry-after': '1' } }])
      expect(pauseOf(error)).toBe(0)
  })
})
