import { expect, it } from 'vitest'
import { errorLine, RPC_CODES } from '../errors.ts'
import { answeredError } from '../rpc/remote-failure.ts'
import {
  CoordinationDeniedError,
  CoordinationInputError,
  coordinationError,
  HistoryGoneError,
  NoMajorityError,
  OutcomeUnknownError,
} from './coordination-errors.ts'

it('errors of a coordination group keep their class and message for a remote caller', () => {
  const text =
    'no majority of the 3 members has a leader (out of reach: ws://b:1, ws://c:1); mpreg raft status shows each'
  for (const thrown of [
    new NoMajorityError(text),
    new OutcomeUnknownError('ws://b:1 did not answer'),
    new CoordinationInputError('a key has 1 to 1024 characters; this one has 0'),
    new CoordinationDeniedError('billing may not write shop/limit'),
    new HistoryGoneError('changes after revision 7 are not kept any more'),
  ]) {
    const answered = answeredError({
      code: RPC_CODES.executionFailed,
      message: 'RPC execution failed',
      details: errorLine(thrown),
    })
    const got = coordinationError(answered)
    expect(got).toBeInstanceOf(thrown.constructor)
    expect(got?.message).toBe(thrown.message)
  }
  expect(coordinationError(new NoMajorityError(text))).toMatchObject({
    missing: ['ws://b:1', 'ws://c:1'],
  })
  expect(coordinationError(new Error('another one'))).toBeUndefined()
})
