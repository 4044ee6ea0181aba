import { expect, it } from 'vitest'
import { endingOf } from './cases.ts'

it.each([
  'Invalid reset token',
  'account closed',
  'current transaction is aborted',
  'contract terminated',
  'invalid value in timestamp',
])('takes "%s" for an answer', (error) => expect(endingOf(error)).toBe('error'))

it.each([
  'read ECONNRESET',
  'TypeError UND_ERR_SOCKET',
  'AbortError',
  'socket hang up',
  'Connection terminated unexpectedly',
  'HTTP 504',
])('takes "%s" for the lack of an answer', (error) => expect(endingOf(error)).toBe('timeout'))
