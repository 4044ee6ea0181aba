import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  createVirtualTime,
  isTransientError,
  NODE_STOPPED_TEXT,
  silentLog,
} from '../../core/base/index.ts'
import {
  answeredError,
  encodeRpcError,
  NODE_STOPPING,
  type RpcError,
  remoteFailure,
  thrownClassOf,
} from '../../core/wire/index.ts'
import { UserErrors } from './user-errors.ts'

const SECRETS = [
  'PostgreSQL at secret:5432/shop cannot be used now',
  'connect ECONNREFUSED secret',
  'no answer from ws://secret:10000 in time',
  'secret.internal:8080 answered 500',
  'secret 10.0.0.7:6379 is gone',
  'secret [fd00::7]:6379 is gone',
  "ENOENT: no such file or directory, open 'secret'",
  'the disk of /var/lib/secret is full',
  'Cannot find secret.ts:12:5',
  'duplicate key value violates unique constraint "secret"',
]
const FOR_USERS = [
  'the card was declined',
  'room:42 closes at 18:30:15',
  'see https://example.org/help/orders, or /account/orders',
  'report.pdf has 1.5 MB: use 10.0.0.0/8',
]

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
  refusal: (text) => encodeRpcError('1', { code: 403, message: 'forbidden', details: text }),
  forwarded: (text) =>
    result({ error: text, command: 'f', error_type: 'Error', ...failed(`Error: ${text}`) }),
  graph: (text) => encodeRpcError('1', failed({ error: text, command: 'f', error_type: 'Error' })),
  job: (text) => result([report(text)]),
  output: (text) => result({ chunks: [], end: { state: 'failed', error: text } }),
  submit: (text) => result({ error_message: text, error_code: 'storage_failed' }),
  topic: (text) => JSON.stringify({ role: 'pubsub-ack', success: false, error: text }),
  batch: (text) => JSON.stringify({ role: 'pubsub-ack', error: null, refused: [[0, text]] }),
  cache: (text) => JSON.stringify({ role: 'cache-response', error_message: text }),
}

describe.each(Object.entries(FRAMES))('the error of a %s', (_, frameOf) => {
  it.each(SECRETS)('goes to the log instead of the user: %s', (text) => {
    const { errors, lines } = filter()
    expect(errors.frame(frameOf(text))).not.toContain('secret')
    expect(lines.join()).toContain('secret')
  })

  it.each(FOR_USERS)('reaches the user: %s', (text) => {
    const { errors, lines } = filter()
    expect(JSON.parse(errors.frame(frameOf(text)))).toEqual(JSON.parse(frameOf(text)))
    expect(lines).toEqual([])
  })
})

describe('the filter of errors', () => {
  const { errors } = filter()

  it.each([
    'The column "email" is missing',
    'The column "email" does not exist in your file',
    'column "email" is required',
    'missing column "email"',
    'unknown role "editr"',
    'cannot find column "price"',
    'Row 3 has no value in column "email"',
    'Invalid date in column "birthday" of row 7',
    'You need the role "editor" for this',
    'Only users with role "admin" may delete a project',
    'A database "customers" already exists in your workspace',
    'The relation "spouse" is not allowed for a minor',
    'orders.csv:17: the price is not a number',
    'Report.Q3.XLSX:204: the date is in the future',
    'settings.json:12 has a trailing comma',
    'John 3.16:18 is no verse, and 2.35:10 is no ratio',
    'The address must begin with wss:// or https://',
    'Links with file:// are not allowed',
    'Upload a .sqlite file',
    'Remove node_modules from your archive',
    'C:\\fakepath\\photo.png is too large',
    'This plan violates the budget constraint',
    'Of your three coupons, none qualifies',
    'The course is not about prisma.',
    'The shop opens\n  at noon\n\nat the latest',
  ])('passes a message that does not describe the server: %s', (text) => {
    expect([errors.text(text), errors.text(`Error: ${text}`)]).toEqual([text, `Error: ${text}`])
  })

  it.each([
    'column "secret" does not exist',
    'column "secret" not found in data type users',
    'cannot reach secret.log:9092',
    'Could not save because column "secret" does not exist',
    'relation "secret" does not exist',
    'no partition of relation "secret" found for row',
    'database "secret" does not exist',
    'role "secret" is not permitted to log in',
    'column "secret" is of type integer but expression is of type text',
    'column "secret" must appear in the GROUP BY clause or be used in an aggregate function',
    'null value in column "secret" violates not-null constraint',
    'insert or update on table "secret" violates foreign key constraint "a"',
    'permission denied for database "secret"',
    'cannot insert a non-DEFAULT value into column "secret"',
    'too many connections for role "secret"',
    'no pg_hba.conf entry for host "a", user "b", database "secret", no encryption',
    'password authentication failed for user "secret"',
    'Invalid `prisma.secret.create()` invocation',
    'Failed query: select * from secret',
    'secret.internal:81: connection refused',
    'cannot open C:\\secret\\data',
    'cannot open secret.sqlite',
    'cannot load /app/node_modules/secret',
    'cannot import file:///secret',
    'no answer from redis://[fd00::7]/secret',
    '2 known, none qualifies: secret',
  ])('hides the stored text of a server error: %s', (text) => {
    expect(errors.text(`Error: ${text}`)).not.toContain('secret')
  })

  it.each<[string, () => unknown]>([
    ['the file system', () => readFileSync('/secret/file')],
    ['the loader', () => createRequire('/secret/main.js')('./missing')],
  ])('hides a real error of %s, and its stack', (_name, fail) => {
    expect.assertions(2)
    try {
      fail()
    } catch (error) {
      for (const text of [String(error), String(Object(error).stack)])
        expect(errors.text(text)).not.toMatch(/secret|\n/)
    }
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
    expect(seen).toEqual(Array(5).fill(['sold out']))
  })

  it('hides the errors of drivers and of the storage, whatever they say', () => {
    for (const name of ['error', 'PrismaClientInitializationError', 'StorageError'])
      expect(errors.text(`${name}: secret`)).toMatch(/^(StorageError: )?the server could not/)
  })

  it("keeps a client's decision to try again", async () => {
    const names = fc.constantFrom('Error', 'StorageError', 'NestedCallError', 'NodeLostError')
    const phrases = fc.subarray([NODE_STOPPED_TEXT, 'fabric_route_not_found', 'NestedCallError: '])
    const decisionOn = (frame: string) => {
      const { error, r } = JSON.parse(frame)
      const thrown: RpcError = answeredError(error ?? remoteFailure(r.call))
      return [isTransientError(thrown, true), thrownClassOf(thrown)]
    }
    await fc.assert(
      fc.property(names, phrases, fc.constantFrom(...SECRETS), (name, said, secret) => {
        const text = [secret, ...said].join(', ')
        for (const frame of [
          encodeRpcError('1', failed(`${name}: ${text}`)),
          result({ error: text, command: 'f', error_type: name }),
        ])
          expect(decisionOn(errors.frame(frame))).toEqual(decisionOn(frame))
      }),
    )
    const stopping = errors.text(`${NODE_STOPPING} at ws://secret:1; retry after 3 s`)
    expect(stopping).toMatch(/^OverloadedError: the node is stopping.*retry after 3 s$/)
  })
})
