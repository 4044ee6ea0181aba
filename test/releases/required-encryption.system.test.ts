/** Release 0.7.0 ignores `requireEncryption` on SQLite, but must not make the queue forget it. */
import { expect, it } from 'vitest'
import type * as current from '../../src/index.ts'
import { withKeys } from '../jobs/encryption/keys.ts'
import { inSqlite, nodesOn, serve, startWaiting } from '../jobs/encryption/nodes.ts'
import { buildRelease } from './releases.ts'

const release: typeof current = await import(buildRelease('0.7.0').module('index.js'))

it('requires encryption again after a rollback and a second upgrade', async () => {
  const { start } = nodesOn(inSqlite())
  const first = await start(withKeys('k'))
  await serve(first).ready
  const queues = ['untouched', 'changed', 'workflow.ask']
  for (const queue of queues) await first.declareQueue(queue, { requireEncryption: true })
  for (const id of ['open', 'mixed']) await startWaiting(first, id)
  await first.stop()

  const old = await start(withKeys('k'), release.createNode)
  await old.declareQueue('changed', { maxRetries: 9 })
  await old.workflows.get('ask', 'open').signal('go', 1)
  await old.stop()
  const oldKeyless = await start(undefined, release.createNode)
  await oldKeyless.workflows.startOrSignal('ask', 'in', { id: 'plain', signal: 'go', value: 2 })
  await oldKeyless.workflows.get('ask', 'mixed').signal('go', 3)
  await oldKeyless.stop()

  const keyless = await start()
  for (const queue of queues)
    await expect.soft(keyless.send(queue, 1), queue).rejects.toThrow('requireEncryption')
  await keyless.stop()

  const last = await start(withKeys('k'))
  await serve(last).ready
  const run = (id: string) => last.workflows.get('ask', id)
  expect(await run('open').result()).toEqual(['input open', 1])
  expect(await run('plain').result()).toEqual(['in', 2])
  expect((await run('mixed').status()).state).not.toBe('completed')
  await last.declareQueue('workflow.ask', { requireEncryption: false })
  expect(await run('mixed').result()).toEqual(['input mixed', 3])
})
