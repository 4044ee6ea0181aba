import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { LocalToken } from './local-token.ts'

const HERE = { address: '127.0.0.1', host: 'localhost:1', isProxied: false, origin: undefined }

function tokenIn(...names: string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-local-token-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const env = createVirtualEnv({ seed: 1 })
  const directories = () => names.map((name) => join(folder, name))
  const token = new LocalToken({ env, host: '0.0.0.0', port: () => 1 }, directories)
  const bearer = () => `Bearer ${JSON.parse(readFileSync(token.offer(HERE), 'utf8')).log_token}`
  return { bearer, env, files: () => readdirSync(folder), token }
}

it('has one file, and only for a minute after a request', async () => {
  const { bearer, env, files, token } = tokenIn('absent', '.')
  expect(files()).toEqual([])
  const authorization = bearer()
  expect([bearer(), files().length]).toEqual([authorization, 1])
  await env.advance(60_000)
  expect(files()).toEqual([])
  expect(token.admits({ ...HERE, authorization })).toBe(true)
  expect(token.admits({ ...HERE, authorization: 'Bearer other' })).toBe(false)
})

it.each([
  { address: '192.0.2.1' },
  { isProxied: true },
  { host: 'shop.example' },
  { origin: 'http://localhost:3000' },
])('is neither offered nor accepted with %j', (far) => {
  const { bearer, token } = tokenIn('.')
  expect(token.admits({ ...HERE, ...far, authorization: bearer() })).toBe(false)
  expect(() => token.offer({ ...HERE, ...far })).toThrow('only over loopback')
})

it('says what to do if no directory is writable', () => {
  expect(tokenIn('absent').bearer).toThrow("(ENOENT): use an operator's token")
})
