import { describe, expect, it } from 'vitest'
import { type Call, type Caller, ownCaller } from '../../core/rpc/index.ts'
import type { Audit } from './audit.ts'
import { recorded } from './recorded.ts'

async function actorOf(caller: Partial<Caller>, by?: string): Promise<unknown> {
  const actors: unknown[] = []
  const audit = { record: async ({ actor }: { actor: string }) => void actors.push(actor) }
  const changes = () => ({ what: 'a queue', done: 'emptied', ...(by !== undefined && { by }) })
  const { run } = recorded(
    { name: 'empty', run: () => true, options: {} },
    changes,
    () => audit as unknown as Audit,
    'emea',
  )
  const call = { caller: { ...ownCaller('emea'), isAdmin: false, ...caller } } as Call
  await (run as (call: Call) => Promise<unknown>)(call)
  return actors[0]
}

describe('the actor of a change', () => {
  const client = { connectionId: '1', remote: '127.0.0.1:7' }

  it('is the name of the credential, whatever name the caller gives', async () => {
    expect(await actorOf({ ...client, credential: 'ops', identity: 'ops' }, 'ada')).toBe('ops')
    expect(await actorOf({ ...client, identity: 'apac/ops' }, 'ada')).toBe('apac/ops')
  })

  it('is marked as unverified if only the caller supplies the name', async () => {
    expect(await actorOf(client, 'ada')).toBe('ada (name not proved)')
    expect(await actorOf({ ...client, isAdmin: true }, 'ada')).toBe('admin (ada)')
    expect(await actorOf({}, 'ada')).toBe('this node (ada)')
    expect(await actorOf(client)).toBe('127.0.0.1:7')
  })
})

it.each([
  ['can be taken back', {}, { action: 'queue.pause', undo: 'resume mails' }],
  ['has nothing to take back where it was so before', { unchanged: true }, { undo: null }],
])('is recorded for a change by a function, which %s', async (_, answer, expected) => {
  const records: { readonly action?: string }[] = []
  const audit = { record: async (one: object) => void records.push(one) }
  const { run } = recorded(
    { name: 'queue_pause', run: () => answer, options: {} },
    () => ({
      ...{ what: 'queue mails', done: 'paused', undo: 'resume mails' },
      subject: { kind: 'queue', id: 'emea/mails', text: 'mails' },
      action: { name: 'pause', undoneBy: 'resume' },
      isUnchanged: (given) => given !== null && typeof given === 'object' && 'unchanged' in given,
    }),
    () => audit as unknown as Audit,
    'emea',
  )
  await (run as (call: Call) => Promise<unknown>)({ caller: ownCaller('emea') } as Call)
  expect(records).toMatchObject([expected])
  expect(records[0]?.action).toBe('action' in expected ? expected.action : undefined)
})
