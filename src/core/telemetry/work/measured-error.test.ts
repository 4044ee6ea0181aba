import { execFileSync, execSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { measuredError } from './measured-error.ts'

const KEY = 'Zq81xLr0TtV3bNw7'

it.each([
  ['Command failed: PGPASSWORD=secret dump\nsecret\n', 'Command failed: …'],
  ["step 'dump' failed: Command failed: dump -psecret", "step 'dump' failed: Command failed: …"],
  ['Command failed with exit code 2: dump secret\n\nsecret', 'Command failed with exit code 2: …'],
  ['Command failed with ENOENT: dump secret', 'Command failed with ENOENT: …'],
  [
    'Command was killed with SIGTERM (Termination): a secret',
    'Command was killed with SIGTERM (Termination): …',
  ],
  ['Command timed out after 5 milliseconds: a secret', 'Command timed out after 5 milliseconds: …'],
  ['Command was canceled: a secret', 'Command was canceled: …'],
  [
    "Command's stdout was larger than 1 characters: secret",
    "Command's stdout was larger than 1 characters: …",
  ],
  ['spawn dump --password=secret ENOENT', 'spawn … ENOENT'],
  ['spawn dump ENOENT', 'spawn dump ENOENT'],
  [
    'Bearer secret\n is not a legal HTTP header value',
    'Bearer …\n is not a legal HTTP header value',
  ],
  [
    "header 'authorization: bearer a.secret=' is wrong",
    "header 'authorization: bearer …' is wrong",
  ],
  ['Bearer token-secret is refused', 'Bearer … is refused'],
  ['send a bearer token, not Bearer undefined', 'send a bearer token, not Bearer undefined'],
])('leaves of "%s" only "%s"', (text, form) => {
  expect([measuredError(text, 200), measuredError(form, 200)]).toEqual([form, form])
})

it.each([
  () => execSync('SECRET=1 echo SECRET >&2; false', { stdio: 'pipe' }),
  () => execFileSync('false', ['SECRET']),
  () => execFileSync('false --key=SECRET'),
])('keeps no command line and no output of a real child (case %#)', (fail) => {
  expect(fail).toThrow('SECRET')
  expect(fail).toThrow(
    expect.toSatisfy((error) => !measuredError(String(error), 200).includes('SECRET')),
  )
})

it.each([
  [`Failed to parse URL from undefined/hooks/secret`, 'Failed to parse URL from undefined/…'],
  [`Failed to parse URL from /${KEY}`, 'Failed to parse URL from …'],
  ['Failed to parse URL from api.example/a secret', 'Failed to parse URL from api.example/…'],
  ['Failed to parse URL from Bearer secret', 'Failed to parse URL from …'],
  ['Failed to parse URL from ada:secret@', 'Failed to parse URL from …'],
  ['Failed to parse URL from http://a b/secret', 'Failed to parse URL from http://a'],
  ['Invalid URL: /hooks/secret', 'Invalid URL: /hooks/…'],
  ['Cannot convert a secret to a BigInt', 'Cannot convert … to a BigInt'],
  [`Cannot convert ${'secret'.repeat(500)} to a BigInt`, 'Cannot convert …'],
  [`POST /hooks/${KEY}/send failed`, 'POST /hooks/…/send failed'],
  ['api.example/bot123:ABC/send is down', 'api.example/…/send is down'],
  ["no answer from 'https://api.example/secret': 502", "no answer from 'https://api.example': 502"],
  ['{"url":"https://h/secret","error":"gone"}', '{"url":"https://h","error":"gone"}'],
  ['"https:\\/\\/a.com\\/hook\\/secret"', '"https://a.com"'],
  ['cannot open ada:secret@db.example/x', 'cannot open db.example/x'],
  ['cannot open ada:secret@db.example:5432', 'cannot open db.example:5432'],
  ['cannot open postgres://ada:se"cret@db/x', 'cannot open postgres://db'],
  ['GET https://h/v1?filter={"a":1}&key=secret failed', 'GET https://h failed'],
  ['GET "https://h/v1?filter={"a":1}&key=secret" failed', 'GET "https://h" failed'],
  ["Port should be >= 0. Received type string ('secret').", 'Port should be >= 0.'],
  ['Order failed. Received 3 items', 'Order failed. Received 3 items'],
  ['sqlserver://db:1433;user=sa;password=secret', 'sqlserver://db:1433'],
  ['sqlserver://db:1433;password=se@cret', 'sqlserver://'],
  ['no answer from ws://a:1; retrying', 'no answer from ws://a:1; retrying'],
  ['cannot open ada:se@cret@db:5432', 'cannot open db:5432'],
  ['https://h/s?q=two words&key=secret failed', 'https://h words failed'],
  ['to https%3A%2F%2Fh%2F%3Fk%3Dsecret', 'to https://h'],
  ['cannot open ada:se%2Fcret@db:5432', 'cannot open db:5432'],
  ['"token=secret&x=1" is an invalid header value', '… is an invalid header value'],
  ['wss://api.example#secret closed', 'wss://api.example closed'],
])('stores %s without its secret', (text, stored) => {
  expect(measuredError(text, 300)).toBe(stored)
  expect(measuredError(stored, 300)).toBe(stored)
})

it.each([
  'TypeError: Cannot convert undefined or null to object',
  'Cannot convert undefined to a BigInt',
  'The "path" argument must be of type string. Received undefined',
  "ENOENT: no such file or directory, open '/app/src/UserService.ts'",
  'cannot reach ws://10.0.0.7:9001: connection refused',
  'order 9b2f6c1e-7d3a-4c58-9e21-0a1b2c3d4e5f failed in fulfil/print-label',
])('keeps %s', (text) => {
  expect(measuredError(text, 300)).toBe(text)
})

it.each([
  ['Invalid header name: ', "'secret x'"],
  ['Invalid header value: ', '"Bearer\nsecret"'],
  ['JSON Parse error: Unexpected identifier ', '"secret"'],
  ["Failed to construct 'Request': Invalid URL ", '"a secret"'],
])('removes the value that Bun or Deno quotes after %s', (words, value) => {
  expect(measuredError(words + value, 200)).toBe(`${words}…`)
})
