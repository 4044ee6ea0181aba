import { expect, it } from 'vitest'
import { refusedErrorFrames, refusedErrorText } from './refused-error.ts'

const FALSE_FRAME = 'secret\n    at secret (secret.js:1:1)'
const withMembers = (members: object) => Object.assign(new RangeError('secret'), members)
const fail = () => {
  throw new Error('secret')
}

it.each([
  ['TypeError', new TypeError(FALSE_FRAME)],
  ['RangeError 141', withMembers({ code: 141 })],
  ['RangeError P2025', new Error('secret', { cause: withMembers({ code: 'P2025' }) })],
  ['RangeError', withMembers({ name: 'secret', code: 'secret' })],
  ['RangeError', withMembers({ code: 482913, message: 'invalid', stack: FALSE_FRAME })],
  ['RangeError', withMembers({ stack: `secret\n    at a.js:1:1\nCaused by: ${FALSE_FRAME}` })],
  ['RangeError', withMembers({ code: '4821' })],
  ['RangeError', withMembers({ code: '10115' })],
  ['RangeError', withMembers({ code: 'jane_doe' })],
  ['RangeError 23505', withMembers({ code: '23505', severity: 'ERROR' })],
  ['RangeError', withMembers({ message: '', stack: `RangeError: ${FALSE_FRAME}` })],
  ['Error', Object.defineProperty(new Error('secret'), 'cause', { get: fail })],
  [undefined, { name: 'secret', message: 'secret' }],
  [undefined, 'secret'],
])('keeps only %s and true frames of exception %#', (text, thrown) => {
  expect(refusedErrorText(thrown)).toBe(text)
  expect(JSON.stringify(refusedErrorFrames(thrown))).not.toContain('secret')
})
