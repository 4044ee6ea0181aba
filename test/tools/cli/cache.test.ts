import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { mpreg } from '../../support/run-mpreg.ts'

let node: Node
let bare: Node
beforeAll(async () => {
  const settings = {
    host: '127.0.0.1',
    port: 0,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
  } as const
  node = await createNode({ ...settings, enableDefaultCache: true })
  bare = await createNode(settings)
  await Promise.all([node.start(), bare.start()])
})
afterAll(() => Promise.all([node.stop(), bare.stop()]))

const cache = (...args: string[]) => mpreg(['cache', ...args], { MPREG_URL: node.url })

describe('mpreg cache', () => {
  it('prints short output for people and complete output as JSON, and keeps numbers as they were written', async () => {
    expect(await cache('put', 'fx:eurusd', '{"bid":1.0}', '--ttl', '60')).toMatchObject({
      code: 0,
      stdout: 'Stored fx:eurusd for 60 s.\n',
    })
    expect((await cache('get', 'fx:eurusd')).stdout).toBe('{\n  "bid": 1.0\n}\n')
    expect(JSON.parse((await cache('get', 'fx:eurusd', '--format', 'json')).stdout)).toMatchObject({
      value: { bid: 1 },
      access_count: 2,
      ttl_seconds: 60,
    })
    expect((await cache('keys')).stdout).toBe('fx:eurusd\n')
    expect((await cache('top')).stdout).toMatch(/fx:eurusd\S* .* 2 .* 11 /)
    expect((await cache('stats')).stdout).toMatch(/l1_statistics.entry_count .* 1 /)
    expect(await cache('invalidate', 'fx')).toMatchObject({
      stdout: 'Removed 1 entry of this node.\n',
    })
  })

  it('says what to do if the entry is missing, the key is invalid, or the node has no cache', async () => {
    expect(await cache('get', 'fx:none')).toMatchObject({
      code: 1,
      stderr: 'There is no fx:none.\nmpreg explain cache fx:none shows why.\n',
    })
    expect((await cache('get', "fx:joe's pair")).stderr).toContain(
      "mpreg explain cache 'fx:joe'\\''s pair' shows why.",
    )
    expect(await cache('delete', 'fx:none')).toMatchObject({
      code: 1,
      stderr: 'There is no fx:none.\n',
    })
    for (const command of ['get', 'delete']) {
      expect(await cache(command, 'none')).toMatchObject({
        code: 2,
        stderr: expect.stringContaining('must look like session:42'),
      })
    }
    expect(await mpreg(['cache', 'get', 'fx:none'], { MPREG_URL: bare.url })).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('start it with --enable-cache'),
    })
  })
})
