import workerThreads from 'node:worker_threads'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { silentLog } from '../../../src/core/base/index.ts'
import { describeFunction } from '../../../src/core/rpc/index.ts'
import { KindRows } from '../../../src/core/telemetry/work/kind-rows.ts'
import { WorkMeter } from '../../../src/core/telemetry/work/work-meter.ts'
import { encodeMessage, RPC_CODES, RpcError, retryAfterMs } from '../../../src/core/wire/index.ts'
import {
  createWorkerPool,
  type WorkerPool,
  type WorkerPoolOptions,
} from '../../../src/node/host/placement/worker-pool.ts'
import {
  type PublishMiddleware,
  runAfter,
  runBefore,
} from '../../../src/node/host/sessions/publish-middleware.ts'

const module = new URL('./fixtures/cpu.ts', import.meta.url)
const never = new AbortController().signal

const pools: WorkerPool[] = []

function open(options: Partial<WorkerPoolOptions> = {}): WorkerPool {
  const pool = createWorkerPool({ threadsMax: 1, queueMax: 8, ...options })
  pools.push(pool)
  return pool
}

/** Returns the error with which a call fails. */
function failure(pool: WorkerPool, exported: string, ...args: unknown[]): Promise<Error> {
  return pool.run({ module, export: exported }, args, never).then(
    (value) => expect.unreachable(`returned ${JSON.stringify(value)}`),
    (error: Error) => error,
  )
}

afterEach(async () => {
  for (const pool of pools.splice(0)) await pool.close()
})

describe('a pool of worker threads', () => {
  it("records a call's wait for a thread, in the place of that for the event loop", async () => {
    const rows = new KindRows('call')
    const call = { meter: new WorkMeter(rows, 'fibonacci', {}), waitMs: 5 as number | undefined }
    await open().run({ module, export: 'fibonacci' }, [3], never, call)
    expect(rows.take('n0')[0]?.cell).toMatchObject({
      in_threads: 1,
      wait: { buckets: [[expect.any(Number), 1]] },
    })
    expect(call.waitMs).toBeUndefined()
  })

  it('fails every call when no threads are allowed, and starts none', async () => {
    const pool = open({ threadsMax: 0 })
    const error = await failure(pool, 'fibonacci', 3)
    expect(error).toBeInstanceOf(RpcError)
    expect((error as RpcError).toObject()).toEqual({
      code: RPC_CODES.executionFailed,
      message: 'RPC execution failed',
      details: 'WorkerPoolError: no worker threads are allowed (rpc_worker_threads_max is 0)',
    })
    expect(pool.snapshot()).toEqual({ threads: 0, waiting: 0, completed: 0 })
  })

  it('answers "overloaded" when its queue is full', async () => {
    const pool = open({ threadsMax: 1, queueMax: 1 })
    await pool.run({ module, export: 'fibonacci' }, [1], never)
    expect(pool.hasRoom).toBe(true)
    const blocked = new AbortController()
    const running = [0, 1].map(() =>
      pool.run({ module, export: 'threadBlocked' }, [60_000], blocked.signal),
    )
    expect(pool.hasRoom).toBe(false)
    const error = await failure(pool, 'fibonacci', 1)
    expect(error).toBeInstanceOf(RpcError)
    expect((error as RpcError).toObject()).toEqual({
      code: RPC_CODES.overloaded,
      message: 'overloaded',
      details: 'OverloadedError: 1 calls wait for a worker thread already; retry after 1 s',
    })
    const reason = new Error('enough')
    blocked.abort(reason)
    for (const outcome of await Promise.allSettled(running))
      expect(outcome).toEqual({ status: 'rejected', reason })
    expect(pool.hasRoom).toBe(true)
    expect(await pool.run({ module, export: 'fibonacci' }, [10], never)).toBe(55)
  })

  it('continues with the waiting calls when the running one is aborted', async () => {
    const pool = open({ threadsMax: 1 })
    await pool.run({ module, export: 'fibonacci' }, [1], never)
    const blocked = new AbortController()
    const running = pool.run({ module, export: 'threadBlocked' }, [3_600_000], blocked.signal)
    const waiting = pool.run({ module, export: 'fibonacci' }, [10], never)
    await expect.poll(() => pool.snapshot().waiting).toBe(1)
    blocked.abort(new Error('enough'))
    await expect(running).rejects.toThrow('enough')
    expect(await waiting).toBe(55)
  })

  it('closes without an error if it never started or failed to start, and tries again on the next call', async () => {
    const threads = vi.spyOn(workerThreads, 'Worker').mockImplementation(function broken() {
      throw new Error('cannot start')
    })
    const pool = open()
    await pool.close()
    const failing = failure(pool, 'fibonacci', 10)
    await pool.close()
    expect((await failing).message).toBe('cannot start')
    await pool.close()
    threads.mockRestore()
    expect(await pool.run({ module, export: 'fibonacci' }, [10], never)).toBe(55)
  })
})

describe('what a worker function throws', () => {
  it('keeps its name, message and stack', async () => {
    const error = await failure(open(), 'overQuota', 'no more')
    expect(error).toMatchObject({ name: 'QuotaError', message: 'no more' })
    expect(error).not.toBeInstanceOf(RpcError)
    expect(error.stack).toContain('overQuota')
  })

  it('keeps its code, status, details and causes', async () => {
    const members = { code: 'over_quota', status: 402, details: { left: 0 } }
    const inner = { code: 11_000, statusCode: 409 }
    const cause = { name: 'RangeError', message: 'inner', ...inner }
    const pool = open()
    const error = await failure(pool, 'failWith', members, inner)
    expect(error).toMatchObject({ name: 'QuotaError', message: 'outer', ...members, cause })
    expect(error).not.toBeInstanceOf(RpcError)
    const ofRpc = await failure(pool, 'failWith', { rpcCode: 77 }, inner)
    expect(ofRpc).toMatchObject({ rpcCode: 77, cause })
  })

  it('keeps the pause that its Retry-After asks for', async () => {
    const refusal = { status: 429, headers: { 'retry-after': '3' } }
    expect(retryAfterMs(await failure(open(), 'failWith', {}, refusal), 0)).toBe(3_000)
  })

  it('stays an RpcError if it was one', async () => {
    const error = await failure(open(), 'answerError', 77, { left: 0 })
    expect(error).toBeInstanceOf(RpcError)
    expect((error as RpcError).toObject()).toEqual({
      code: 77,
      message: 'not now',
      details: { left: 0 },
      explanation: { why: 'quota' },
    })
  })

  it('becomes an RpcError if it was a plain object with a code and a message', async () => {
    const error = await failure(open(), 'rejectObject', 78)
    expect(error).toBeInstanceOf(RpcError)
    expect((error as RpcError).toObject()).toEqual({
      code: 78,
      message: 'custom',
      details: null,
      isPlain: true,
    })
  })

  it('does not have to be an Error', async () => {
    expect(await failure(open(), 'rejectText', 'just text')).toMatchObject({
      name: 'Error',
      message: 'just text',
    })
    expect(await failure(open(), 'rejectBare', 'just an object')).toMatchObject({
      name: 'Error',
      message: 'just an object',
    })
  })

  it('at worst ends its thread if it is thrown after the reply', async () => {
    const logged = Promise.withResolvers<string>()
    const log = { ...silentLog, error: logged.resolve, scope: () => log }
    const pool = open({ log })
    const channel = new BroadcastChannel('left behind')
    expect(await pool.run({ module, export: 'leavesFailureBehind' }, [channel.name], never)).toBe(
      'done',
    )
    channel.postMessage('fail')
    channel.close()
    expect(await logged.promise).toBe('a worker thread failed after its call')
    expect(await pool.run({ module, export: 'fibonacci' }, [10], never)).toBe(55)
  })

  it('is returned without details that cannot be copied', async () => {
    const error = (await failure(open(), 'uncloneableDetails')) as RpcError
    expect(error.rpcCode).toBe(79)
    expect(error.details).toMatch(
      /^left out, cannot be copied out of its thread: .*could not be cloned/s,
    )
  })

  it('names the export whose result cannot be copied, and the thread keeps running', async () => {
    const pool = open()
    const error = await failure(pool, 'uncloneable')
    expect(error.name).toBe('TypeError')
    expect(error.message).toMatch(
      /^the result of 'uncloneable' of file:.*cpu\.ts cannot be copied out of its thread: .*could not be cloned/s,
    )
    expect(pool.snapshot().threads).toBe(1)
    expect(await pool.run({ module, export: 'fibonacci' }, [10], never)).toBe(55)
  })

  it('names a missing export, and arguments that cannot be copied to the thread', async () => {
    const pool = open()
    expect((await failure(pool, 'nothing')).message).toContain("exports no function 'nothing'")
    expect((await failure(pool, 'fibonacci', () => 1)).message).toContain('could not be cloned')
  })
})

describe('registering a worker function', () => {
  it.each(['withCall', 'raw'] as const)('rejects %s, which cannot cross threads', (option) => {
    const describeWith = (value: boolean) =>
      describeFunction('far', { invoke: () => 1 }, { [option]: value }, () => 'digest')
    expect(() => describeWith(true)).toThrow(
      expect.objectContaining({
        name: 'RegistrationError',
        code: 'invalid_option',
        message: expect.stringContaining(
          'a worker function gets plain copies of its arguments and no call',
        ),
      }),
    )
    expect(describeWith(false).name).toBe('far')
  })
})

describe('publish hooks', () => {
  const init = { topic: 'a.b', payload: 1, timestamp: 1, messageId: 'm', publisher: 'x' }
  const message = { ...init, text: encodeMessage(init) }
  const caller = {
    connectionId: 'c',
    remote: 'test',
    viewerCluster: 'home',
    viewerTenant: null,
    credential: null,
    identity: null,
    isAdmin: false,
  }

  function recorder(): {
    said: string[]
    hooks: (name: string, own?: Partial<PublishMiddleware>) => PublishMiddleware
  } {
    const said: string[] = []
    const hooks = (name: string, own: Partial<PublishMiddleware> = {}): PublishMiddleware => ({
      before: () => void said.push(`${name} before`),
      after: (_, { deliveries }) => said.push(`${name} after ${deliveries}`),
      error: (_, { error }) => said.push(`${name} error ${(error as Error).message}`),
      failed: (error) => said.push(`${name} failed ${(error as Error).message}`),
      ...own,
    })
    return { said, hooks }
  }

  const refuse = (text: string) => () => {
    throw new Error(text)
  }
  const rejecting = (text: string) => () => Promise.reject(new Error(text))

  it('run in registration order, and refuse by throwing', () => {
    const { said, hooks } = recorder()
    runBefore([hooks('a'), hooks('b')], message, { caller })
    runAfter([hooks('a'), hooks('b')], message, { caller, deliveries: 2 })
    expect(said.splice(0)).toEqual(['a before', 'b before', 'a after 2', 'b after 2'])
    expect(() =>
      runBefore([hooks('a', { before: refuse('no') }), hooks('b')], message, { caller }),
    ).toThrow('no')
    expect(said).toEqual(['a error no', 'b error no'])
  })

  it('refuse a publication if one returns a promise, whose rejection is only reported', async () => {
    const { said, hooks } = recorder()
    const slow = hooks('a', { before: rejecting('too late') as () => never })
    expect(() => runBefore([slow, hooks('b')], message, { caller })).toThrow(
      new TypeError('publish hooks must be synchronous'),
    )
    await expect.poll(() => said).toContain('a failed too late')
    expect(said).not.toContain('b before')
    expect(said).toContain('b error publish hooks must be synchronous')
  })

  it('report synchronous and asynchronous failures after a publication, and ignore failures of the reporting itself', async () => {
    const { said, hooks } = recorder()
    const unheard = { error: refuse('e1'), failed: rejecting('f1') }
    const all = [
      hooks('a', { after: refuse('a1'), error: rejecting('a2') }),
      hooks('b', { after: rejecting('b1'), failed: refuse('f2') }),
      hooks('c', { after: refuse('c1'), ...unheard }),
      hooks('d', { before: refuse('no') }),
    ]
    runAfter(all, message, { caller, deliveries: 0 })
    expect(() => runBefore(all, message, { caller })).toThrow('no')
    await expect.poll(() => said).toContain('a failed a2')
    expect(said).toEqual([
      'a failed a1',
      'd after 0',
      'a before',
      'b before',
      'c before',
      'b error no',
      'd error no',
      'a failed a2',
    ])
  })
})
