import { describe, expect, it } from 'vitest'
import {
  createVirtualEnv,
  type Env,
  LinkedList,
  macroTurn,
  type VirtualEnv,
} from '../../base/index.ts'
import { createTracer, WorkTable } from '../../telemetry/index.ts'
import {
  type Command,
  decodeRpcRequest,
  RpcError,
  type RpcErrorObject,
  type TraceHop,
} from '../../wire/index.ts'
import type { Call } from '../call.ts'
import { describeFunction, type FunctionOptions } from '../functions/function.ts'
import { Registry } from '../functions/registry.ts'
import { summaryOf } from '../functions/spec.ts'
import { CallMeters } from './call-meters.ts'
import { ErrorAnswers } from './error-answers.ts'
import { Executor, type ExecutorOptions } from './executor.ts'
import type { CallMiddleware } from './middleware.ts'
import type { RequestObserver } from './run-deps.ts'

type Answer = {
  r: Record<string, unknown>
  error: { code: number; message: string; details: string; explanation?: never } | null
} & Record<string, never>

function requestOf(frame: Record<string, unknown>) {
  const text = JSON.stringify({ role: 'rpc', u: 'u1', ...frame })
  return decodeRpcRequest(JSON.parse(text), text)
}

function setUp(
  options: Partial<ExecutorOptions> = {},
  middleware: CallMiddleware[] = [],
  observer?: RequestObserver,
  env: Env & Pick<VirtualEnv, 'advance' | 'pendingTimers'> = createVirtualEnv({ seed: 1 }),
) {
  const registry = new Registry({
    nodeId: () => 'ws://here:1',
    clusterId: 'home',
    log: env.log,
    similar: (name, known) => known.filter((k) => k[0] === name[0]),
    whyAbsent: () => undefined,
  })
  const published: { topic: string; id: string; payload: unknown }[] = []
  const table = new WorkTable(env, () => 'here')
  const errors = new ErrorAnswers(env.clock, table)
  const expired = () =>
    errors.timeouts(() => false).map(({ count, detail, subject }) => [subject, count, detail])
  const executor = new Executor(
    {
      env,
      registry,
      middleware,
      tracer: createTracer({
        clock: env.clock,
        node: () => 'ws://here:1',
        recorder: () => undefined,
      }),
      observer,
      errors,
      meters: new CallMeters(table, {
        env,
        release: undefined,
        callGraph: false,
        waitingFunctions: new Set(),
        ownOrigin: () => table.origins.of({ program: 'test' }),
        isMeasured: () => true,
      }),
      publishIntermediate: (_requestId, topic, id, text) =>
        published.push({ topic, id, payload: JSON.parse(text) }),
    },
    {
      deadlineMs: 30_000,
      requestsInFlightMax: 8,
      commandsMax: 100,
      resultCharactersMax: 1_000_000,
      detailsWithStack: false,
      ...options,
    },
  )
  const source = {
    caller: {
      connectionId: 'c1',
      remote: 'test',
      viewerCluster: 'home',
      viewerTenant: null,
      credential: null,
      identity: null,
      isAdmin: false,
    },
    inFlight: new LinkedList<object>(),
  }
  const register = (name: string, fn: (...args: never[]) => unknown, init: FunctionOptions = {}) =>
    registry.add(describeFunction(name, fn, init, () => 'digest'))
  register('echo', (value: unknown) => value, { raw: true })
  register('echos', (...values: unknown[]) => values, { raw: true })
  /** Sends a frame. The returned object holds the answer once it has arrived. */
  const send = (
    frame: Record<string, unknown> | string,
  ): { text: string | undefined; json: Answer } => {
    const text =
      typeof frame === 'string' ? frame : JSON.stringify({ role: 'rpc', u: 'u1', ...frame })
    const answer: { text: string | undefined; json: Answer } = {
      text: undefined,
      json: undefined as never,
    }
    executor.execute(decodeRpcRequest(JSON.parse(text), text), source, (out) => {
      expect(answer.text, 'answered twice').toBeUndefined()
      answer.text = out
      answer.json = JSON.parse(out) as Answer
    })
    return answer
  }
  const run = (...cmds: Record<string, unknown>[]) => send({ cmds }).json
  return { env, executor, expired, table, published, register, registry, run, send, source }
}

describe('requests', () => {
  it('a single command answers with exactly the five keys', () => {
    const { send } = setUp()
    const answer = send('{"role":"rpc","u":"a","cmds":[{"name":"x","fun":"echo","args":["hi"]}]}')
    expect(answer.text).toBe(
      '{"r":{"x":"hi"},"error":null,"u":"a","intermediate_results":[],"execution_summary":null}',
    )
  })

  it('only the last level is returned', () => {
    const { run } = setUp()
    const answer = run(
      { name: 'p', fun: 'echo', args: [1] },
      { name: 'q', fun: 'echo', args: [2] },
      { name: 'z', fun: 'echos', args: ['p', 3] },
    )
    expect(answer.r).toEqual({ z: [1, 3] })
  })

  it('field paths look into objects, and anything else stays literal text', () => {
    const { register, run } = setUp()
    register('make', () => ({ n: 1, list: [10], none: null }))
    const answer = run(
      { name: 'p', fun: 'make' },
      {
        name: 'e',
        fun: 'echos',
        args: ['p.n', 'p.list.0', 'p.miss', 'p.none', 'xp.n', { k: ['p.n'] }],
      },
    )
    expect(answer.r).toEqual({ e: [1, 'p.list.0', 'p.miss', null, 'xp.n', { k: [1] }] })
  })

  it('command names may contain dots, and a reference means the longest matching name', () => {
    const { register, run } = setUp()
    register('price', (item: string) => ({ item, amount: item.length }))
    const price = (item: string) => ({ name: `shop.${item}`, fun: 'price', args: [item] })
    const used = {
      name: 'out',
      fun: 'echos',
      args: [
        'shop.fig',
        'shop.fig.amount',
        'shop.pear.item',
        'shop',
        'shop.fi',
        { in: ['shop.fig.none'] },
      ],
    }
    const shop = { name: 'shop', fun: 'echo', args: [{ fi: 7, fig: 'a field' }] }
    const whole = { item: 'fig', amount: 3 }
    expect(run(price('fig'), price('pear'), used).r).toEqual({
      out: [whole, 3, 'pear', 'shop', 'shop.fi', { in: ['shop.fig.none'] }],
    })
    expect(run(price('fig'), price('pear'), shop, used).r).toMatchObject({
      out: [whole, 3, 'pear', { fi: 7 }, 7, {}],
    })
  })

  it('commands with a dependency cycle fail before anything runs', () => {
    const { register, run } = setUp()
    let calls = 0
    register('count', (value: unknown) => [++calls, value])
    const answer = run(
      { name: 'a', fun: 'count', args: ['b'] },
      { name: 'b', fun: 'count', args: ['a'] },
    )
    expect(answer.error).toMatchObject({
      code: 1003,
      message: 'RPC execution failed',
      details: 'CycleError: commands refer to each other in a cycle: a -> b -> a',
    })
    expect(calls).toBe(0)
  })

  it('if two commands have the same name, the last one wins', () => {
    const { run } = setUp()
    expect(
      run({ name: 'p', fun: 'echo', args: [1] }, { name: 'p', fun: 'echo', args: [2] }).r,
    ).toEqual({ p: 2 })
  })

  it('unknown functions and unsatisfied versions are reported as not found, with every candidate explained', () => {
    const { register, run } = setUp()
    register('scale', () => 1, { version: '2.1.0', resources: ['cpu'] })
    expect(run({ name: 'x', fun: 'nope' }).error).toMatchObject({
      code: 1001,
      message: 'Command not found',
      details: 'Command not found: nope',
    })
    const answer = run({ name: 'x', fun: 'scale', version_constraint: '>=3.0', locs: ['gpu'] })
    expect(answer.error?.code).toBe(1001)
    expect(answer.error?.explanation).toMatchObject({
      candidates: [
        {
          version: '2.1.0',
          node_id: 'ws://here:1',
          reasons: ["version 2.1.0 does not satisfy '>=3.0'", "does not offer the resource 'gpu'"],
        },
      ],
    })
  })

  it('a misspelt function name gets a known name as a suggestion', () => {
    const { run } = setUp()
    expect(run({ name: 'x', fun: 'ecko' }).error?.explanation).toMatchObject({
      similar: ['echo', 'echos'],
      candidates: [],
    })
  })

  it('an error thrown by a local function becomes one line of details', () => {
    const { register, run } = setUp()
    register('boom', () => {
      throw new RangeError('bad 1')
    })
    expect(run({ name: 'p', fun: 'boom' })).toMatchObject({
      r: null,
      error: { code: 1003, message: 'RPC execution failed', details: 'RangeError: bad 1' },
    })
  })

  it('a structured error is returned verbatim, whether thrown as a plain object or as an RpcError', async () => {
    const { register, run, send } = setUp()
    const plain: unknown = { code: 77, message: 'custom' }
    register('plain', () => Promise.reject(plain))
    register('typed', () => {
      throw new RpcError({ code: 78, message: 'typed', details: { why: 1 } })
    })
    const answer = send({ cmds: [{ name: 'p', fun: 'plain' }] })
    await macroTurn()
    expect(answer.json).toMatchObject({
      r: null,
      error: { code: 77, message: 'custom', details: null },
    })
    expect(run({ name: 'p', fun: 'typed' }).error).toEqual({
      code: 78,
      message: 'typed',
      details: { why: 1 },
    })
  })

  it('a refusal of a nested call by a stopping node is not presented as a refusal of the function itself', () => {
    const { register, run } = setUp()
    const details = 'OverloadedError: the node is stopping; retry after 1 s'
    register('pay', () => {
      throw new RpcError({ code: 503, message: 'overloaded', details })
    })
    expect(run({ name: 'p', fun: 'pay' }).error).toMatchObject({
      code: 1003,
      details: `NestedCallError: the call ran, and a call within it failed: overloaded: ${details}`,
    })
  })

  it('instrumented requests report every level', async () => {
    const { register, send } = setUp()
    register('slow', async (value: number) => value + 1)
    const cmds = [
      { name: 'a', fun: 'slow', args: [1] },
      { name: 'b', fun: 'slow', args: ['a'] },
      { name: 'c', fun: 'slow', args: ['b'] },
    ]
    const answer = send({
      cmds,
      return_intermediate_results: true,
      include_execution_summary: true,
    })
    await macroTurn()
    const records = answer.json.intermediate_results as unknown as {
      completed_levels: number
      accumulated_results: object
      total_levels: number
    }[]
    expect(records.map((record) => record.completed_levels)).toEqual([1, 2, 3])
    expect(records[2]?.accumulated_results).toEqual({ a: 2, b: 3, c: 4 })
    const summary = answer.json.execution_summary as unknown as {
      total_levels: number
      level_execution_times: number[]
      bottleneck_level_index: number
    }
    expect(summary.total_levels).toBe(3)
    expect(summary.level_execution_times).toHaveLength(3)
    expect(summary.bottleneck_level_index).toBe(
      summary.level_execution_times.indexOf(Math.max(...summary.level_execution_times)),
    )
  })

  it('commands of the same level run concurrently', async () => {
    const { env, register, send } = setUp()
    register(
      'wait',
      (ms: number) => new Promise((resolve) => env.timers.after(ms, () => resolve(ms))),
    )
    const cmds = [
      { name: 'a', fun: 'wait', args: [100] },
      { name: 'b', fun: 'wait', args: [100] },
      { name: 'c', fun: 'echos', args: ['a', 'b'] },
    ]
    const answer = send({ cmds, include_execution_summary: true })
    await env.advance(99)
    expect(answer.text).toBeUndefined()
    await env.advance(1)
    expect(answer.json.r).toEqual({ c: [100, 100] })
    expect(answer.json.execution_summary).toMatchObject({
      parallel_commands_executed: 3,
      total_execution_time_ms: 100,
    })
  })

  it('a function still running at the deadline gets a timeout answer, and its signal aborts', async () => {
    const { env, executor, register, send, source } = setUp()
    let aborted = false
    register(
      'stuck',
      (call: Call) =>
        new Promise(() => {
          call.signal.addEventListener('abort', () => {
            aborted = true
          })
        }),
      { withCall: true },
    )
    const answer = send({ cmds: [{ name: 'x', fun: 'stuck' }] })
    await env.advance(29_999)
    expect(answer.text).toBeUndefined()
    await env.advance(1)
    expect(answer.json.error).toEqual({
      code: 1004,
      message: 'RPC execution timed out after 30.0 seconds',
      details: 'The RPC workflow took too long to complete',
    })
    expect(aborted).toBe(true)
    expect(source.inFlight.size).toBe(0)
    expect(executor.snapshot()).toMatchObject({ requests_timed_out: 1, requests_in_flight: 0 })
  })

  it('only the functions that are still running at the deadline are reported', async () => {
    const { env, expired, register, send } = setUp()
    register('stuck', () => new Promise(() => {}))
    send({ cmds: [{ name: 'x', fun: 'stuck' }] })
    const first = { name: 'a', fun: 'echo', args: [1] }
    const second = [
      { name: 'b', fun: 'stuck', args: [] },
      { name: 'c', fun: 'echos', args: ['a', 'b'] },
    ]
    send({ u: 'u2', cmds: [first, ...second] })
    await env.advance(30_000)
    expect(expired()).toEqual([['stuck', 2, 'still ran after 30.0 s']])
  })

  it('per-level records are published on the topic the request names', () => {
    const { published, send } = setUp()
    const cmds = [
      { name: 'a', fun: 'echo', args: [1] },
      { name: 'b', fun: 'echo', args: ['a'] },
    ]
    const answer = send({
      cmds,
      u: 'req',
      return_intermediate_results: true,
      intermediate_result_callback_topic: 't.x',
    })
    expect(answer.json.r).toEqual({ b: 1 })
    expect(published.map(({ topic, id }) => [topic, id])).toEqual([
      ['t.x', 'rpc_intermediate_req_0'],
      ['t.x', 'rpc_intermediate_req_1'],
    ])
    expect(published[1]?.payload).toMatchObject({ level_index: 1, level_results: { b: 1 } })
  })

  it('an empty request gets an empty result', () => {
    const { send } = setUp()
    expect(send({ cmds: [] }).text).toBe(
      '{"r":{},"error":null,"u":"u1","intermediate_results":[],"execution_summary":null}',
    )
  })

  it("a command's own name is treated as plain text, not as a reference", () => {
    const { run } = setUp()
    expect(run({ name: 'echo', fun: 'echo', args: ['echo'] }).r).toEqual({ echo: 'echo' })
    expect(
      run({ name: 'e', fun: 'echo', args: ['e.x'] }, { name: 'f', fun: 'echo', args: ['f'] }).r,
    ).toEqual({ e: 'e.x', f: 'f' })
  })

  it('references in kwargs also determine the order of commands', () => {
    const { register, run } = setUp()
    register('add', (a: number, b: number) => a + b)
    expect(
      run(
        { name: 'sum', fun: 'add', kwargs: { a: 'one', b: 2 } },
        { name: 'one', fun: 'echo', args: [1] },
      ).r,
    ).toEqual({ sum: 3 })
  })

  it('each command that uses a result gets its own copy', () => {
    const { register, run } = setUp()
    register('make', () => ({ list: [1] }))
    register('push', (o: { list: number[] }) => o.list.push(2))
    const answer = run(
      { name: 'm', fun: 'make' },
      { name: 'a', fun: 'push', args: ['m'] },
      { name: 'b', fun: 'push', args: ['m'] },
    )
    expect(answer.r).toEqual({ a: 2, b: 2 })
  })

  it('a request with too many commands is rejected, and the error states the limit', () => {
    const { run } = setUp({ commandsMax: 2 })
    const cmd = (name: string) => ({ name, fun: 'echo', args: [1] })
    expect(run(cmd('a'), cmd('b'), cmd('c')).error?.details).toBe(
      'RangeError: cmds: 3 commands, at most 2 in one request; split it',
    )
  })
})

describe('a function that throws', () => {
  const fail = () => {
    throw new Error('down')
  }

  it('is reported with its caller, whether it is synchronous or not, in single-command and multi-command requests', async () => {
    const { env, register, run, table } = setUp()
    register('fail', fail)
    register('failLater', async () => fail())
    register('fit', (a: number) => a, { params: { a: 'int' } })
    run({ name: 'x', fun: 'fail' })
    run({ name: 'x', fun: 'failLater' })
    run({ name: 'x', fun: 'fail' }, { name: 'y', fun: 'echo', args: [1] })
    run({ name: 'x', fun: 'echo', args: [1] }, { name: 'y', fun: 'failLater', args: ['x'] })
    // These two failures are the caller's fault, so they are not reported.
    run({ name: 'x', fun: 'fit', args: ['no number'] })
    run({ name: 'x', fun: 'missing' })
    await env.advance(0)
    const noted = {
      rows: [{ failed: 2, labels: { program: 'test' } }],
      last: { error: 'Error: down' },
    }
    expect(table.recent('call').lastFailures()).toMatchObject([
      { name: 'fail', ...noted },
      { name: 'failLater', ...noted },
    ])
  })

  it('is reported on the node that runs it when a remote caller times out', async () => {
    const { env, executor, expired, register, source } = setUp()
    register('stuck', () => new Promise(() => {}))
    const cmd = requestOf({ cmds: [{ name: 'x', fun: 'stuck' }] }).cmds[0] as Command
    const outcome = { succeeded() {}, failed() {} }
    const stop = executor.executeCommand(cmd, 'r1', 5_000, source, outcome)
    const stopEarly = executor.executeCommand(cmd, 'r2', 20_000, source, outcome)
    await env.advance(4_990)
    stop('the caller is no longer waiting')
    stopEarly('the caller is no longer waiting')
    expect(expired()).toEqual([['stuck', 1, 'still ran after 5.0 s']])
  })
})

describe('numbers', () => {
  it('echoed number literals stay exactly as written', () => {
    const { send } = setUp()
    for (const lexeme of [
      '18446744073709551615',
      '1.0',
      '"é\u2028"',
      '-0',
      '1e400'.slice(0, 3),
      '{"2":1,"1":2}',
      '[1.50]',
    ]) {
      const answer = send(
        `{"role":"rpc","u":"a","cmds":[{"name":"x","fun":"echo","args":[${lexeme}]}]}`,
      )
      expect(answer.text).toBe(
        `{"r":{"x":${lexeme}},"error":null,"u":"a","intermediate_results":[],"execution_summary":null}`,
      )
    }
  })

  it('number literals are preserved across references and field paths', () => {
    const { send } = setUp()
    const answer = send(
      '{"role":"rpc","u":"a","cmds":[{"name":"a","fun":"echo","args":[{"v":1.0,"w":[18446744073709551615]}]},{"name":"b","fun":"echos","args":["a.v",{"k":"a.w"},"a"]}]}',
    )
    expect(answer.text).toContain(
      '{"b":[1.0,{"k":[18446744073709551615]},{"v":1.0,"w":[18446744073709551615]}]}',
    )
  })

  it('ordinary functions get plain numbers, and integers beyond 2^53 as bigint', () => {
    const { register, send } = setUp()
    register('kinds', (...values: unknown[]) => values.map((value) => typeof value))
    const answer = send(
      '{"role":"rpc","u":"a","cmds":[{"name":"x","fun":"kinds","args":[1.0,18446744073709551615,[2.50]]}]}',
    )
    expect(answer.json.r).toEqual({ x: ['number', 'bigint', 'object'] })
  })

  it('NaN is returned as null, and a value without a JSON form as an error', () => {
    const { register, run } = setUp()
    register('nan', () => Number.NaN)
    register('fn', () => ({ deep: [() => 1] }))
    register('huge', () => 2n ** 64n)
    expect(run({ name: 'x', fun: 'nan' }).r).toEqual({ x: null })
    expect(run({ name: 'x', fun: 'fn' }).error).toMatchObject({
      code: 1003,
      details: 'TypeError: Type is not JSON serializable: function',
    })
    expect(run({ name: 'x', fun: 'huge' }).error?.details).toBe(
      'TypeError: Integer exceeds 64-bit range: 18446744073709551616',
    )
  })
})

describe('arguments', () => {
  it("are refused with Python's error messages if their number is wrong", () => {
    const { register, run } = setUp()
    register('add', (a: number, b: number) => a + b, { params: { a: 'float', b: 'float' } })
    expect(run({ name: 'x', fun: 'add', args: [1] }).error?.details).toBe(
      "TypeError: add() missing 1 required positional argument: 'b'",
    )
    expect(run({ name: 'x', fun: 'add', args: [1, 2, 3] }).error?.details).toBe(
      'TypeError: add() takes 2 positional arguments but 3 were given',
    )
    expect(run({ name: 'x', fun: 'add', args: [1], kwargs: { zz: 1, b: 2 } }).error?.details).toBe(
      "TypeError: add() got an unexpected keyword argument 'zz'",
    )
    expect(run({ name: 'x', fun: 'add', args: [1], kwargs: { a: 2, b: 1 } }).error?.details).toBe(
      "TypeError: add() got multiple values for argument 'a'",
    )
  })

  it('follow the JavaScript signature if none are declared, however the function is wrapped', () => {
    const { register, run } = setUp()
    const find = (query: string, limit?: number) => `${query} ${limit ?? 10}`
    const functions: Readonly<Record<string, (...args: never[]) => unknown>> = {
      find,
      bound: find.bind(undefined),
      wrapped: (...args: Parameters<typeof find>) => find(...args),
      proxied: new Proxy(find, {}),
      memoised() {
        // biome-ignore lint/complexity/noArguments: so do wrappers of older libraries
        return Reflect.apply(find, undefined, arguments)
      },
      defaulted: (query: string, limit = 10) => find(query, limit),
      destructured: ([query]: readonly string[], limit?: number) => find(query as string, limit),
    }
    for (const [name, fn] of Object.entries(functions)) {
      register(name, fn)
      const fig = name === 'destructured' ? ['fig'] : 'fig'
      expect([name, run({ name: 'x', fun: name, args: [fig] }).r]).toEqual([name, { x: 'fig 10' }])
      expect([name, run({ name: 'x', fun: name, args: [fig, 3, 'more'] }).r]).toEqual([
        name,
        { x: 'fig 3' },
      ])
    }
    register('asked', (call: { fun: string }, ...args: unknown[]) => [call.fun, ...args], {
      withCall: true,
    })
    expect(run({ name: 'x', fun: 'asked', args: [1, 2] }).r).toEqual({ x: ['asked', 1, 2] })
    expect(run({ name: 'x', fun: 'find', kwargs: { query: 'fig' } }).r).toEqual({ x: 'fig 10' })
    expect(run({ name: 'x', fun: 'find', kwargs: { querry: 'fig' } }).error?.details).toContain(
      "unexpected keyword argument 'querry'",
    )
  })

  it('that are misspelt are named in the error, instead of only the argument that is then missing', () => {
    const { register, run } = setUp()
    register('reserve', (item: string, count: number) => [item, count], {
      params: { item: 'str', count: 'int' },
    })
    expect(
      run({ name: 'x', fun: 'reserve', kwargs: { item: 'fig', cuont: 1 } }).error?.details,
    ).toBe("TypeError: reserve() got an unexpected keyword argument 'cuont'")
  })

  it('may be omitted if the function has a default, even when its parameters are declared', () => {
    const { register, run } = setUp()
    const params = { query: 'str', limit: 'int' }
    register('find', (query: string, limit = 10) => `${query} ${limit}`, { params })
    register('asked', (_call: unknown, query: string, limit = 10) => `${query} ${limit}`, {
      params,
      withCall: true,
    })
    register('wrapped', (...args: unknown[]) => args, { params })
    expect(run({ name: 'x', fun: 'find', args: ['fig'] }).r).toEqual({ x: 'fig 10' })
    expect(run({ name: 'x', fun: 'asked', kwargs: { query: 'fig' } }).r).toEqual({ x: 'fig 10' })
    expect(run({ name: 'x', fun: 'find', args: ['fig', 'many'] }).error?.details).toContain(
      "argument 'limit' must be int, got str",
    )
    expect(run({ name: 'x', fun: 'find' }).error?.details).toContain(
      "missing 1 required positional argument: 'query'",
    )
    expect(run({ name: 'x', fun: 'wrapped', args: ['fig'] }).error?.details).toContain(
      "missing 1 required positional argument: 'limit'",
    )
  })

  it('given by keyword are matched by parameter name, and declared defaults are filled in', () => {
    const { register, run } = setUp()
    register('kw', (a: unknown, b: unknown, c: unknown) => ({ a, b, c }), {
      params: { a: 'int', b: { type: 'integer', default: 2 }, c: { default: [] } },
    })
    expect(run({ name: 'x', fun: 'kw', args: [1], kwargs: { c: [3] } }).r).toEqual({
      x: { a: 1, b: 2, c: [3] },
    })
    expect(run({ name: 'x', fun: 'kw', kwargs: { a: 'no' } }).error?.details).toBe(
      "TypeError: kw() argument 'a' must be int, got str",
    )
  })
})

describe('versions and resources', () => {
  it('versions of one function coexist, and conflicting registrations are refused', () => {
    const { register, run } = setUp()
    register('f', () => 'one', { version: '1.0.0' })
    register('f', () => 'one-two', { version: '1.2' })
    expect(() => register('f', () => 1, { functionId: 'other' })).toThrow(
      'Function name conflict: f already mapped to f',
    )
    expect(() => register('g', () => 1, { functionId: 'f' })).toThrow(
      'Function id conflict: f already mapped to f',
    )
    expect(() => register('f', () => 1, { version: 'v1.2.0' })).toThrow(
      "Function 'f' is already registered (version 1.2.0).",
    )
    expect(run({ name: 'x', fun: 'f' }).r).toEqual({ x: 'one-two' })
    expect(run({ name: 'x', fun: 'f', version_constraint: '<1.2' }).r).toEqual({ x: 'one' })
  })

  it('required resources must all be offered, and they select among versions', () => {
    const { register, run } = setUp()
    register('r', () => 'cpu', { version: '2.1.0', resources: ['cpu'] })
    register('r', () => 'both', { version: '1.0.0', resources: ['cpu', 'gpu'] })
    expect(run({ name: 'x', fun: 'r', locs: ['cpu'] }).r).toEqual({ x: 'cpu' })
    expect(run({ name: 'x', fun: 'r', locs: ['gpu'] }).r).toEqual({ x: 'both' })
    expect(run({ name: 'x', fun: 'r', locs: ['tpu'] }).error?.code).toBe(1001)
    expect(run({ name: 'x', fun: 'r', version_constraint: '>=3.0' }).error?.code).toBe(1001)
  })

  it('a wrong id or a foreign cluster is not found, and a malformed constraint is an error', () => {
    const { run } = setUp()
    expect(run({ name: 'x', fun: 'echo', args: [1], function_id: 'other' }).error?.code).toBe(1001)
    expect(run({ name: 'x', fun: 'echo', args: [1], target_cluster: 'nowhere' }).error?.code).toBe(
      1001,
    )
    expect(
      run({ name: 'x', fun: 'echo', args: [1], version_constraint: 'garbage' }).error,
    ).toMatchObject({
      code: 1003,
      details: 'ValueError: Invalid semantic version: garbage',
    })
  })

  it('removing a function also frees its id', () => {
    const { register, registry, run } = setUp()
    register('tmp', () => 1, { functionId: 'id.tmp' })
    expect(registry.remove('tmp')).toHaveLength(1)
    expect(run({ name: 'x', fun: 'tmp' }).error?.code).toBe(1001)
    register('other', () => 2, { functionId: 'id.tmp' })
    expect(run({ name: 'x', fun: 'other' }).r).toEqual({ x: 2 })
  })
})

describe("the executor's limits", () => {
  it('cap the data that references can build from a short request', () => {
    const { run } = setUp({ resultCharactersMax: 10_000 })
    const cmds: object[] = [{ name: 'l0', fun: 'echo', args: ['x'.repeat(100)] }]
    for (let level = 1; level < 6; level++)
      cmds.push({
        name: `l${level}`,
        fun: 'echos',
        args: Array.from({ length: 10 }, () => `l${level - 1}`),
      })
    expect(run(...(cmds as Record<string, unknown>[])).error).toMatchObject({
      code: 1003,
      details: expect.stringMatching(/^RangeError: results and references of this request exceed/),
    })
  })

  it('cap the combined results of all commands in a request', () => {
    const { run } = setUp({ resultCharactersMax: 1_000 })
    const cmds = ['a', 'b', 'c'].map((name) => ({ name, fun: 'echo', args: ['x'.repeat(400)] }))
    expect(run(...cmds.slice(1)).error).toBeNull()
    expect(run(...cmds).error?.details).toContain('results and references of this request exceed')
  })

  it('count intermediate results too, because a request with many levels repeats them in each record', () => {
    const { run, send } = setUp({ resultCharactersMax: 3000 })
    const cmds = [{ name: 'l0', fun: 'echo', args: ['x'.repeat(100)] }]
    for (let level = 1; level < 10; level++)
      cmds.push({ name: `l${level}`, fun: 'echo', args: [`l${level - 1}`] })
    expect(run(...cmds).error).toBeNull()
    expect(send({ cmds, return_intermediate_results: true }).json.error).toMatchObject({
      details: expect.stringMatching(/^RangeError: results and references of this request exceed/),
    })
  })

  it.each([
    ['more time than this node gives', 1e9, 30_000],
    ['less time', 500, 500],
  ])('time out a command that came from another node with %s', async (_, grantedMs, limitMs) => {
    const { env, executor, register, source } = setUp()
    register('stuck', () => new Promise(() => {}))
    const failures: RpcErrorObject[] = []
    const [cmd] = requestOf({ u: 'u', cmds: [{ name: 'x', fun: 'stuck' }] }).cmds
    executor.executeCommand(cmd as Command, 'r1', grantedMs, source, {
      succeeded: () => expect.unreachable(),
      failed: (_error, object) => failures.push(object),
    })
    await env.advance(limitMs - 1)
    expect(failures).toEqual([])
    await env.advance(1000)
    expect(failures).toMatchObject([{ code: 1004 }])
    expect(executor.snapshot().requests_in_flight).toBe(0)
  })

  it('are checked by scanning a result once, however many references point into it', () => {
    const { register, run } = setUp({ resultCharactersMax: 10_000_000 })
    const size = 5000
    register('make', () =>
      Object.fromEntries(Array.from({ length: size }, (_, i) => [`k${i}`, { v: i }])),
    )
    const args = Array.from({ length: size }, (_, i) => `p.k${i}.v`)
    const { r } = run({ name: 'p', fun: 'make' }, { name: 'e', fun: 'echos', args })
    expect(r).toEqual({ e: Array.from({ length: size }, (_, i) => i) })
  })

  it('give a saturated connection an overloaded error with a retry time', async () => {
    const { executor, register, run, send, source } = setUp({ requestsInFlightMax: 2 })
    let finish = () => {}
    const gate = new Promise<void>((resolve) => {
      finish = resolve
    })
    register('wait', () => gate)
    const first = send({ cmds: [{ name: 'x', fun: 'wait' }] })
    send({ cmds: [{ name: 'x', fun: 'wait' }] })
    expect(run({ name: 'x', fun: 'echo', args: [1] }).error).toEqual({
      code: 503,
      message: 'overloaded',
      details:
        'OverloadedError: 2 requests in flight on this connection, limit 2; retry after 0.1 s',
    })
    finish()
    await gate
    await Promise.resolve()
    expect(first.json.r).toEqual({ x: null })
    expect(run({ name: 'x', fun: 'echo', args: [1] }).r).toEqual({ x: 1 })
    expect(source.inFlight.size).toBe(0)
    expect(executor.snapshot().requests_overloaded).toBe(1)
  })

  it('are released when a connection closes, which aborts its calls without an answer', async () => {
    const { env, executor, register, send, source } = setUp()
    let reason = ''
    register(
      'stuck',
      (call: Call) =>
        new Promise((_, reject) =>
          call.signal.addEventListener('abort', () => {
            reason = String(call.signal.reason)
            reject(call.signal.reason)
          }),
        ),
      { withCall: true },
    )
    const answer = send({ cmds: [{ name: 'x', fun: 'stuck' }] })
    executor.abandon(source)
    await env.advance(40_000)
    expect(answer.text).toBeUndefined()
    expect(reason).toContain('disconnected')
    expect(executor.snapshot()).toMatchObject({ requests_in_flight: 0, requests_timed_out: 0 })
  })
})

describe('hooks', () => {
  it('run around a call, may refuse it, and cannot make it fail afterwards', async () => {
    const seen: string[] = []
    const middleware: CallMiddleware[] = [
      {
        before: (call) => {
          seen.push(`before ${call.fun}`)
          if (call.fun === 'secret') throw new RpcError({ code: 403, message: 'no' })
        },
        after: (call, { result }) => {
          seen.push(`after ${call.fun} ${String(result)}`)
          throw new Error('broken hook')
        },
        error: (call) => void seen.push(`error ${call.fun}`),
        failed: (error) => void seen.push((error as Error).message),
      },
    ]
    const { register, send } = setUp({}, middleware)
    register('secret', () => 1)
    register('open', () => 2)
    const refused = send({ cmds: [{ name: 'x', fun: 'secret' }] })
    const passed = send({ cmds: [{ name: 'x', fun: 'open' }] })
    await macroTurn()
    expect(refused.json.error).toMatchObject({ code: 403, message: 'no' })
    expect(passed.json.r).toEqual({ x: 2 })
    expect(seen).toEqual(
      expect.arrayContaining([
        'before secret',
        'error secret',
        'before open',
        'after open 2',
        'broken hook',
      ]),
    )
  })

  it("consult the function's own rule on who may call it", async () => {
    const { register, send } = setUp()
    register('mine', () => 1, { authorize: async (call) => call.caller.credential === 'me' })
    const answer = send({ cmds: [{ name: 'x', fun: 'mine' }] })
    await macroTurn()
    expect(answer.json.error).toEqual({
      code: 403,
      message: 'forbidden',
      details: "ForbiddenError: this caller may not run 'mine'",
    })
  })
})

describe('the summary of a function', () => {
  it('counts its parameters', () => {
    const fn = describeFunction(
      'math.add',
      (a: number, b = 2) => a + b,
      {},
      () => 'd',
    )
    expect(summaryOf(fn.spec)).toMatchObject({
      parameter_count: 2,
      required_parameter_count: 1,
      namespace: 'math',
    })
  })
})

describe('requests that ask for an execution report', () => {
  const trace = {
    traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
    trace_hops: true,
  }
  const traceIn = (answer: object) => (answer as { readonly trace?: readonly TraceHop[] }).trace

  it('get the report with their answer, while other requests do not', () => {
    const { send } = setUp()
    const cmds = [{ name: 'a', fun: 'echo', args: [1] }]
    const { json } = send({ cmds, ...trace })
    expect(json.r).toEqual({ a: 1 })
    expect(traceIn(json)).toEqual([
      expect.objectContaining({
        node: 'ws://here:1',
        event: 'request',
        subject: 'echo',
        error: null,
        hops: [],
      }),
    ])
    for (const other of [
      { cmds },
      { cmds, traceparent: trace.traceparent },
      { cmds, trace_hops: true },
    ]) {
      expect(Object.keys(send(other).json)).toEqual([
        'r',
        'error',
        'u',
        'intermediate_results',
        'execution_summary',
      ])
    }
  })

  it('show the level in which each command ran, and mark a hanging command as unfinished', async () => {
    const { env, register, send } = setUp()
    register('hang', (_value: unknown) => new Promise(() => {}))
    const answer = send({
      cmds: [
        { name: 'a', fun: 'echo', args: [1] },
        { name: 'b', fun: 'hang', args: ['a'] },
      ],
      ...trace,
    })
    await env.advance(30_000)
    const [request] = traceIn(answer.json) as [TraceHop]
    expect(request.error).toContain('timed out')
    expect(
      request.hops.map(({ attributes, error, subject }) => [
        subject,
        attributes['mpreg.level'],
        error,
      ]),
    ).toEqual([
      ['echo', 0, null],
      ['hang', 1, 'not finished'],
    ])
  })
})

describe('request metrics', () => {
  it('measure the run time of functions, excluding the time that a command waited', async () => {
    const times: number[] = []
    const observer: RequestObserver = {
      level: () => {},
      ended: (_request, durationMs) => times.push(durationMs),
    }
    const { env, executor, register, source } = setUp({}, [], observer)
    const pause = (ms: number) =>
      new Promise<void>((resolve) => void env.timers.after(ms, () => resolve()))
    register('slow', () => pause(100))
    const wait = {
      command: 'x',
      what: 'a message',
      begin: () => pause(5_000),
      seen: () => 'nothing',
      end: () => undefined,
    }
    executor.follow(requestOf({ cmds: [{ name: 'x', fun: 'slow', args: [] }] }), source, () => {}, {
      waits: new Map([['paid', wait]]),
      timeoutMs: 10_000,
      reporterOf: () => undefined,
      onEnd() {},
    })
    await env.advance(6_000)
    expect(times).toEqual([100])
  })

  it('record exactly one end per request, whether it is answered, refused or abandoned, whatever its function does later', async () => {
    const ended: unknown[] = []
    const observer: RequestObserver = {
      level: () => {},
      ended: (_request, _ms, _now, error) => ended.push(error),
    }
    const { env, executor, register, send, source } = setUp(
      { requestsInFlightMax: 1, deadlineMs: 1_000 },
      [],
      observer,
    )
    register(
      'late',
      (fails: boolean) =>
        new Promise((resolve, reject) =>
          env.timers.after(2_000, () => (fails ? reject(new Error('no')) : resolve(1))),
        ),
    )
    for (const fails of [true, false]) {
      send({ cmds: [{ name: 'x', fun: 'late', args: [fails] }] })
      await env.advance(3_000)
    }
    expect(ended).toMatchObject([{ rpcCode: 1004 }, { rpcCode: 1004 }])
    send({ cmds: [{ name: 'x', fun: 'late', args: [false] }] })
    send({ cmds: [{ name: 'x', fun: 'echo', args: [1] }] })
    executor.abandon(source)
    await env.advance(3_000)
    expect(ended.slice(2)).toMatchObject([{ code: 503 }, { message: 'the caller disconnected' }])
    expect(executor.snapshot()).toEqual({
      requests_total: 4,
      requests_failed: 2,
      requests_in_flight: 0,
      requests_overloaded: 1,
      requests_timed_out: 2,
      commands_total: 3,
    })
  })

  it('time a request from the end of the previous one in the same event loop turn, and otherwise from its own start', async () => {
    const ended: number[] = []
    let nowMs = 0
    const env = createVirtualEnv({ seed: 1 })
    const { executor, register, send, source } = setUp(
      {},
      [],
      { level: () => {}, ended: (_request, tookMs) => ended.push(tookMs) },
      { ...env, clock: { ...env.clock, monotonic: () => nowMs } },
    )
    /** Advances the clock without ending the event loop turn. */
    const work = (ms: number): void => {
      nowMs += ms
    }
    register('work', (ms: number) => work(ms), { raw: true })
    const cmds = [{ name: 'x', fun: 'work', args: [5] }]
    send({ cmds })
    // This simulates the time it takes to read the next request's frame.
    work(2)
    send({ cmds })
    work(100)
    const own = { ...source, caller: { ...source.caller, connectionId: '' } }
    executor.execute(decodeRpcRequest({ role: 'rpc', u: 'u2', cmds }, ''), own, () => {})
    await macroTurn()
    work(50)
    send({ cmds })
    expect(ended).toEqual([5, 7, 5, 5])
  })
})

describe('a command from another node', () => {
  /**
   * @returns The setup, plus the outcome of each command as the text of its answer or the code of
   *   its error.
   */
  function serving(options: Partial<ExecutorOptions> = {}) {
    const all = setUp(options)
    const ended: unknown[] = []
    const ask = (fun: string, ...args: unknown[]) => {
      const [cmd] = requestOf({ cmds: [{ name: 'x', fun, args }] }).cmds
      return all.executor.executeCommand(cmd as Command, 'r1', 5_000, all.source, {
        succeeded: (text) => ended.push(text),
        failed: (_error, { code }) => ended.push(code),
      })
    }
    return { ...all, ask, ended }
  }

  it('is answered once, whether its function returns, resolves, rejects or returns a value without a JSON form', async () => {
    const { ask, ended, executor, register, source } = serving()
    register('later', async (value: unknown) => value)
    register('odd', async () => () => 1)
    register('broken', () => Promise.reject(new Error('no')))
    const stops = [ask('echo', 1), ask('later', 2), ask('odd'), ask('broken'), ask('unknown')]
    await macroTurn()
    expect(ended.sort((a, b) => Number(a) - Number(b))).toEqual(['1', '2', 1001, 1003, 1003])
    for (const stop of stops) stop('too late')
    expect(ended).toHaveLength(5)
    expect([source.inFlight.size, executor.snapshot().requests_in_flight]).toEqual([0, 0])
  })

  it('ends without an answer when it is cancelled, and its function is notified', async () => {
    const { ask, ended, env, executor, register, source } = serving()
    const reasons: string[] = []
    register(
      'hold',
      (call: Call) =>
        new Promise(() =>
          call.signal.addEventListener('abort', () => reasons.push(String(call.signal.reason))),
        ),
      {
        withCall: true,
      },
    )
    ask('hold')('the caller is no longer waiting')
    expect(reasons).toEqual(['Error: the caller is no longer waiting'])
    await env.advance(10_000)
    expect(ended).toEqual([])
    expect(source.inFlight.size).toBe(0)
    expect(executor.snapshot()).toMatchObject({ requests_in_flight: 0, requests_timed_out: 0 })
  })

  it('is refused when its neighbour has reached the limit of running commands', () => {
    const { ask, ended, register } = serving({ requestsInFlightMax: 1 })
    register('hold', () => new Promise(() => {}))
    const stop = ask('hold')
    ask('echo', 1)
    expect(ended).toEqual([503])
    stop('enough')
    ask('echo', 1)
    expect(ended).toEqual([503, '1'])
  })
})

describe('a stopping node', () => {
  it('starts no new calls, lets running calls continue, and finally fails those that remain', async () => {
    const { env, executor, register, run, send } = setUp()
    register(
      'wait',
      (ms: number) => new Promise((resolve) => env.timers.after(ms, () => resolve(ms))),
    )
    const quick = send({ cmds: [{ name: 'x', fun: 'wait', args: [10] }] })
    const stuck = send({ cmds: [{ name: 'x', fun: 'wait', args: [20] }] })
    expect(executor.isStopping).toBe(false)
    executor.refuseMore()
    expect(executor.isStopping).toBe(true)
    expect(run({ name: 'x', fun: 'echo', args: [1] }).error).toMatchObject({
      code: 503,
      details: expect.stringContaining('the node is stopping'),
    })
    await env.advance(10)
    expect(quick.json.r).toEqual({ x: 10 })
    executor.close()
    expect(stuck.json.error?.details).toBe('Error: the node stopped while the function was running')
    await env.advance(10)
    expect(env.pendingTimers).toBe(0)
  })
})

describe('a request that handles a lot of data', () => {
  const large = (register: ReturnType<typeof setUp>['register']) => {
    const steps: string[] = []
    register('make', () => 'x'.repeat(1_200_000))
    register('use', (text: string) => steps.push(`used ${text.length}`))
    return steps
  }
  const cmds = [
    { name: 'a', fun: 'make' },
    { name: 'b', fun: 'use', args: ['a'] },
  ]

  it('yields to the event loop between its levels', async () => {
    const { env, register, send } = setUp({ resultCharactersMax: 10_000_000 })
    const steps = large(register)
    const answer = send({ cmds })
    expect([steps, answer.text]).toEqual([[], undefined])
    await env.advance(0)
    expect(steps).toEqual(['used 1200000'])
    expect(answer.json.r).toEqual({ b: 1 })
  })

  it('does not continue after yielding if its caller has disconnected', async () => {
    const { env, executor, register, send, source } = setUp({ resultCharactersMax: 10_000_000 })
    const steps = large(register)
    send({ cmds })
    executor.abandon(source)
    await env.advance(0)
    expect(steps).toEqual([])
  })
})
