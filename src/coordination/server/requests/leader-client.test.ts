import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { OutcomeUnknownError } from '../../../core/wire/index.ts'
import { createLeaderClient } from './leader-client.ts'

it('a request without a majority fails in time, and names the members that are missing', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const never = () => Promise.reject(new Error('nobody leads'))
  const missing = ['ws://b:1', 'ws://c:1']
  const ask = createLeaderClient(
    env,
    {
      node: 'ws://a:1',
      isStopped: false,
      leader: undefined,
      answer: never,
      unreachable: () => ({ missing, members: 3 }),
    },
    { callLeader: never },
  )
  const failed = ask({ ask: 'get', key: 'shop/limit' }, 5_000).catch((error: unknown) => error)
  await env.advance(5_000)
  expect(await failed).toMatchObject({ name: 'NoMajorityError', missing })
})

it('a leader that does not answer in time is named as such, not reported as missing', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const ask = createLeaderClient(
    env,
    {
      node: 'ws://a:1',
      isStopped: false,
      leader: 'ws://b:1',
      answer: () => Promise.reject(new Error('it does not lead')),
      unreachable: () => ({ missing: [], members: 3 }),
    },
    {
      callLeader: (_node, _request, timeoutMs) =>
        new Promise((_resolve, reject) => {
          env.timers.after(timeoutMs, () => reject(new OutcomeUnknownError('no answer')))
        }),
    },
  )
  const failed = ask({ ask: 'get', key: 'shop/limit' }, 5_000).catch((error: unknown) => error)
  await env.advance(5_000)
  expect(await failed).toMatchObject({
    name: 'NoMajorityError',
    message: expect.stringContaining('ws://b:1 leads, and has not answered within 5 seconds'),
    missing: [],
  })
})
