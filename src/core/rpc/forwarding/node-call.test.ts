import { getEventListeners } from 'node:events'
import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import type { FunctionEntry } from '../../wire/index.ts'
import { Cancellation, RunningCall } from '../call.ts'
import { createNodeCalls } from './node-call.ts'

const target = {
  node_id: 'ws://b',
  cluster_id: 'moss',
  identity: { name: 'look', function_id: 'look', version: '1.0.0' },
} as FunctionEntry

/** Sets up a function with 10 s left that calls a node. The test decides when the node answers. */
function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const cancellation = new Cancellation()
  const caller = {
    connectionId: 'c1',
    remote: '',
    viewerCluster: 'moss',
    viewerTenant: null,
    credential: null,
    identity: null,
    isAdmin: false,
  }
  const fn = { name: 'ask', versionText: '1.0.0' }
  const parent = new RunningCall(
    'u',
    'x',
    caller,
    env.clock.monotonic() + 10_000,
    fn,
    cancellation,
    env.clock.monotonic,
  )
  const waiting: PromiseWithResolvers<unknown>[] = []
  const callNode = createNodeCalls(env, {
    functionAt: () => ({
      remote: true,
      name: 'f',
      versionText: '1.0.0',
      clusterId: 'c',
      call(_cmd, _args, _kwargs, call) {
        const answer = Promise.withResolvers<unknown>()
        waiting.push(answer)
        if (call.abortReason !== undefined) answer.reject(call.abortReason)
        call.onAbort(answer.reject)
        return answer.promise
      },
    }),
  })
  const listeners = () => getEventListeners(parent.signal, 'abort').length
  return { env, cancellation, parent, waiting, callNode, listeners }
}

describe('a call to a specific node', () => {
  it('leaves no timer or listener behind, whether it succeeds or fails', async () => {
    const { callNode, env, listeners, parent, waiting } = setUp()
    const calls = [callNode(target, {}, parent), callNode(target, {}, parent)]
    expect([env.pendingTimers, listeners()]).toEqual([2, 2])
    waiting[0]?.resolve('here')
    waiting[1]?.reject(new Error('not here'))
    expect(await Promise.allSettled(calls)).toMatchObject([
      { value: 'here' },
      { reason: { message: 'not here' } },
    ])
    expect([env.pendingTimers, listeners()]).toEqual([0, 0])
  })

  it.each([
    ['its own time', 3_000, 3_000],
    ['the time of its caller', undefined, 10_000],
    ['the time of its caller, though it asks for more,', 60_000, 10_000],
  ])('ends when %s is over', async (_, timeoutMs, endMs) => {
    const { callNode, env, parent } = setUp()
    const failures: unknown[] = []
    void callNode(target, {}, parent, timeoutMs).catch((error: unknown) => failures.push(error))
    await env.advance(endMs - 1)
    expect(failures).toEqual([])
    await env.advance(1)
    expect(failures).toMatchObject([
      { rpcCode: 1004, message: expect.stringContaining('no answer from ws://b in time') },
    ])
  })

  it('is aborted with its parent call, even if that had already ended', async () => {
    const { callNode, cancellation, parent } = setUp()
    const running = callNode(target, {}, parent)
    cancellation.abort(new Error('the caller disconnected'))
    await expect(running).rejects.toThrow('the caller disconnected')
    await expect(callNode(target, {}, parent)).rejects.toThrow('the caller disconnected')
  })
})
