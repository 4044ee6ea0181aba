import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { CONSUMER_SILENT } from '../../wire/index.ts'
import { endingOf } from '../doctor/cases.ts'
import { remedyForError } from '../doctor/error-remedies.ts'
import { errorPattern } from '../work/names.ts'
import { errorForms, hasErrorPattern, isErrorLike, REDACTED } from './error-forms.ts'

const STRICT = errorForms(true)

it.each([
  ['no mailbox ada@example.com', 'no mailbox …'],
  ['card 4242 4242 4242 4242 of +49 30 1234567', 'card … of …'],
  ['no customer "Ada Lovelace"', 'no customer "…"'],
  ['Key (name)=(Ada (a)) already exists.', 'Key (name)=(…) already exists.'],
  ["Duplicate entry 'O'Hara' for key 'users.name'", "Duplicate entry '…' for key 'users.name'"],
  [`insert into "t" values ('Ada') - deadlock`, `insert into "t" values ('…') - deadlock`],
  ['{"status":"sent","message":"Hi Ada"}', '{"status":"…","message":"…"}'],
  ['{"error":null,"message":"Hi Ada"}', '{"error":null,"message":"…"}'],
  ['refused {"message":"hi","ids":[7,"a"]}', 'refused {"message":"…","ids":[…,"…"]}'],
  [
    'Invalid `db.t.create()` invocation: { data: { name: "Ada" } } Argument `age` is missing.',
    'Invalid `db.t.create()` invocation: Argument `age` is missing.',
  ],
])('removes the values from %s', (text, form) => {
  expect([REDACTED.text(text), REDACTED.text(form)]).toEqual([form, form])
})

it.each([
  "Cannot read properties of undefined (reading 'sku')",
  'null value in column "name" of relation "customers" violates not-null constraint',
  'order 17 not found',
  '{"status":404,"message":"No such model"}',
  'status 404: {"error":{"message":"There is no model small-2024."}}',
  '429 {"error":{"message":"Rate limit reached","code":"rate_limit"}}',
])('keeps %s by default', (text) => {
  expect(REDACTED.text(text)).toBe(text)
})

it('keeps no word of a message in the strict form, and nothing that follows that form', async () => {
  const part = fc.constantFrom(
    'Ada',
    'ADA',
    ': ',
    ' ',
    '\n',
    '[',
    ']',
    'TypeError: ',
    'HTTP 500',
    "step 'save' failed: ",
    'ECONNRESET',
    'timed out',
  )
  await fc.assert(
    fc.property(fc.array(part), (parts) => {
      const form = STRICT.text(`${parts.join(' ')} Ada`)
      expect(form).not.toMatch(/ada/i)
      for (const forms of [STRICT, REDACTED]) expect(forms.text(`${form} c2VhbGVk`)).toBe(form)
    }),
  )
})

const PHRASES = [
  CONSUMER_SILENT,
  ...`connect ECONNREFUSED 10.0.0.7:5432; the request for Ada timed out; status code 503; HTTP 504
    TypeError: Ada is unknown; column "ada" does not exist; permission denied for table ada; 429
    no partition of relation "ada"; WRONGPASS; NOSCRIPT; OOM; READONLY; 57P01; SQLSTATE 42703
    DEPTH_ZERO_SELF_SIGNED_CERT; Error: aborted; ws://ada; quota; rate_limit; DEADLINE_EXCEEDED
    timeoutMs is wrong; AdaTimeoutError; ADA_TIMEOUT; the socket was closed; no leader; HTTP 401
    Deadlock Detected; too many clients already; violates unique constraint; QueueFullError
    could not serialize access; 25P03; MISCONF
    ENOENT EPERM EEXIST EACCES; ENOSPC; could not be reached`.split(/; |\n +/),
]

it('lets the doctor decide alike by a text and by its strict form', () => {
  const verdict = (text: string) => [endingOf(text), remedyForError(text)]
  for (const first of ['', ...PHRASES])
    for (const second of PHRASES) {
      const text = `${first} ${second}`.trim()
      const form = STRICT.text(text)
      expect(verdict(form), `${text} as ${form}`).toEqual(verdict(text))
      expect(STRICT.text(form)).toBe(form)
      expect(form).not.toMatch(/\[.*ada/i)
    }
})

it('names a SQLSTATE as the doctor does', () => {
  const error = Object.assign(new Error('Spalte fehlt'), { code: '42703' })
  expect(remedyForError(STRICT.text(error.message, error))).toContain('migration')
})

it('logs the status and the numeric codes by default', () => {
  const facts = { code: 14, rpcCode: 1003, status: 402, statusCode: 402 }
  expect(REDACTED.copy(Object.assign(new Error('no'), facts))).toMatchObject(facts)
})

it('finds an error by each of its forms, and no other error', () => {
  const whole = 'TypeError: Failed query: select $1\nparams: Ada'
  for (const form of [whole, REDACTED.text(whole), STRICT.text(whole)])
    for (const text of [whole, 'RangeError: no stock']) {
      expect(isErrorLike(text, form)).toBe(text === whole)
      expect(hasErrorPattern(text, errorPattern(form))).toBe(text === whole)
    }
})
