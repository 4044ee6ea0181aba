/** The view of a trace ends at a peer that sends the recorded frames of a Python node. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { createSocketNetwork } from '../../../src/core/transport/index.ts'
import { createNode, type MpregError } from '../../../src/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { problemsOf } from './reference-shape.ts'
import { type Json, ScriptedPeer } from './scripted-peer.ts'

it('marks a Python node as the end of the view, and sends it no trace id', async () => {
  const env = createRealEnv({ log: silentLog })
  const network = createSocketNetwork({ env })
  const [port = 0] = await freePorts(1)
  const peer = new ScriptedPeer({ env, network, port, onMessage: answer })
  function answer(frame: Json): void {
    const { kind, request_id } = ((frame.payload as Json | undefined)?.payload ?? {}) as Json
    if (kind !== 'rpc-request') return
    const response = peer.recorded('rpc-response')
    const message = response.payload as Json
    const payload = { ...(message.payload as Json), request_id }
    const headers = { ...(message.headers as Json), correlation_id: request_id }
    peer.say({ ...response, payload: { ...message, message_id: request_id, payload, headers } })
  }
  const node = await createNode({
    ...{ host: '127.0.0.1', port: 0, monitoringPort: 0 },
    ...{ clusterId: 'p2p', logLevel: 'CRITICAL' },
  })
  onTestFinished(async () => {
    await peer.stop()
    await node.stop()
  })
  node.register('checkout', async () => {
    throw new RangeError(`${await node.call('whoami_p')} has declined`)
  })
  await Promise.all([peer.listen(), node.start()])
  await peer.dial(node.url)
  peer.say(peer.status())
  peer.say(peer.recorded('catalog-snapshot-functions'))
  await vi.waitFor(() => node.call('whoami_p'), { timeout: 60_000 })

  const { traceId = '' } = (await node.call('checkout').catch((error) => error)) as MpregError
  const run = (...words: string[]) => mpreg(words, { MPREG_URL: node.url })
  expect((await run('trace', 'show', traceId)).stdout).toMatch(
    /whoami_p on .*:\n +The view ends here, because that is a Python node/,
  )
  for (const words of [['trace', 'list'], ['logs']])
    expect((await run(...words)).stderr).toContain('Python')
  const requests = peer.heard.filter(({ text }) => text.includes('"rpc-request"'))
  expect(requests.length).toBeGreaterThan(1)
  expect(requests.flatMap(({ text }) => problemsOf(text))).toEqual([])
  expect(requests.filter(({ text }) => text.includes('trace_key'))).toEqual([])
}, 300_000)
