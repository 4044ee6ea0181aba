import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import type { RevokedToken } from '../../core/wire/index.ts'
import type { FabricHost, SystemHost } from '../contract/index.ts'
import { NodeTokens } from './node-tokens.ts'

const ID = '01K5ZP2M8D3V6T0Q4YB7C9XENA'

/** Sets up the tokens of a node, and records what it sends to its neighbour. */
function start(keys?: object) {
  const env = createVirtualEnv({ seed: 1 })
  const settings = { tokenKeyFiles: [], clusterId: 'emea' }
  const tokens = new NodeTokens({
    env,
    settings,
    storage: () => keys && { keys },
  } as never as SystemHost)
  const sent: RevokedToken[] = []
  const links = {
    has: () => true,
    clusterOf: () => 'emea',
    connectedWith: () => ['near'],
    send(_id: string, frame: { value: { payload: { revoked: RevokedToken[] } } }) {
      sent.push(...frame.value.payload.revoked)
      return true
    },
  }
  const part = tokens.join({ links } as never as FabricHost)
  const receive = (revoked: readonly RevokedToken[]) =>
    part.frames?.['fabric-tokens']?.(
      'near',
      { payload: { revoked } } as never,
      {} as never,
      {} as never,
    )
  return { env, receive, sent, tokens }
}

it('a revocation fails instead of reporting success if the list is full', async () => {
  const { env, receive, tokens } = start()
  const now = env.clock.wall()
  const one = { name: '', by: '', at: now, expires_at: now + 60 }
  receive(Array.from({ length: 10_000 }, (_, at) => ({ ...one, id: String(at) })))
  await expect(tokens.revoke(ID, 'eve')).rejects.toThrow('Replace the keys in token_key_files')
  await env.advance(180_000)
  expect(await tokens.revoke(ID, 'eve')).toBe(true)
})

it('a revocation is in force at once, and is confirmed only when it is stored', async () => {
  let isDown = true
  const put = async () => isDown && Promise.reject(new Error('down'))
  const { env, sent, tokens } = start({ list: async () => [], put })
  await tokens.restore()
  for (const by of ['eve', 'ada'])
    await expect(tokens.revoke(ID, by)).rejects.toMatchObject({ code: 'not_stored' })
  expect([tokens.revoked.length, sent.length]).toEqual([1, 1])
  isDown = false
  await env.advance(5_000)
  expect(await tokens.revoke(ID, 'eve')).toBe(false)
})

it('a revocation by an actor with a very long name can still be read by other nodes', async () => {
  const { receive, sent, tokens } = start()
  await tokens.revoke(ID, `spiffe://${'x'.repeat(500)}`)
  expect(sent).toHaveLength(1)
  expect(() => receive(sent)).not.toThrow()
})

it('a dry run of creating a token fails just as the creation would', async () => {
  const { tokens } = start()
  const wanted = { name: 'ada', by: 'eve', days: 1, role: 'reader' } as const
  await expect(tokens.refuseImpossible(wanted)).rejects.toThrow('no key to sign a token with')
  expect(tokens.known).toEqual([])
})
