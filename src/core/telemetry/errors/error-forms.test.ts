import fc from 'fast-check'
import { expect, it } from 'vitest'
import { CONSUMER_SILENT } from '../../wire/index.ts'
import { endingOf } from '../doctor/cases.ts'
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
  'status 404: {"error":{"message":"There is no model small-2024."}}',
  '429 {"error":{"message":"Rate limit reached","code":"rate_limit"}}',
])('keeps %s by default', (text) => {
  expect(REDACTED.text(text)).toBe(text)
})

it('keeps no word of a message in the strict form, and nothing that follows that form', () => {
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
  fc.assert(
    fc.property(fc.array(part), (parts) => {
      const form = STRICT.text(`${parts.join(' ')} Ada`)
      expect(form).not.toMatch(/ada/i)
      for (const forms of [STRICT, REDACTED]) expect(forms.text(`${form} c2VhbGVk`)).toBe(form)
    }),
  )
})

it.each([
  CONSUMER_SILENT,
  'Error: connect ECONNREFUSED 10.0.0.7:5432',
  'Error: the request for Ada timed out',
  'Error: Request failed with status code 503',
  'HTTP 504',
  'TypeError: Ada is unknown',
])('lets the doctor tell an outage from a bug in the strict form of %s', (text) => {
  expect(endingOf(STRICT.text(text))).toBe(endingOf(text))
})

it('finds an error by each of its forms, and no other error', () => {
  const whole = 'TypeError: Failed query: select $1\nparams: Ada'
  for (const form of [whole, REDACTED.text(whole), STRICT.text(whole)])
    for (const text of [whole, 'RangeError: no stock']) {
      expect(isErrorLike(text, form)).toBe(text === whole)
      expect(hasErrorPattern(text, errorPattern(form))).toBe(text === whole)
    }
})
