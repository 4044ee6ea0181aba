import { expect, it } from 'vitest'
import { innermostCause } from './stored-error.ts'

const shown = (text: string) =>
  innermostCause(new Error('could not save', { cause: new Error(text) }))

it.each([
  [
    "Duplicate entry 'o'brien@x.com' for key 'users.email'",
    "Duplicate entry '…' for key 'users.email'",
  ],
  ['invalid input syntax for type uuid: "a" b "c"', 'invalid input syntax for type uuid: "…"'],
  ["Incorrect value: 'table 'x' y' for column 'age'", "Incorrect value: '…' for column 'age'"],
  [`bad value "a" ${'b '.repeat(600)}"`, 'bad value "…"'],
  ['Key (name)=(Alice) already exists.', 'Key (name)=…'],
  ['index: pin_1 dup key: { pin: 1234 }', 'index: pin_1 dup key: {…'],
  ["can't charge 4242424242424242 of alice@x.com", "can't charge … of …"],
])('blanks the values of a cause: %#', (text, message) => {
  expect(shown(text)).toEqual({ name: 'Error', message })
})

it.each([
  'null value in column "kind" of relation "messages" violates not-null constraint',
  'duplicate key value violates unique constraint "UQ_97672ac88f789774dd47f7c8be3"',
  "Cannot read properties of undefined (reading 'id')",
  'connect ECONNREFUSED 10.0.0.7:5432',
])('keeps the names in a cause: %s', (message) => {
  expect(shown(message)).toEqual({ name: 'Error', message })
})
