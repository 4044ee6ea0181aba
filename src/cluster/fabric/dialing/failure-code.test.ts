import { expect, it } from 'vitest'
import {
  AccessDeniedError,
  dialTimeout,
  TransportConnectionError,
} from '../../../core/transport/index.ts'
import { CREDENTIAL_TEXTS } from '../../../core/wire/index.ts'
import { DialRefused } from '../peers/dial-refused.ts'
import { dialFailure } from './failure-code.ts'

const withFields = (fields: object) => Object.assign(new Error('any words'), fields)

it.each([
  [withFields({ code: 'ECONNREFUSED' }), { code: 'refused' }],
  [withFields({ code: 'EHOSTUNREACH' }), { code: 'unanswered' }],
  [withFields({ code: 'EMFILE' }), { code: 'no_descriptors' }],
  [withFields({ code: 'ENOTFOUND' }), undefined],
  [withFields({ tlsCode: 'CERT_REVOKED' }), { code: 'certificate', tls_code: 'CERT_REVOKED' }],
  [dialTimeout('any words', true), { code: 'silent' }],
  [dialTimeout('any words', false), { code: 'unanswered' }],
  [new AccessDeniedError('any words', 401), { code: 'credential' }],
  [new AccessDeniedError('any words', 503), undefined],
  [new DialRefused('b', 'timeout', ''), { code: 'silent' }],
  [new DialRefused('b', 'refused_by_peer', CREDENTIAL_TEXTS.missing), { code: 'credential' }],
])('a failed dial has a code that does not depend on its message: %#', (cause, failure) => {
  expect(dialFailure(new TransportConnectionError('all attempts failed', { cause }))).toEqual(
    failure,
  )
})
