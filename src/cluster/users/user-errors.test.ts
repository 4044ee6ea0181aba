import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  createVirtualTime,
  isTransientError,
  NODE_STOPPED_TEXT,
  silentLog,
  traceIdOf,
} from '../../core/base/index.ts'
import { SchemaError } from '../../core/wire/browser.ts'
import {
  answeredError,
  encodeRpcError,
  NODE_STOPPING,
  type RpcError,
  RUN_TIMED_OUT,
  remoteFailure,
  thrownClassOf,
} from '../../core/wire/index.ts'
import { UserErrors, type UserRequest } from './user-errors.ts'

const SECRETS = [
  'the key secret may not charge this card',
  'UserFacingError: secret',
  'RpcError: secret',
  'ValidationError: secret',
  'pay() refuses secret',
  'Command not found: the secret',
  'it offers no secret',
  'the first line\nsecret',
]
const REQUEST_ID = '01HZZZZZZZZZZZZZZZZZZZZZZZ'
const askedWith = (fun: string) =>
  ({
    request: { u: REQUEST_ID, cmds: [{ fun, kwargs: {} }] },
    source: { caller: {} },
  }) as never as UserRequest

function filter() {
  const lines: string[] = []
  const scope = { ...silentLog.scope('server'), warn: (line: string) => lines.push(line) }
  const log = { ...silentLog, scope: () => scope }
  return { errors: new UserErrors({ clock: createVirtualTime().clock, log }), lines }
}

const failed = (details: unknown) => ({ code: 1003, message: 'RPC execution failed', details })
const result = (value: unknown) => JSON.stringify({ r: { call: value }, error: null, u: '1' })
const report = (error: string) => ({ job_id: 'a', state: 'failed', error, waits_for: [] })

/** Each form in which the text of an error travels to a client. */
const FRAMES: Record<string, (text: string) => string> = {
  call: (text) => encodeRpcError('1', failed(`Error: ${text}`)),
  timeout: (text) => encodeRpcError('1', { code: 1004, message: text, details: null }),
  schema: (text) =>
    encodeRpcError(
      '1',
      new SchemaError(`invalid event on a: payload: ${text.replace('\n', ' ')}`, []).toObject(),
    ),
  details: (text) => encodeRpcError('1', failed({ text })),
  forwarded: (text) =>
    result({ error: text, command: 'f', error_type: 'Error', ...failed(`Error: ${text}`) }),
  graph: (text) => encodeRpcError('1', failed({ error: text, command: 'f', error_type: 'Error' })),
  job: (text) => result([report(text)]),
  output: (text) => result({ chunks: [], end: { state: 'failed', error: text } }),
  submit: (text) => result({ error_message: text, error_code: 'storage_failed' }),
  cache: (text) => JSON.stringify({ role: 'cache-response', error_message: text }),
}

describe.each(Object.keys(FRAMES))('the error of a %s', (way) => {
  it.each(SECRETS)('is replaced by a sentence with a trace: %s', (text) => {
    const { errors, lines } = filter()
    const frame = errors.frame(
      FRAMES[way]?.(text) ?? '',
      askedWith(way === 'submit' ? 'queue_job_submit' : 'f'),
    )
    expect(frame).not.toContain('secret')
    if (way === 'details') return
    expect(frame).toMatch(/its log says why \(trace \w{32}\)/)
    expect(lines.join().includes('secret')).toBe(way !== 'job' && way !== 'output')
  })
})

describe('the filter of errors', () => {
  const { errors } = filter()

  it('names the trace of the call, or that of the job', () => {
    const traceId = 'ab'.repeat(16)
    const ofJob = result([{ ...report('secret'), trace_id: traceId }])
    expect(errors.frame(FRAMES.call?.('secret') ?? '', askedWith('f'))).toContain(
      traceIdOf(REQUEST_ID),
    )
    expect(errors.frame(ofJob, askedWith('queue_job_status'))).toContain(traceId)
  })

  it.each([
    [{ user_error: 'sold out' }, 'sold out'],
    [{ state: 'cancelled' }, 'the reason is not shown to users'],
    [{ state: 'cancelled', error: 'an operator cancelled it' }, 'an operator cancelled it'],
    [{ state: 'cancelled', error: RUN_TIMED_OUT }, RUN_TIMED_OUT],
    [{ state: 'expired', error: 'it waited too long' }, 'it waited too long'],
  ])('shows of a job with %j the error "%s"', (more, shown) => {
    const [seen] = JSON.parse(errors.frame(result([{ ...report('secret'), ...more }]))).r.call
    expect(seen).toEqual({ ...report(shown), state: seen.state })
  })

  it('leaves results and the chosen errors of functions as they are', () => {
    const chosen = { code: 409, message: SECRETS[2] as string, details: { at: SECRETS[3] } }
    const numbers = '{"r":{"a":{"error":"ws://a:1","n":[12345678901234567890,1.0]}},"error":null}'
    const frames = [encodeRpcError('1', chosen), numbers]
    expect(frames.map((frame) => errors.frame(frame))).toEqual(frames)
  })

  it('removes stack traces, causes, hops and the nodes on the way', () => {
    const stack = 'Error: sold\nout\n    at secret (main.js:1:1)\nError: sold out'
    const cause = { name: 'Error', message: 'secret' }
    const frames = [
      encodeRpcError('1', { ...failed(stack), explanation: { summary: 'secret' } }),
      JSON.stringify({ r: null, error: { ...failed('Error: sold out'), cause } }),
      JSON.stringify({ r: { a: 'sold out' }, error: null, trace: [{ node: 'secret' }] }),
      result([{ ...report('sold out\n    at secret (main.js:1:1)'), error_details: cause }]),
      result({ error: 'fabric_forward_failed', command: 'sold out', refused_by: 'secret' }),
    ]
    const seen = frames.map((frame) => errors.frame(frame).match(/sold out|secret/g))
    expect(seen).toEqual([null, null, ['sold out'], null, ['sold out']])
  })

  it("keeps a client's decision to try again", async () => {
    const names = fc.constantFrom('Error', 'StorageError', 'NestedCallError', 'NonRetryableError')
    const phrases = fc.subarray([NODE_STOPPED_TEXT, 'fabric_route_not_found', 'NestedCallError: '])
    const decisionOn = (frame: string) => {
      const { error, r } = JSON.parse(frame)
      const thrown: RpcError = answeredError(error ?? remoteFailure(r.call))
      return [isTransientError(thrown, true), thrownClassOf(thrown) ?? 'Error']
    }
    await fc.assert(
      fc.property(
        names,
        phrases,
        fc.constantFrom(...SECRETS.slice(0, -1)),
        (name, said, secret) => {
          const text = [secret, ...said].join(', ')
          for (const frame of [
            encodeRpcError('1', failed(`${name}: ${text}`)),
            result({ error: text, command: 'f', error_type: name }),
          ])
            expect(decisionOn(errors.frame(frame))).toEqual(decisionOn(frame))
        },
      ),
    )
    const details = `${NODE_STOPPING} at ws://secret:1; retry after 3 s`
    const stopping = errors.failure({ code: 503, message: 'overloaded', details }).details
    expect(stopping).toMatch(/^OverloadedError: the node is stopping[^/]*retry after 3 s$/)
  })
})
