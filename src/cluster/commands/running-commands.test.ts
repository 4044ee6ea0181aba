import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { TopicExchange } from '../../core/pubsub/index.ts'
import { encodeRpcRequest, followedFrame, parseFrame } from '../../core/wire/index.ts'
import { TokenRights } from '../authorization/index.ts'
import type { ClientFrame, FabricHost, SystemHost } from '../contract/index.ts'
import { RunningCommands } from './running-commands.ts'

function createCommands(rights?: TokenRights) {
  const env = createVirtualEnv({ seed: 1 })
  const exchange = new TopicExchange(env, {
    backlog: { messagesPerTopicMax: 1, retentionSeconds: 1, bytesMax: 0 },
    subscriptionsPerOwnerMax: 1,
  })
  const settings = { name: 'a', clusterId: 'c', clientMessageBytesMax: 1_000_000 }
  const visibility = { rights }
  return new RunningCommands({ env, exchange, settings, visibility } as unknown as SystemHost)
}

it('a call may wait only for requests whose progress its caller is allowed to read', () => {
  const subscribe = ['mpreg.rpc.request.*.progress']
  const tokenRights = { pages: { call: [], publish: [], subscribe } }
  const commands = createCommands(TokenRights.of({ clusterId: 'c', tokenRights }))
  const caller = { connectionId: 'one', identity: 'pages' }
  const rpc = encodeRpcRequest('u', [{ name: 'call', fun: 'add', args: [] }])
  // In a topic pattern, `#` would match any number of segments.
  const waits = [{ waitFor: { all: { request: '#' } } }]
  const text = followedFrame(rpc, { timeoutMs: 1_000, waits })
  const client = { text, caller, source: { caller } } as unknown as ClientFrame
  expect(() => commands.roles?.['rpc-follow']?.(parseFrame(text), client)).toThrow(
    'pages may not subscribe to mpreg.rpc.request.#.progress',
  )
})

it('a call that has ended, or never started, frees its wait slots for other calls', () => {
  const commands = createCommands()
  const waitFor = Object.fromEntries(
    Array.from({ length: 100 }, (_, at) => [`w${at}`, { topic: 'never' }]),
  )
  const answers: string[] = []
  let u = 0
  const call = () => {
    const rpc = encodeRpcRequest(`u${u++}`, [{ name: 'call', fun: 'add', args: [] }])
    const text = followedFrame(rpc, { timeoutMs: 1_000, waits: [{ waitFor }] })
    const caller = { connectionId: 'one' }
    const answer = (given: string) => void answers.push(given)
    const client = { text, caller, source: { caller }, answer } as unknown as ClientFrame
    commands.roles?.['rpc-follow']?.(parseFrame(text), client)
  }
  for (let calls = 0; calls < 101; calls++) expect(call, 'before the start').toThrow('not started')

  const running: (() => void)[] = []
  commands.join?.({
    requests: {
      requests: () => [],
      follow(_request: unknown, _source: unknown, _answer: unknown, { onEnd }: { onEnd(): void }) {
        running.push(onEnd)
        return () => {}
      },
    },
  } as unknown as FabricHost)
  for (let round = 0; round < 3; round++) {
    for (let calls = 0; calls < 100; calls++) call()
    expect(answers, `round ${round}`).toEqual([])
    call()
    expect(answers.splice(0), 'a node lets commands wait for 10,000 things').toEqual([
      expect.stringContaining('OverloadedError'),
    ])
    for (const end of running.splice(0)) end()
  }
  expect(commands.snapshot?.()).toMatchObject({ followed: 0, waits: 0 })
})
