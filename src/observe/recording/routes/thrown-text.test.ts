import { expect, it } from 'vitest'
import { thrownText } from './thrown-text.ts'

it.each([
  ['timeout exceeded when trying to connect', 'timeout'],
  ['Connection terminated unexpectedly', 'no connection'],
  ['Undefined binding(s) detected: [connection_id]', 'Error'],
  ['select "timeout" from "plans" - no such thing', 'Error'],
])("describes a driver's error that has no code: %s", (message, text) => {
  const stack = `Error: ${message}\n    at /shop/node_modules/pg-pool/index.js:45:11`
  expect(thrownText(Object.assign(new Error(message), { stack }))).toBe(text)
})
