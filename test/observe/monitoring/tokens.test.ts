/** Tests signed tokens from creation to expiry or revocation, through the command line. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const directory = mkdtempSync(join(tmpdir(), 'mpreg-tokens-'))
const keyFile = join(directory, 'token.key')
let monitored: MonitoredNode

beforeAll(async () => {
  writeFileSync(keyFile, 'the key with which this node signs its tokens')
  monitored = await startMonitored({
    name: 'desk',
    port: 0,
    monitoringRequireToken: true,
    monitoringToken: 'admins-only',
    mgmtEnabled: true,
    tokenKeyFiles: keyFile,
  })
})
afterAll(async () => {
  await monitored?.stop()
  rmSync(directory, { recursive: true })
})

/**
 * Runs a command that must succeed, and returns its output.
 * @param token The token of the user who runs the command.
 */
async function said(token: string, ...words: string[]): Promise<string> {
  const env = { MPREG_MONITORING_URL: monitored.url, MPREG_MONITORING_TOKEN: token }
  const { code, stderr, stdout } = await mpreg(words, env)
  expect({ code, stderr: code === 0 ? '' : stderr }).toEqual({ code: 0, stderr: '' })
  return stdout.trim()
}

const as = (token: string) => ({ headers: { Authorization: `Bearer ${token}` } })
const whoami = (token: string) => monitored.json('/mgmt/v1/whoami', as(token))

describe('a personal token', () => {
  it('is created, listed and revoked by an admin, and identifies who makes a change', async () => {
    const anna = await said('admins-only', 'token', 'create', 'anna', '--role', 'admin')
    expect((await whoami(anna)).body).toMatchObject({ actor: 'anna', role: 'admin' })
    const eve = await said(anna, 'token', 'create', 'eve', '--role', 'operator', '--days', '7')
    expect((await whoami(eve)).body).toMatchObject({ actor: 'eve', role: 'operator' })

    await said(eve, 'monitor', 'log', '--scope', 'goodbye')
    const { tokens } = JSON.parse(await said(anna, 'token', 'list', '--format', 'json'))
    expect(tokens).toMatchObject([
      { name: 'anna', role: 'admin', created_by: 'monitoring_token', revoked_at: null },
      { name: 'eve', role: 'operator', created_by: 'anna', used_at: expect.any(Number) },
    ])
    const id: string = tokens[1].token_id
    expect(await said(anna, 'token', 'revoke', id)).toBe(`the token ${id} of eve was revoked.`)
    expect(await whoami(eve)).toMatchObject({
      status: 401,
      body: { error: { message: 'the token of eve was revoked by anna: ask for another one' } },
    })

    const { body } = await monitored.json('/mgmt/v1/audit', as(anna))
    expect(body.records).toMatchObject([
      { actor: 'anna', action: 'token.revoke', text: `the token ${id} of eve was revoked` },
      {
        actor: 'eve',
        text: 'The log has lines from CRITICAL on, and DEBUG lines of goodbye',
        undo: 'mpreg monitor log --level CRITICAL --no-scope',
      },
      { actor: 'anna', action: 'token.create', undo: `mpreg token revoke default-cluster/${id}` },
      { actor: 'monitoring_token', action: 'token.create' },
    ])
    expect(JSON.stringify(body)).not.toContain(eve)
  })

  it('can be signed without a node by anyone who has the key', async () => {
    const token = await said('', 'token', 'create', 'ada', '--days', '1', '--key-file', keyFile)
    expect((await whoami(token)).body).toMatchObject({ actor: 'ada', role: 'reader' })
    const { status } = await monitored.json('/mgmt/v1/tokens', as(token))
    expect(status).toBe(403)
  })
})
