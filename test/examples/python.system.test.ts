/** The programs of the repository that are written in Python. */
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { createNode } from '../../src/index.ts'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { startCommand } from '../support/run-mpreg.ts'

const OUTPUT = [
  'echo answers hello',
  expect.stringMatching(/^unknown fails: Command not found/),
  "event on orders.created {'order': 7}",
  "bill for {'order': 7} at attempt 2",
  'the job answers 199990000',
  'the job is cancelled: not needed',
  '',
]

async function startNode(settings: SettingsInput) {
  const node = await createNode({
    enableDefaultQueue: true,
    monitoringEnabled: false,
    logLevel: 'ERROR',
    ...settings,
  })
  await node.start()
  onTestFinished(() => node.stop())
  return node
}

/** -I and -S leave the program the standard library only. */
function python(program: string, args: readonly string[], env: Record<string, string> = {}) {
  return startCommand('python3', ['-I', '-S', path.join(root, program), ...args], { env }).finished
}

describe('the example in Python', () => {
  const example = (url: string, env: Record<string, string> = {}) =>
    python('examples/python/client.py', [url], env)

  it('calls, publishes, consumes and runs jobs over TCP', async () => {
    const node = await startNode({ listen: ['tcp://127.0.0.1:0'] })
    const { code, stderr, stdout } = await example(node.endpoints[1] as string)
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    expect(stdout.split('\n')).toEqual(OUTPUT)
    expect(await node.call('queue_info', 'bills')).toMatchObject({
      statistics: { messages_acknowledged: 1 },
    })
  })

  it('does the same over WebSocket with a token, and reports a wrong one', async () => {
    const { url } = await startNode({ authTokens: { demo: 's3cret' } })
    const { code, stderr, stdout } = await example(url, { MPREG_TOKEN: 's3cret' })
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    expect(stdout.split('\n')).toEqual(OUTPUT)
    expect(await example(url, { MPREG_TOKEN: 'wrong' })).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('the node refused the connection: HTTP/1.1 401'),
    })
  })

  function script(url: string, lines: readonly string[]) {
    const head = ['import sys, time', 'sys.path.insert(0, sys.argv[1])', 'from client import *']
    const text = [...head, 'c = Client(sys.argv[2])', ...lines].join('\n')
    const folder = path.join(root, 'examples/python')
    return startCommand('python3', ['-I', '-S', '-B', '-c', text, folder, url]).finished
  }

  it('says why a call failed', async () => {
    const node = await startNode({ logLevel: 'CRITICAL' })
    node.register('price', () => Promise.reject(new Error('no such item')))
    expect((await script(node.url, ["c.call('price')"])).stderr).toContain('no such item')
  })

  it('keeps a job while its handler waits for a call', async () => {
    const node = await startNode({})
    node.register('think', () => sleep(5_000))
    await node.declareQueue('model', { defaultVisibilityTimeoutSeconds: 3 })
    const job = await node.submit('model', 1)
    await script(node.url, [
      "c.consume_one('model', lambda job: c.call('think') or job['attempt'])",
    ])
    expect(await job.status()).toMatchObject({ state: 'completed', result: 1 })
  })

  it('keeps a job that takes longer than its timeout, and reports a refused result', async () => {
    const node = await startNode({})
    await node.declareQueue('model', { defaultVisibilityTimeoutSeconds: 3 })
    const [long, cancelled] = [await node.submit('model', 1), await node.submit('model', 2)]
    const { stderr } = await script(node.url, [
      "c.consume_one('model', lambda job: time.sleep(5) or job['attempt'])",
      "c.consume_one('model', lambda job: c.cancel('model', job['message_id'], 'enough'))",
    ])
    expect(await long.status()).toMatchObject({ state: 'completed', result: 1 })
    expect(stderr).toContain(`${cancelled.id} of model was cancelled`)
  })
})

it('a launcher in tools/debug runs its tool', async () => {
  const { code, stderr } = await python('tools/debug/pytest_log_digest.py', ['--log', 'none.log'])
  expect({ code, stderr }).toEqual({ code: 2, stderr: 'missing_log=none.log\n' })
})
