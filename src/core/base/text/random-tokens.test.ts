import { createHash } from 'node:crypto'
import { expect, it } from 'vitest'
import { withoutRandomTokens } from './random-tokens.ts'

it.each([
  '/',
  '/api/v1beta1/shops/:shop/orders/:customerAccountIdentifier',
  '/.well-known/acme-challenge/:token',
  '/2010-04-01/Accounts/:sid/Messages.json',
  '/v1/documents:batchGet',
  '/users/[name]/[...rest]',
  '/:id([0-9a-f]{24})/:slug{[A-Za-z0-9_-]+}',
  '/apple-touch-icon-180x180.png',
  '/healthchecks/s3-to-ec2-sync/e2e-b2b-i18n-a11y/pdf2png-html2pdf',
  '/listEC2InstancesV2/convertUtf8ToBase64/oauth2AccessToken/x509Certificate/WorkflowWorker',
  '/zamowienia-uzytkownika/geschwindigkeitsbegrenzung/zhuanzhang-jiaoyi/wachtwoord-vergeten',
])('keeps the pattern %s', (pattern) => {
  expect(withoutRandomTokens(pattern, '*')).toBe(pattern)
})

it.each([
  '123456:ABC-DEF1234ghIkl-zyx57W2v1u123ew11',
  '9b2f6c1e-7d3a-4c58-9e21-0a1b2c3d4e5f',
  'incoming_webhook_secret_Zq81xLr0TtV3bNw7',
  '830571946205718',
])('replaces the key %s', (key) => {
  expect(withoutRandomTokens(`/in/${key}/send`, '*')).toBe('/in/*/send')
})

it.each([
  ['hex', 16, 0],
  ['base64url', 32, 0.001],
  ['base64url', 22, 0.02],
] as const)('replaces nearly all keys in %s of %i characters', (encoding, length, missedMax) => {
  const keys = Array.from({ length: 3_000 }, (_, n) =>
    createHash('sha256').update(String(n)).digest(encoding).slice(0, length),
  )
  const missed = keys.filter((key) => withoutRandomTokens(key, '*') !== '*')
  expect(missed.length / keys.length).toBeLessThanOrEqual(missedMax)
})
