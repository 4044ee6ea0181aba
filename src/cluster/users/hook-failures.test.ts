import { errors } from 'jose'
import { describe, expect, it } from 'vitest'
import { StorageError } from '../../core/storage/index.ts'
import { answeredError } from '../../core/wire/index.ts'
import { hookFailureOf } from './hook-failures.ts'
import { LoginRefusedError, LoginUnavailableError } from './users-api.ts'

const failure = (message: string, members: object = {}): Error =>
  Object.assign(new Error(message), members)
const isRefusal = (error: unknown): boolean => hookFailureOf(error).isRefusal
const wrapped = (cause: unknown): Error => new Error('no user', { cause })
const answered = (code: number, message: string, details?: string): Error =>
  answeredError({ code, message, details })

const OUTAGES: Record<string, unknown> = {
  'a refused connection': failure('', { code: 'ECONNREFUSED' }),
  'a failed fetch': new TypeError('fetch failed'),
  'a timeout of fetch': new DOMException('The operation was aborted', 'TimeoutError'),
  'a timeout of axios': failure('timeout of 500ms exceeded'),
  'a status of axios': failure('Request failed', { response: { status: 502 } }),
  'a rate limit': failure('slow down', { statusCode: 429 }),
  'an expired certificate': failure('certificate has expired', { code: 'CERT_HAS_EXPIRED' }),
  'a shutdown in pg': failure('terminating', { severity: 'FATAL', code: '57P01' }),
  'a lost connection in pg': failure('Connection terminated unexpectedly'),
  'a full pool in pg': failure('timeout exceeded when trying to connect'),
  'Postgres.js': failure('write', { code: 'CONNECTION_CLOSED' }),
  mysql2: failure('lost', { code: 'PROTOCOL_CONNECTION_LOST' }),
  'a closed pool in mysql2': failure('Pool is closed.'),
  ioredis: failure('Reached the max retries', { name: 'MaxRetriesPerRequestError' }),
  'a closed ioredis': failure('Connection is closed.'),
  'node-redis': new (class SocketClosedUnexpectedlyError extends Error {})('gone'),
  'an offline node-redis': new (class ClientOfflineError extends Error {})('offline'),
  Prisma: failure('no server', { name: 'PrismaClientKnownRequestError', code: 'P1001' }),
  MongoDB: failure('no server', { name: 'MongoServerSelectionError' }),
  'a timeout of jose': new errors.JWKSTimeout(),
  'the keys of jsonwebtoken': failure('key callback: read ECONNRESET', {
    name: 'JsonWebTokenError',
  }),
  'the storage': new StorageError('storage_unavailable', 'no'),
  'a call': answered(1003, 'RPC execution failed', 'Error: no'),
  "a right of the application's token": answered(403, 'forbidden', 'ForbiddenError: no'),
  'an explicit one': new LoginUnavailableError('later'),
  'a text': 'the database is down',
}

const UNRECOGNISED: Record<string, unknown> = {
  'a plain error': new Error('no such session'),
  'a session that is over': failure('the session has timed out', { name: 'SessionTimeoutError' }),
  'a missing row': new TypeError("Cannot read properties of undefined (reading 'id')"),
  'a token that is no JSON': new SyntaxError('Unexpected token'),
  'a token that is no UUID': failure('invalid', {
    name: 'error',
    severity: 'ERROR',
    code: '22P02',
  }),
  findUniqueOrThrow: failure('none', { name: 'PrismaClientKnownRequestError', code: 'P2025' }),
  'a status of axios': failure('Request failed', { response: { status: 401 } }),
  nothing: undefined,
}

const REFUSALS: Record<string, unknown> = {
  'a wrong signature': new errors.JWSSignatureVerificationFailed(),
  'the 401 of a function': answered(401, 'who?'),
  'the 403 of a function': answered(403, 'banned'),
  'a status above an outage': failure('no', { status: 401, cause: new TypeError('fetch failed') }),
  'an explicit one': new LoginRefusedError('the database is down'),
}

describe('an error of authenticate', () => {
  it.each(Object.entries(OUTAGES))('is an outage, also as a cause: %s', (_, error) => {
    const forms = [
      error,
      wrapped(wrapped(error)),
      new AggregateError([new Error('no'), error, new LoginRefusedError('no')], 'all'),
    ]
    expect(forms.map(isRefusal)).toEqual([false, false, false])
  })

  it.each(Object.entries(REFUSALS))('is a refusal, also as a cause: %s', (_, error) => {
    expect([error, wrapped(error)].map(isRefusal)).toEqual([true, true])
  })

  it.each(Object.entries(UNRECOGNISED))('is an outage unless a refusal follows: %s', (_, error) => {
    const beforeRefusal = new AggregateError([error, new LoginRefusedError('no')], 'all')
    expect([error, wrapped(error), beforeRefusal].map(isRefusal)).toEqual([false, false, true])
  })

  it('is an outage if its causes are a circle, or cannot be read', () => {
    const circle = new Error('no')
    circle.cause = circle
    const { proxy, revoke } = Proxy.revocable({}, {})
    revoke()
    expect([circle, proxy, wrapped(proxy)].map(isRefusal)).toEqual([false, false, false])
  })
})
